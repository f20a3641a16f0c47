// A client's deadline must never fall after the end of the agent's lease. `quorate run` and the
// library's locks both rely on this.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Deadline } from '../../src/run/deadline.ts';

const LEASE_MS = 3000;

/** One step of simulated time: how far each of the two clocks advances. */
const anyStep = fc.record({
  ranMs: fc.integer({ min: 0, max: 1500 }),
  sleptMs: fc.constantFrom(0, 0, 0, 700, 5000),
});

describe('the deadline', () => {
  test('is never later than the end of the lease, however long requests and answers are delayed', () => {
    const property = fc.property(
      fc.array(anyStep, { minLength: 4, maxLength: 40 }),
      fc.infiniteStream(fc.nat(3)),
      (steps, choices) => {
        let hr = 100;
        let boot = 9000;
        const deadline = new Deadline();
        const choice = (): number => choices.next().value as number;

        // What the agent knows: when it sent the acknowledged heartbeat.
        let ackedAt = { hr, boot };
        const leftMs = (): number => LEASE_MS - Math.max(hr - ackedAt.hr, boot - ackedAt.boot);
        const requests: { sentAt: { hrMs: number; bootMs: number }; answer: number | null }[] = [];
        for (const { ranMs, sleptMs } of steps) {
          hr += ranMs;
          boot += ranMs + sleptMs;
          if (leftMs() > 0 && choice() === 0) ackedAt = { hr, boot };
          if (choice() < 2) requests.push({ sentAt: { hrMs: hr, bootMs: boot }, answer: null });
          for (const request of requests) {
            if (request.answer === null && choice() === 0) request.answer = Math.floor(leftMs());
          }

          // Answers may arrive late and in any order.
          const arrived = requests.findIndex(({ answer }) => answer !== null && choice() === 0);
          const [request] = arrived < 0 ? [] : requests.splice(arrived, 1);
          if (request !== undefined && (request.answer ?? 0) > 0) {
            deadline.extend(request.sentAt, request.answer ?? 0, { hrMs: hr, bootMs: boot });
          }
          expect(deadline.leftMs({ hrMs: hr, bootMs: boot })).toBeLessThanOrEqual(
            Math.max(0, leftMs()),
          );
        }
      },
    );
    fc.assert(property, { numRuns: 2000 });
  });

  test('has passed before anything was granted', () => {
    expect(new Deadline().leftMs({ hrMs: 5, bootMs: 5 })).toBe(Number.NEGATIVE_INFINITY);
  });

  test('follows whichever clock has advanced further', () => {
    const deadline = new Deadline();
    deadline.extend({ hrMs: 0, bootMs: 0 }, 3000, { hrMs: 0, bootMs: 0 });
    expect(deadline.leftMs({ hrMs: 0, bootMs: 2000 })).toBe(1000);
  });

  test('is not shortened by an older answer that arrives late', () => {
    const deadline = new Deadline();
    const now = { hrMs: 1000, bootMs: 1000 };
    deadline.extend({ hrMs: 900, bootMs: 900 }, 3000, now);
    deadline.extend({ hrMs: 0, bootMs: 0 }, 3000, now);
    expect(deadline.leftMs(now)).toBe(2900);
  });
});
