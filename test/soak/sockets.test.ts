// Who can use the lock socket, on a machine where the agent runs as its own user.

import { expect, test } from 'vitest';
import { describeMachines, newMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

describeMachines(
  'the socket for locks',
  () => {
    test('is open to a user who was granted access as the manual describes, and not to others', async () => {
      const line = exampleOf('security', 'quorate-locks');
      const machines = await newMachines(3, { areCopies: true });
      await machines.createCluster();
      const [machine] = machines.all;
      await machine!.run(`useradd app; useradd other; ${line}`);
      const runAs = (user: string): Promise<string> =>
        machine!.run(`setpriv --reuid=${user} --regid=$(id -g ${user}) --init-groups \\
        quorate run --lock a -- id -un 2>&1 || true`);
      expect(await runAs('app')).toMatch(/app\n$/);
      expect(await runAs('other')).toContain('usermod --append --groups quorate-locks other');

      // If root set up this directory, it would follow the link and give away the target.
      const before = await machine!.run('stat -c %U:%G /etc/systemd/system');
      await machine!.run(`setpriv --reuid=quorate --regid=quorate --init-groups sh -c \\
          'rm -r /run/quorate/quorate-locks; ln -s /etc/systemd/system /run/quorate/quorate-locks'
        systemctl restart quorate || true`);
      expect(await machine!.run('stat -c %U:%G /etc/systemd/system')).toBe(before);
    });
  },
  { areCopies: true },
);
