// Parsing and validating a service file.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  mayBeSameFile,
  readServiceFile,
  type ServiceFile,
} from '../../src/services/service-file.ts';
import { temporaryDir } from '../support/temporary.ts';

function readText(text: string, name = 'web'): ServiceFile {
  const path = join(temporaryDir(), `${name}.toml`);
  writeFileSync(path, text, { mode: 0o644 });
  return readServiceFile(path);
}

describe('a service file', () => {
  test('names a unit, its address and its check', () => {
    expect(
      readText(
        'unit = "nginx"\naddress = "10.0.0.100/24@eth0"\ncheck = "http://10.0.0.100/"\ncheck-every = "2s"',
      ),
    ).toMatchObject({
      name: 'web',
      unit: 'nginx.service',
      command: null,
      addresses: [{ ip: '10.0.0.100', cidr: '10.0.0.100/24', device: 'eth0' }],
      check: { test: { kind: 'http', url: 'http://10.0.0.100/' }, everyMs: 2000, failsMax: 3 },
      graceMs: 10_000,
    });
  });

  test('can have an HTTPS check, like a tag', () => {
    const { check } = readText('run = "x"\ncheck = "https://localhost/up"');
    expect(check?.test).toEqual({ kind: 'http', url: 'https://localhost/up' });
  });

  test('can contain only addresses', () => {
    expect(readText('address = ["10.0.0.1/24@eth0", "fd00::1/64@eth0"]')).toMatchObject({
      unit: null,
      addresses: [{}, {}],
    });
  });

  test('has a hash that ignores comments and the order of the lines', () => {
    const { hash } = readText('run = "x"\nprefer = ["h1"]');
    expect(readText('# comment\nprefer = ["h1"]\nrun = "x"').hash).toBe(hash);
    expect(readText('run = "x"\nprefer = ["h2"]').hash).not.toBe(hash);
  });

  test('publishes nothing that depends on its commands if it is private', () => {
    const withPassword = (password: string, prefer = 'h1'): ServiceFile =>
      readText(`run = "x ${password}"\ncheck = "http://me:${password}@h/"\nprefer = "${prefer}"`);
    const { hash, publicHash } = withPassword('summer');
    expect(withPassword('winter').publicHash).toBe(publicHash);
    expect(withPassword('winter').hash).not.toBe(hash);
    expect(mayBeSameFile(publicHash, hash)).toBe(true);
    expect(mayBeSameFile(publicHash, withPassword('summer', 'h2').hash)).toBe(false);
  });

  test.each([
    ['', 'web.toml:1: there is nothing to run'],
    ['run = "x"\nunit = "nginx"', "both 'run' and 'unit' are set"],
    ['run = "x"\naddres = "10.0.0.1/24@eth0"', "web.toml:2: there is no setting 'addres'"],
    ['unit = "nginx.socket"', "web.toml:1: 'unit': 'nginx.socket' is not a service unit"],
    // Given such a name, systemctl would report nothing about the other services' units either.
    ['unit = "app@"', "web.toml:1: 'unit': app@.service is a template"],
    ['unit = "-app"', "web.toml:1: 'unit': '-app' is not a service unit"],
    // Every user on every host can see this error, and commands may contain passwords.
    ['run = ["/bin/worker", "--token=x"]', "web.toml:1: 'run': "],
    ['unit = "/bin/worker --token=x"', 'is not a service unit'],
    ['run = "x"\ncheck = "ftp://localhost/?token=x"', 'cannot be checked'],
    ['unit = "quorate"', 'quorate.service belongs to quorate'],
    ['run = "x"\ngrace = "2h"', 'web.toml:2: \'grace\': "2h" is out of range'],
    ['run = "x"\ngrace = 10', "'grace': 10 is not a time"],
    ['run = ""', "'run': the command is empty"],
    ['unit = "docker"', 'docker.service runs all containers of this host'],
    ['run = "x"\nor-reboot = "yes"', 'is neither true nor false'],
    [
      'run = "x"\naddress = "10.0.0.1"',
      'is not an address, its prefix length and a network interface',
    ],
  ])('with the text %j is rejected', (text, reason) => {
    expect(() => readText(text)).toThrow(reason);
  });

  test('cannot be hidden, because the guard would not find its service', () => {
    expect(() => readText('run = "x"', '.web')).toThrow('cannot begin with a dot');
  });

  test('cannot have the name of the leader lock', () => {
    expect(() => readText('run = "x"', 'leader')).toThrow("a service cannot be named 'leader'");
  });
});
