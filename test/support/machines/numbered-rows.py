"""A service that numbers its rows, and a check of its data.

numbered-rows.py run DIRECTORY RUNS   checks the data, and then writes all the time. Each turn changes an SQLite database, a log in place, a file through memory (mmap), and
                                      replaces a JSON file. The sizes soon stay the same, so only times and contents change. After each turn, its
                                      number and the time go to a file in RUNS, as to a client. The first line has the number before the first turn
numbered-rows.py check DIRECTORY      opens the data like the service after a crash, and prints the number of its last turn, or fails
"""
import json
import mmap
import os
import socket
import sqlite3
import struct
import sys
import time
import zlib

ROWS = 400
LOG_LINES = 1000
SHARED_NUMBERS = 8192


def digest_of(number, part):
    return zlib.crc32('{0} {1}'.format(number, part).encode())


def open_database(directory):
    database = sqlite3.connect(directory + '/app.db', isolation_level=None, timeout=30)
    database.execute('PRAGMA journal_mode = wal')
    # A power failure loses no acknowledged row.
    database.execute('PRAGMA synchronous = full')
    database.execute('PRAGMA wal_autocheckpoint = 100')
    database.execute('CREATE TABLE IF NOT EXISTS row (place INTEGER PRIMARY KEY, number INTEGER, digest INTEGER, filling BLOB)')
    database.execute('CREATE TABLE IF NOT EXISTS last (one INTEGER PRIMARY KEY, number INTEGER)')
    return database


def last_in(database):
    return database.execute('SELECT max(number) FROM last').fetchone()[0] or 0


def run(directory, runs):
    # The data of an earlier run must be usable.
    if os.path.exists(directory + '/state.json'):
        check(directory)
    database = open_database(directory)
    folder = os.open(directory, os.O_RDONLY)
    log_path = directory + '/turns.log'
    log = open(log_path, 'r+b' if os.path.exists(log_path) else 'w+b', buffering=0)
    with open(directory + '/shared', 'a+b') as file:
        file.truncate(8 * SHARED_NUMBERS)
        shared = mmap.mmap(file.fileno(), 8 * SHARED_NUMBERS)
    number = last_in(database)
    name = '{0} {1:.0f}'.format(socket.gethostname(), time.time() * 1000)
    with open('{0}/{1}'.format(runs, name), 'w', buffering=1) as acknowledged:
        acknowledged.write('{0} {1:.0f}\n'.format(number, time.time() * 1000))
        while True:
            number += 1
            database.execute('BEGIN IMMEDIATE')
            for part in range(5):
                digest = digest_of(number, part)
                place = (37 * number + 80 * part) % ROWS
                database.execute('REPLACE INTO row VALUES (?, ?, ?, ?)', (place, number, digest, struct.pack('<I', digest) * 200))
            database.execute('REPLACE INTO last VALUES (1, ?)', (number,))
            database.execute('COMMIT')
            log.seek(12 * (number % LOG_LINES))
            log.write(b'%11d\n' % number)
            os.fsync(log.fileno())
            struct.pack_into('<q', shared, 8 * (number % SHARED_NUMBERS), number)
            shared.flush()
            with open(directory + '/state.new', 'w') as file:
                json.dump({'number': '{0:012}'.format(number)}, file)
                file.flush()
                os.fsync(file.fileno())
            os.rename(directory + '/state.new', directory + '/state.json')
            os.fsync(folder)
            acknowledged.write('{0} {1:.0f}\n'.format(number, time.time() * 1000))
            time.sleep(0.02)


def check(directory):
    """The data must be the state at one instant: the files were written in this order, and at most one turn was not complete."""
    database = open_database(directory)
    found = database.execute('PRAGMA integrity_check').fetchall()
    assert found == [('ok',)], found[:3]
    number = last_in(database)
    for of, digest, filling in database.execute('SELECT number, digest, filling FROM row'):
        assert filling == struct.pack('<I', digest) * 200 and of <= number, 'a row of turn {0} is damaged'.format(of)
    for part in range(5):
        of, = database.execute('SELECT number FROM row WHERE place = ?', ((37 * number + 80 * part) % ROWS,)).fetchone() or (0,)
        assert of == number, 'turn {0} is incomplete'.format(number)
    with open(directory + '/turns.log', 'rb') as file:
        logged = max(int(line) for line in file.read().replace(b'\0', b'').split())
    with open(directory + '/shared', 'rb') as file:
        shared = max(struct.unpack('<{0}q'.format(SHARED_NUMBERS), file.read()))
    with open(directory + '/state.json') as file:
        state = int(json.load(file)['number'])
    assert number >= logged >= shared >= state >= number - 1, 'not one instant: {0}'.format((number, logged, shared, state))
    print(number)


if sys.argv[1] == 'run':
    run(*sys.argv[2:])
else:
    check(*sys.argv[2:])
