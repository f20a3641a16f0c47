// What updates, certbot and systemd do to a service.

import { expect, onTestFinished } from 'vitest';
import { describeMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { incident } from './incident.ts';
import { WEB_IP, WebCluster } from './web-cluster.ts';

describeMachines("a service's hosts", () => {
  const web = new WebCluster({
    packages: ['needrestart', 'logrotate', 'python3-certbot-nginx', 'dpkg-repack'],
  });

  incident(
    {
      situation: 'systemd, D-Bus and journald restart on all hosts',
      sources: ['ClusterLabs/pacemaker#3880', 'inverse-inc/packetfence#2833'],
      survives: 'The service stays where it is, and can still move.',
    },
    async () => {
      await web.expectToStay(() =>
        web.onAll('systemctl daemon-reexec; systemctl restart dbus systemd-journald'),
      );
      const [, next] = await web.untilReady();
      await web.expectToMove(next);
    },
  );

  incident(
    {
      situation:
        "A script reloads and restarts a service's unit on all hosts, and rotates its logs",
      sources: ['ClusterLabs/pacemaker#1191', 'patroni/patroni#1401'],
      survives: 'The service stays where it is.',
    },
    async () => {
      await web.expectToStay(() =>
        web.onAll(`systemctl reload-or-restart nginx
          logrotate --force /etc/logrotate.d/nginx
          systemctl restart nginx`),
      );
    },
  );

  incident(
    {
      situation: 'nginx, the C library, Perl and `ip` are upgraded on all hosts',
      sources: ['mvo5/unattended-upgrades#283'],
      survives: 'The service stays where it is.',
    },
    async () => {
      await web.client.run(
        'cd /mnt/share; dpkg-repack --deb-option=-Znone nginx libc6 perl-base iproute2',
      );
      await web.expectToStay(() => web.onAll('dpkg --install /mnt/share/*.deb'));
    },
  );

  incident(
    {
      situation: '`needrestart` runs after an update, while one of three voters is down',
      sources: ['autobase-tech/autobase#1440', 'patroni/patroni#3591'],
      survives: 'The .deb tells it to leave quorate alone.',
    },
    async () => {
      const [holder, waiting, down] = await web.untilReady();
      onTestFinished(await down.isolate());
      const update = `cd /usr/lib/*-linux-gnu; cp -p libc.so.6 new; mv new libc.so.6
        needrestart -l -r a 2>&1`;
      let outputs: string[] = [];
      await web.expectToStay(async () => {
        outputs = await web.onAll(update, [holder, waiting]);
      });
      expect(outputs[0]).toMatch(/nginx\.service.*deferred.*quorate\.service/s);
    },
  );

  incident(
    {
      situation: 'quorate itself is upgraded on all hosts at once',
      sources: ['patroni/patroni#3591'],
      survives: 'The service is down until the agents are back.',
    },
    async () => {
      await web.onAll('dpkg --install /mnt/quorate.deb');
      await web.untilServed();
      await web.untilReady();
    },
  );

  incident(
    {
      situation: 'A certbot hook stops nginx to borrow its port',
      sources: ['certbot/certbot#6425'],
      survives: 'The service moves, and `status web` shows',
      message: 'Address already in use',
    },
    async ({ untilSaid }) => {
      const [holder] = await web.untilReady();
      // Python binds the port itself, right after the stop, since nginx restarts within a second.
      const borrow = `import os, signal, socket
os.system("systemctl stop nginx"); port = socket.create_server(("", 80)); signal.pause()`;
      await holder.run(`systemd-run --unit=standalone python3 -c '${borrow}'`);
      web.afterwards('systemctl stop standalone', [holder]);
      await untilSaid(() => holder.run('quorate status web || true'));
      expect((await web.untilServed()).name).not.toBe(holder.name);
    },
  );

  incident(
    {
      situation: 'certbot starts nginx without systemd on a waiting host',
      sources: ['certbot/certbot#5486'],
      fails: "That host can't take over. Beforehand, `status` and `doctor` say",
      message: 'nginx (PID …) is running outside nginx.service',
    },
    async ({ untilSaid }) => {
      const [holder, waiting] = await web.untilReady();
      await waiting.run(`set -e; cd /root
        openssl req -x509 -newkey rsa -nodes -subj /CN=a.test -keyout key -out cert
        certbot install --nginx -n --no-redirect -d a.test --key-path key --cert-path cert --fullchain-path cert`);
      const pid = await waiting.waitFor('cat /run/nginx.pid');
      await untilSaid(() => holder.run('quorate status || true'));
      await untilSaid(() => holder.run('quorate doctor || true'));

      // The failed start deletes the PID file, and the warning has to outlast that.
      await holder.run(`! quorate move web ${waiting.name}`);
      expect((await web.untilServed(12_000)).name).not.toBe(waiting.name);
      await untilSaid(() => waiting.run('quorate doctor || true'));

      await waiting.run(`kill ${pid}`);
      await holder.waitFor('! quorate status | grep outside');
      await web.expectToMove(waiting);
    },
  );

  incident(
    {
      situation: "A service's unit is ordered after one that hangs",
      sources: ['ClusterLabs/pacemaker#567'],
      survives: 'The service moves on, and `status web` says',
      message: 'its start timed out after 5s, while systemd was waiting for hung.service',
    },
    async ({ untilSaid }) => {
      const [holder, blocked] = await web.untilReady();
      const dropIn = '/run/systemd/system/nginx.service.d/timeout.conf';
      await writeFile(blocked, dropIn, '[Service]\nTimeoutStartSec=5\n');
      web.afterwards(`rm ${dropIn}; systemctl daemon-reload`, [blocked]);
      await blocked.run(`systemctl daemon-reload
        systemd-run --no-block --collect --unit=hung -p Type=oneshot -p Before=nginx.service sleep infinity`);
      await holder.run(`! quorate move web ${blocked.name}`);
      await untilSaid(() => holder.run('quorate status web || true'));
      expect((await web.untilServed()).name).not.toBe(blocked.name);
      expect(await blocked.run('systemctl list-jobs')).not.toContain('nginx');

      // Even a start that was still queued wouldn't get through without the lock.
      await blocked.run('systemctl start --no-block nginx; systemctl list-jobs | grep nginx');
      await web.expectToStay(() => blocked.run('systemctl stop hung'));
      await blocked.run('! pgrep nginx');
    },
  );

  incident(
    {
      situation: 'A service moves to a host whose `/run` is full',
      sources: ['patroni/patroni#1732', 'patroni/patroni#3102'],
      survives: 'It moves on, and `status web` says',
      message: 'no space left on device',
    },
    async ({ untilSaid }) => {
      const [holder, full] = await web.untilReady();
      await full.run('mount -o remount,size=64m /run && ! cat /dev/zero >/run/full');
      web.afterwards('rm /run/full', [full]);
      await holder.run(`! quorate move web ${full.name}`);
      await untilSaid(() => holder.run('quorate status web || true'));
      expect((await web.untilServed()).name).not.toBe(full.name);
    },
  );

  incident(
    {
      situation: "A service's check script hangs on one host",
      sources: ['acassen/keepalived#535'],
      survives: 'The script is killed, the service moves, and `status web` says',
      message: 'its check failed 3 times in a row: it took longer than 5000 ms',
    },
    async ({ untilSaid }) => {
      const [holder] = await web.untilReady();
      const check = 'check = "if [ -e /run/hang ]; then sleep 999; else touch /run/passed; fi"';
      await web.onAll(`sed -i 's#check = .*#${check}#' /etc/quorate/services/web.toml`);
      web.afterwards('rm -f /run/hang /run/passed');
      await holder.waitFor('mv /run/passed /run/hang');
      await untilSaid(() => holder.run('quorate status web || true'));
      expect((await web.untilServed()).name).not.toBe(holder.name);
      await holder.run('! pgrep --full --exact "sleep 999"');
    },
  );

  incident(
    {
      situation: 'nginx waits for an unfinished request during a move',
      sources: ['ClusterLabs/pacemaker#887'],
      survives: 'It is killed once its `grace` is over.',
    },
    async () => {
      await web.configure({ grace: '1s' });
      const [holder, next] = await web.untilReady();
      const request = `exec 3<>/dev/tcp/${WEB_IP}/80; echo GET / HTTP/1.1 >&3; sleep infinity`;
      await web.client.run(`systemd-run --unit=slow bash -c '${request}'`);
      web.afterwards('systemctl stop slow', [web.client]);
      await holder.waitFor('ss --tcp state established sport = 80 | grep 10.77.0.4');
      await web.expectToMove(next);

      // Left to itself, nginx's unit would wait for five seconds.
      const log = await holder.run('journalctl --unit=nginx --output=short-unix --reverse');
      const timeOf = (word: string): number =>
        Number(new RegExp(`^(\\S+) .*: ${word} `, 'm').exec(log)?.[1]);
      const stopS = timeOf('Stopped') - timeOf('Stopping');
      expect(stopS).toBeGreaterThan(0.3);
      expect(stopS).toBeLessThan(4);
    },
  );

  incident(
    {
      situation: "A service's host is shut down, and boots again",
      sources: ['ClusterLabs/pacemaker#887'],
      survives: 'The service moves once.',
    },
    async () => {
      const [holder, other] = await web.untilReady();
      await holder.run('systemd-run --on-active=1ms systemctl poweroff');
      await other.waitFor(`quorate members --state stopped | grep ${holder.name}`);
      await holder.powerOff();
      await web.expectToStay(async () => {
        await holder.boot();
        await web.untilReady();
      });
    },
  );
});

describeMachines('hardened hosts', () => {
  const proxy = 'http_proxy=http://10.77.0.4:9 HTTP_PROXY=http://10.77.0.4:9 NODE_USE_ENV_PROXY=1';
  const web = new WebCluster({
    prepare: `mount -o remount,hidepid=2 /proc
      mount -o remount,noexec /run
      mount -t tmpfs -o noexec tmpfs /tmp
      systemctl set-environment ${proxy}`,
  });

  incident(
    {
      situation: 'The hosts have an HTTP proxy, `hidepid`, and `noexec` on `/run` and `/tmp`',
      sources: ['canonical/postgresql-operator#1714'],
      survives: true,
    },
    async () => {
      const [, next] = await web.untilReady();
      await web.expectToMove(next);
      // By then, a check that went through the proxy would have failed.
      await web.expectToStay(() => web.untilServed());
      await next.waitFor(`${proxy} quorate status | grep "All is well"`);
    },
  );
});
