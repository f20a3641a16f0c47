// How `quorate services spread` chooses a host for each service.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { planServices, type ServiceToPlace } from '../../../src/services/manage/spread-plan.ts';

const HOSTS = ['h1', 'h2', 'h3'];

function service(
  name: string,
  runsOn: string | null,
  change: Partial<ServiceToPlace> = {},
): ServiceToPlace {
  return { name, runsOn, hosts: HOSTS, prefer: [], ...change };
}

function tenServices(runsOn: (i: number) => string | null): ServiceToPlace[] {
  return Array.from({ length: 10 }, (_, i) => service(`s${i}`, runsOn(i)));
}

function countsOf(plan: ReadonlyMap<string, string>): number[] {
  return HOSTS.map((host) => [...plan.values()].filter((assigned) => assigned === host).length);
}

function movesOf(plan: ReadonlyMap<string, string>, services: readonly ServiceToPlace[]): string[] {
  return services
    .filter(({ name, runsOn }) => runsOn !== null && plan.get(name) !== runsOn)
    .map(({ name }) => name);
}

test('after a power failure, ten services start on three hosts as 4, 3, 3', () => {
  expect(countsOf(planServices(tenServices(() => null)))).toEqual([4, 3, 3]);
});

test('when a host returns, three of ten services move to it', () => {
  const services = tenServices((i) => (i < 5 ? 'h1' : 'h2'));
  const plan = planServices(services);
  expect(countsOf(plan).sort()).toEqual([3, 3, 4]);
  expect(movesOf(plan, services)).toHaveLength(3);
});

test('a service gets its first preferred host that can run it', () => {
  const plan = planServices([
    service('a', 'h1', { prefer: ['h3', 'h2'] }),
    service('b', 'h1', { prefer: ['h3', 'h2'], hosts: ['h1', 'h2'] }),
    service('c', 'h1', { prefer: ['h9'] }),
    service('d', 'h1', { hosts: [] }),
  ]);
  expect(Object.fromEntries(plan)).toEqual({ a: 'h3', b: 'h2', c: 'h1' });
});

test('a service makes room for another one that can run on fewer hosts', () => {
  const plan = planServices([service('a', 'h1'), service('b', null, { hosts: ['h1'] })]);
  expect(Object.fromEntries(plan)).toEqual({ a: 'h2', b: 'h1' });
});

const anyServices = fc
  .array(
    fc.record({
      hosts: fc.subarray(HOSTS),
      prefer: fc.oneof(
        { weight: 3, arbitrary: fc.constant([]) },
        { weight: 1, arbitrary: fc.shuffledSubarray([...HOSTS, 'h9']) },
      ),
      runsOn: fc.constantFrom(null, ...HOSTS),
    }),
    { maxLength: 6 },
  )
  .map((list) => list.map((planned, i): ServiceToPlace => ({ ...planned, name: `s${i}` })));

test('no single move makes the distribution more even', () => {
  fc.assert(
    fc.property(anyServices, (services) => {
      const plan = planServices(services);
      expect([...plan.keys()].sort()).toEqual(
        services.filter(({ hosts }) => hosts.length > 0).map(({ name }) => name),
      );

      const loadOf = (host: string): number =>
        [...plan.values()].filter((assigned) => assigned === host).length;
      for (const { name, hosts, prefer } of services) {
        const preferred = prefer.find((host) => hosts.includes(host));
        if (preferred !== undefined) {
          expect(plan.get(name)).toBe(preferred);
        } else {
          for (const host of hosts) expect(loadOf(plan.get(name)!) - loadOf(host)).toBeLessThan(2);
        }
      }
    }),
  );
});

test('the order of the services and hosts does not matter', () => {
  fc.assert(
    fc.property(anyServices, (services) => {
      const reversed = services
        .map((planned) => ({ ...planned, hosts: [...planned.hosts].reverse() }))
        .reverse();
      expect(new Map([...planServices(reversed)].sort())).toEqual(
        new Map([...planServices(services)].sort()),
      );
    }),
  );
});

test('a plan that was carried out needs no more moves', () => {
  fc.assert(
    fc.property(anyServices, (services) => {
      const plan = planServices(services);
      const moved = services.map((planned) => ({
        ...planned,
        runsOn: plan.get(planned.name) ?? null,
      }));
      expect(planServices(moved)).toEqual(
        new Map(
          moved.filter(({ runsOn }) => runsOn !== null).map(({ name, runsOn }) => [name, runsOn]),
        ),
      );
    }),
  );
});

test('while services that can run everywhere start one by one, the plan for the others stays the same', () => {
  fc.assert(
    fc.property(anyServices, fc.func(fc.boolean()), (services, hasStarted) => {
      const stopped = services.map((planned) => ({ ...planned, hosts: HOSTS, runsOn: null }));
      const plan = planServices(stopped);
      const some = stopped.map((planned) => ({
        ...planned,
        runsOn: hasStarted(planned.name) ? (plan.get(planned.name) ?? null) : null,
      }));
      expect(new Map([...planServices(some)].sort())).toEqual(new Map([...plan].sort()));
    }),
  );
});
