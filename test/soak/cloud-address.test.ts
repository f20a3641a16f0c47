// The cloud address recipes from `quorate help recipes`, on two hosts. A third machine votes, and
// stands in for the cloud providers.

import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { installExample, writeFile } from '../support/machines/pages.ts';

/**
 * Just enough of Hetzner's API for `hcloud floating-ip assign`. It records the assigned server in a
 * file.
 */
const HETZNER_API = `
import http.server, json, urllib.parse
class Api(http.server.BaseHTTPRequestHandler):
    def answer(self, body):
        self.send_response(200 if self.headers['Authorization'] == 'Bearer ' + 64 * 't' else 401)
        self.send_header('Content-Type', 'application/json')
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())
    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        name = urllib.parse.parse_qs(url.query).get('name', [''])[0]
        if url.path == '/floating_ips' and name == 'web': self.answer({'floating_ips': [{'id': 7, 'type': 'ipv4', 'ip': '203.0.113.10'}]})
        elif url.path == '/servers': self.answer({'servers': [{'id': int(name[1:]), 'name': name}]})
        elif url.path == '/actions/1': self.answer({'action': {'id': 1, 'status': 'success', 'progress': 100}})
        else: self.send_error(404)
    def do_POST(self):
        assert self.path == '/floating_ips/7/actions/assign'
        server = json.loads(self.rfile.read(int(self.headers['Content-Length'])))['server']
        with open('/mnt/share/floating-ip', 'w') as file: file.write(f'm{server}')
        self.answer({'action': {'id': 1, 'status': 'running'}})
http.server.ThreadingHTTPServer(('', 8000), Api).serve_forever()`;

const AWS = `#!/bin/sh
while [ "$1" != --instance-id ]; do shift; done
echo "$2" >/mnt/share/elastic-ip`;

describeMachines('a floating cloud address', () => {
  test('is requested by one host, and by the other one after a power failure', async () => {
    const machines = await newMachines(3, { packages: ['hcloud-cli', 'python3'] });
    const [m1, m2, provider] = machines.all as [Machine, Machine, Machine];
    await writeFile(provider, '/root/api.py', HETZNER_API);
    await provider.run('systemd-run python3 /root/api.py');
    await machines.createCluster();
    for (const host of [m1, m2]) {
      await writeFile(host, '/usr/local/bin/aws', AWS, '755');
      await writeFile(host, '/var/lib/cloud/data/instance-id', host.name);
      await writeFile(host, '/root/hcloud-token', 't'.repeat(64), '600');
      const endpoint = `[Service]\nEnvironment=HCLOUD_ENDPOINT=http://${provider.address}:8000\n`;
      await writeFile(
        host,
        '/etc/systemd/system/quorate-service@floating-ip.service.d/api.conf',
        endpoint,
      );

      await host.run('systemctl daemon-reload; systemd-run python3 -m http.server 80');
      await host.waitFor('curl --fail http://127.0.0.1/');
      for (const name of ['floating-ip', 'elastic-ip']) {
        await installExample(host, 'recipes', `/etc/quorate/services/${name}.toml`);
      }
      // Wait here, so that both services start out on m1.
      await provider.waitFor('grep m1 /mnt/share/floating-ip && grep m1 /mnt/share/elastic-ip');
    }

    expect(await m1.run('ip address')).toContain('203.0.113.10/32');
    await m1.powerOff();
    await provider.waitFor('grep m2 /mnt/share/floating-ip && grep m2 /mnt/share/elastic-ip');
    expect(await m2.run('ip address')).toContain('203.0.113.10/32');
  });
});
