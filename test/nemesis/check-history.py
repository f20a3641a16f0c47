#!/usr/bin/env python3
"""Checks a history of locks: python3 check-history.py FILE

Each line is an operation in the format of Jepsen (EDN). A process acquires a lock
and gets a token (:value), and releases it later. The history is accepted if

- nobody acquires a lock between the end of an acquire and the start of its release,
- tokens never decrease, and a new holder gets a higher one. A holder that keeps the
  lock can run several commands with the same token. The holder is the process, unless
  the operation names one (:holder).

This is what a linearizable lock with fencing tokens guarantees. The program only uses
the standard library, and shares no code with quorate.
"""

import re
import sys

FIELD = re.compile(r':([a-z]+) ("(?:[^"\\]|\\.)*"|[^\s,}]+)')


def main(path):
    holders = {}  # lock -> the operation that acquired it
    tokens = {}  # lock -> the token and the holder of each acquire
    waiting = {}  # process -> its pending operation
    problems = []
    with open(path, encoding="utf-8") as lines:
        for number, line in enumerate(lines, 1):
            op = dict(FIELD.findall(line))
            process, kind, f = op["process"], op["type"], op["f"]
            if process == ":nemesis":
                continue
            lock, token = op["lock"].strip('"'), op["value"]
            where = f"line {number}: process {process}"
            if kind == ":invoke":
                if process in waiting:
                    problems.append(f"{where} begins an operation before the end of its last one")
                waiting[process] = op
            elif waiting.pop(process, {}).get("f") != f:
                problems.append(f"{where} ends an operation that it has not begun")
            if f == ":acquire" and kind == ":ok":
                if lock in holders:
                    other = holders[lock]
                    problems.append(f"{where} gets {lock}, which process {other['process']} still holds")
                holder = op.get("holder", process)
                last = tokens.setdefault(lock, [(0, None)])[-1]
                if int(token) < last[0] or (int(token) == last[0] and holder != last[1]):
                    problems.append(f"{where} gets {lock} with token {token}, after {last[0]}")
                holders[lock] = op
                tokens[lock].append((max(int(token), last[0]), holder))
            # The lock may be free as soon as the release is invoked.
            if f == ":release" and kind == ":invoke":
                if holders.pop(lock, op)["process"] != process:
                    problems.append(f"{where} releases {lock}, which another process holds")
    for lock, held in sorted(tokens.items()):
        print(f"{lock}: acquired {len(held) - 1} times, tokens {held[1][0]} to {held[-1][0]}")
    if not tokens:
        problems.append("nobody got a lock, so the history shows nothing")
    print("\n".join(problems) or "valid")
    return 1 if problems else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1]))
