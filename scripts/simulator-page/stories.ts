// What the page plays: a sandbox, three questions, and for each rule a failure that only that rule
// prevents. The page pauses at every step to give the reader time. ../tests/page.test.ts plays the
// rules' stories.

import type { Cable, TimedAct } from './history.ts';

export interface Step {
  /** The step appears once the narration contains these words. The first step appears at once. */
  readonly when?: string;
  /** Shows the moment this long after that line, when the bars are easier to read. */
  readonly laterMs?: number;
  readonly text: string;
  /** The sentence of RULES.md that would have prevented this. */
  readonly quote?: string;
}

interface Story {
  readonly name: string;
  /** Null if the story can only be reached from another one. */
  readonly title: string | null;
  readonly hosts: number;
  readonly acts: readonly TimedAct[];
}

/** A story that answers a question. */
export interface Question extends Story {
  readonly steps: readonly Step[];
  /** Where the last step leads: other questions, or `free` to experiment with the same hosts. */
  readonly after: readonly string[];
}

/** A story in which a service runs twice unless the rule is in place. */
export interface Rule extends Story {
  /** Its number in RULES.md. */
  readonly rule: string;
  readonly mutants: readonly string[];
  readonly before: string;
  readonly twice: string;
  /** A verbatim quote from RULES.md, which rules.test.ts checks. */
  readonly quote: string;
  /** How the failure ends with the rule. Shown after `safeWhen`, which defaults to `starts web`. */
  readonly safe: string;
  readonly safeWhen?: string;
}

/** All cables between these hosts and the others. */
function cablesAround(side: readonly number[], hosts: number): Cable[] {
  const all = Array.from({ length: hosts }, (_, a) =>
    Array.from({ length: hosts - 1 - a }, (_, i): Cable => [a, a + 1 + i]),
  ).flat();
  return all.filter(([a, b]) => side.includes(a) !== side.includes(b));
}

export const QUESTIONS: readonly Question[] = [
  {
    name: 'free',
    title: 'Try it',
    hosts: 5,
    acts: [],
    steps: [
      {
        text: 'This is quorate’s real protocol, running on five simulated hosts. The service web must never run on two of them. Try to make it happen: click a cable to cut it, or draw a line through the network. Click a host to see its member list, switch it off, or freeze it.',
      },
    ],
    after: [],
  },
  {
    name: 'minority',
    title: 'Why does the smaller side stop first?',
    hosts: 5,
    acts: [{ atMs: 7000, kind: 'cut', cables: cablesAround([0, 1], 5) }],
    steps: [
      {
        text: 'web runs on n1. Every second, n1 asks all five hosts: do you hear me? Each time a majority answers, its lease is renewed: the green ring. A majority is three of five, so there can only be one.',
      },
      {
        when: 'cables are cut',
        text: 'The network breaks. n1 and n2 can still reach each other, but they are only two of five, so their leases are running out. The other three still answer each other.',
      },
      {
        when: 'n1 has stopped web',
        text: 'n1’s lease has run out, and it has stopped web. Nobody had to tell it: its own clock was enough. The other side has not started web yet. It is still waiting.',
      },
      {
        when: 'starts web',
        laterMs: 1500,
        text: 'n1 was silent for 4.5 s. A lease lasts 3 s, and a service has 1 s to stop. So web must have stopped on n1, and the majority can start it again. Notice the gap between the two bars below: the smaller side stops first because its timeout is shorter.',
      },
    ],
    after: ['wait', 'free'],
  },
  {
    name: 'wait',
    title: 'Why is there a wait?',
    hosts: 5,
    acts: [
      { atMs: 7000, kind: 'off', host: 0 },
      { atMs: 14_000, kind: 'off', host: 0 },
      { atMs: 17_000, kind: 'cut', cables: cablesAround([1], 5) },
    ],
    steps: [
      { text: 'web runs on n1. In two seconds, n1 will lose power.' },
      {
        when: 'n1 loses power',
        text: 'n1 is off, and web with it. The others could start web at once. But all they know is that n1 doesn’t answer.',
      },
      {
        when: 'n2 starts web',
        laterMs: 1500,
        text: 'They waited 4.5 s, and then started web on n2. Was that a waste of time? Here is another failure: n1 returns, and then somebody unplugs n2.',
      },
      {
        when: 'cables are cut',
        text: 'To the others, this looks exactly like the first failure: n2 does not answer. But this time, n2 is alive, and still runs web. If they started web now, it would run twice.',
      },
      {
        when: 'n2 has stopped web',
        text: 'n2’s lease has run out, so it has stopped web. The others cannot see that. But they know how long a lease can last, and wait that long.',
      },
      {
        when: 'starts web',
        laterMs: 1500,
        text: 'Now it is safe. Nobody can tell a dead host from one that is only cut off. The wait is the price of never running twice.',
      },
    ],
    after: ['two', 'free'],
  },
  {
    name: 'two',
    title: 'What is a third host for?',
    hosts: 2,
    acts: [{ atMs: 7000, kind: 'cut', cables: [[0, 1]] }],
    steps: [
      {
        text: 'Only two hosts, and both vote. web runs on n1. A majority is more than half, so of two hosts, both have to answer.',
      },
      {
        when: 'n1 has stopped web',
        text: 'The cable is cut. Is n2 dead, or is it wondering the same about n1? Neither can know. If each carried on alone, web would run twice. So both stop, and web runs nowhere.',
      },
    ],
    after: ['three'],
  },
  {
    name: 'three',
    title: null,
    hosts: 3,
    acts: [
      { atMs: 7000, kind: 'cut', cables: [[0, 1]] },
      { atMs: 13_000, kind: 'cut', cables: [[0, 2]] },
    ],
    steps: [
      {
        text: 'The same with a third host. A majority is now two of three. First, the same cable will be cut.',
      },
      {
        when: 'n1 to n3 is cut',
        text: 'For six seconds, nothing happened: n3 answered both, so each of them had a majority. Now n1 loses its last cable.',
      },
      {
        when: 'n2 starts web',
        laterMs: 1500,
        text: 'n1 was alone, and stopped. n2 had a majority together with n3, and took over. The third host decides which side continues. It can be tiny, and doesn’t have to run any services.',
      },
    ],
    after: ['free'],
  },
];

export const RULES: readonly Rule[] = [
  {
    name: 'old-answers',
    rule: 'R3',
    title: 'A late reply renews no lease',
    mutants: ['receipt-stamps'],
    hosts: 5,
    acts: [
      { atMs: 7500, kind: 'slow', host: 0 },
      { atMs: 8500, kind: 'cut', cables: cablesAround([0], 5) },
    ],
    before:
      'Without this rule, a lease begins when the answers arrive. Packets to n1 will be delayed by up to 4 s, and then it will be cut off.',
    twice:
      'Old answers were still on their way to n1, and renewed its lease after the others had stopped answering.',
    quote:
      'If time counted from the arrival of an acknowledgement, a paused process would wake up, and the old packets in its socket buffer would look new',
    safe: 'n1’s lease ended 3 s after it asked the last question that got an answer, however late that answer came.',
  },
  {
    name: 'majority',
    rule: 'R3',
    title: 'A majority is more than half',
    mutants: ['half-is-enough', 'voter-jump'],
    hosts: 4,
    acts: [{ atMs: 7000, kind: 'cut', cables: cablesAround([0, 1], 4) }],
    before:
      'Without this rule, half of the hosts is enough: two of four. The network will split into two halves.',
    twice:
      'Each half declares the other one failed, and starts its services. Two majorities would have a host in common, and that host would prevent this.',
    quote: 'A lease needs a majority, and so does the end of a session, so some voter is in both.',
    safeWhen: 'n1 has stopped web',
    safe: 'Two of four are not a majority, so both halves stop. web runs nowhere, but never twice. With five hosts, one side would continue.',
  },
  {
    name: 'stop-first',
    rule: 'R4',
    title: 'Stop the service, then come back',
    mutants: ['children-left-alone'],
    hosts: 3,
    acts: [{ atMs: 7500, kind: 'deaf', host: 0 }],
    before:
      'Without this rule, a host that has lost its lease begins a new session at once. n1’s network card is about to break, so that it can send but not receive.',
    twice:
      'The others hear from n1 that its last session is over, and with it web. But web needs a second to stop.',
    quote: 'It asks for a new session only when every workload is dead.',
    safe: 'n1 stopped web first. Only then did its next session begin, and the others could start web.',
  },
  {
    name: 'wait-first',
    rule: 'R2',
    title: 'Wait before a host counts as failed',
    mutants: ['no-wait'],
    hosts: 5,
    acts: [{ atMs: 7000, kind: 'cut', cables: cablesAround([0, 1], 5) }],
    before:
      'Without this rule, a host counts as failed when it is silent for a moment. n1 and n2 will be cut off.',
    twice: 'n1 is alive, and web is still running there.',
    quote: 'With each acknowledgement, a voter promises not to accept this kind of end for T_fail.',
    safe: 'The majority waited for 4.5 s. By then, web had stopped on n1: the two green bars below do not overlap.',
  },
  {
    name: 'long-wait',
    rule: 'R1',
    title: 'The wait is long enough',
    mutants: ['shorter-wait'],
    hosts: 3,
    acts: [{ atMs: 7200, kind: 'cut', cables: cablesAround([0], 3) }],
    before:
      'This rule rejects a wait that is too short. Here, the wait is 3.5 s instead of 4.5 s. n1 will be cut off.',
    twice:
      'The lease lasted 3 s. Then n1 needed a quarter of a second to notice its end, and web a second to stop.',
    quote:
      'even if a member has the slowest clock and the voters the fastest, its workloads are dead before they end its session.',
    safe: 'With 4.5 s, web has stopped on n1 before it starts elsewhere.',
  },
  {
    name: 'free-lock',
    rule: 'R8',
    title: 'Keep a lock until its holder has failed',
    mutants: ['hasty-assignment'],
    hosts: 3,
    acts: [{ atMs: 7000, kind: 'cut', cables: cablesAround([0], 3) }],
    before:
      'web runs where its lock is. Without this rule, another host gets the lock as soon as the holder is suspected. n1 will be cut off.',
    twice:
      'The others are still waiting for n1’s lease to run out, but the next host already has the lock.',
    quote: "A lock becomes free only when its holder releases it or the holder's session ends.",
    safe: 'The lock moved when n1 counted as failed. By then, web had stopped there.',
  },
  {
    name: 'release-last',
    rule: 'R8',
    title: 'Stop the service, then release its lock',
    mutants: ['early-release'],
    hosts: 5,
    acts: [{ atMs: 7000, kind: 'move', host: 3 }],
    before:
      'Without this rule, a host releases a lock as soon as it is asked to. An operator will move web to n4.',
    twice: 'web needs a second to stop on n1, but the next host already has the lock.',
    quote: 'The holder releases it after its workload is dead',
    safe: 'n1 stopped web, released the lock, and the next host got it.',
  },
];
