// `patroni-quorate` runs as root, in directories that may belong to the postgres user.
// test/soak/patroni.test.ts covers the rest.
//
// @module-tag slow

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDir } from '../support/temporary.ts';

const SCRIPT = join(import.meta.dirname, '../../src/patroni/usr/bin/patroni-quorate');
/** Defines the script's functions, with stand-ins for Patroni and YAML. */
const DEFINE = `
import sys, types
sys.modules.update({name: types.ModuleType(name) for name in ('yaml', 'patroni', 'patroni.dcs', 'patroni.dcs.quorate', 'patroni.version')})
sys.modules['patroni.version'].__version__ = '4.0.7'
sys.modules['patroni.dcs.quorate'].signed = lambda secret, key, data: 'signed with ' + secret + ' ' + str(data)
exec(open(sys.argv[1]).read().rpartition('main()')[0])
`;
const hasPython = spawnSync('python3', ['--version']).status === 0;

function runPython(
  code: string,
  ...args: readonly string[]
): { readonly stdout: string; readonly stderr: string } {
  return spawnSync('python3', ['-c', `${DEFINE}${code}`, SCRIPT, ...args], {
    encoding: 'utf8',
    input: `${'b'.repeat(26)}\n`,
  });
}

test.skipIf(!hasPython || process.getuid?.() !== 0)(
  'a symlink that postgres planted at the new settings file is not followed',
  () => {
    const directory = temporaryDir();
    const settings = join(directory, 'config.yml');
    const shadow = join(directory, 'shadow');
    writeFileSync(shadow, 'secret', { mode: 0o600 });
    symlinkSync(shadow, `${settings}.new`);
    expect(runPython(`write(sys.argv[2], 'text', 0o640, 'root')`, settings).stderr).toBe('');
    expect([readFileSync(shadow, 'utf8'), statSync(shadow).mode & 0o777]).toEqual([
      'secret',
      0o600,
    ]);
    expect([readFileSync(settings, 'utf8'), statSync(settings).mode & 0o777]).toEqual([
      'text',
      0o640,
    ]);
  },
);

/**
 * Sets up a host again, with another host's secret. Prints the new settings and the systemd
 * commands.
 */
const JOIN = `
import json
CONFIG = sys.argv[2] + '/config.yml'
yaml.safe_load = json.loads
new_config = lambda name, secret, is_first: secret
adopt = lambda secret: None
write = lambda path, text, mode, group: print('writes', text)
run = lambda *command: print(*command)
write_service = lambda name, address: None
link_settings = lambda: None
as_postgres = lambda *command: open(command[-1]).read()
os.geteuid = lambda: 0
SERVICES = sys.argv[2]
sys.argv = ['patroni-quorate', 'join']
main()
`;

test.skipIf(!hasPython)(
  'a host that was set up as the first one can join the others, unless it has a database',
  () => {
    const directory = temporaryDir();
    const authentication = { replication: { password: 'a'.repeat(26) } };
    const config = {
      quorate: {},
      scope: 'postgresql',
      postgresql: { data_dir: directory, authentication },
    };
    writeFileSync(join(directory, 'config.yml'), JSON.stringify(config));
    writeFileSync(
      join(directory, 'postgresql.toml'),
      'unit = "patroni.service"\naddress = "10.0.0.100/24@eth0" # moves\n',
    );
    const joined = runPython(JOIN, directory);
    expect(joined.stderr).toBe('');
    // Any user can read a command's arguments. And without the address, nobody would have it after
    // a switchover to a replaced host.
    expect(joined.stdout).toContain(
      `patroni-quorate join --address 10.0.0.100/24@eth0 <<<${'b'.repeat(26)}\n`,
    );
    expect(joined.stdout).toContain(`writes ${'b'.repeat(26)}\n`);
    expect(joined.stdout).toContain('systemctl restart patroni.service\n');

    writeFileSync(join(directory, 'PG_VERSION'), '17\n');
    const refused = runPython(JOIN, directory);
    expect(refused.stdout).toBe('');
    expect(refused.stderr).toContain('this is not the secret of the other hosts');
  },
);

/** Converts a host from etcd, against an agent that refuses its settings. */
const CONVERT = `
import json
CONFIG = sys.argv[2] + '/config.yml'
yaml.safe_load = json.loads
SERVICES = sys.argv[2]
read_agent = lambda: ('db-1', '10.0.0.1')
as_postgres = lambda *command: open(command[-1]).read()
def request(method, path, body=None):
    if path == '/v1/cluster':
        units = {'main': 'patroni.service', 'remote': 'nginx.service'}
        return 200, {'services': [{'name': name, 'hosts': {'db-2': {'unit': unit}}} for name, unit in units.items()]}
    if method == 'GET':
        return 200, {'leader': None}
    if path == '/v1/locks/state' and body['state'] == 'started':
        return 200, {}
    print(path, body['key'], body['value'])
    return 400, {'detail': 'config has 48654 characters', 'hint': ''}
def run(*command):
    print(*command)
    return '{"pause": true}'
convert_host(types.SimpleNamespace(address=None))
`;

test.skipIf(!hasPython).each(['local', 'remote'])(
  'convert refuses a `scope` that names another service: %s',
  (scope) => {
    const directory = temporaryDir();
    writeFileSync(join(directory, 'local.toml'), 'run = "exec sleep infinity"\n');
    writeFileSync(
      join(directory, 'config.yml'),
      JSON.stringify({ etcd3: {}, scope, name: 'db-1' }),
    );
    const { stdout, stderr } = runPython(CONVERT, directory);
    expect(stderr).toContain(
      `the \`scope\` of Patroni is ${scope}, which is the name of another service`,
    );
    expect(stdout).toBe('');
  },
);

const IPV6 = `
read_agent = lambda: ('db-1', 'fd00::1')
read_existing = lambda name, is_first: None
glob.glob = lambda pattern: ['/usr/lib/postgresql/17/bin']
print(new_config('main', 'secret', True))
`;

test.skipIf(!hasPython)(
  'an IPv6 address is quoted, because YAML would read its brackets as a list',
  () => {
    expect(runPython(IPV6).stdout.match(/\S*fd00\S*/g)).toEqual([
      "'[fd00::1]:8008'",
      "'[fd00::1]:8008'",
      "'[fd00::1]:5432'",
    ]);
  },
);

test.skipIf(!hasPython)(
  'a host with settings that quorate cannot store is not converted, and nothing changes',
  () => {
    const directory = temporaryDir();
    const postgresql = { authentication: { replication: { password: 'secret' } } };
    writeFileSync(
      join(directory, 'config.yml'),
      JSON.stringify({ etcd3: {}, scope: 'main', name: 'db-1', postgresql }),
    );
    const { stdout, stderr } = runPython(CONVERT, directory);
    expect(stderr).toBe(
      `patroni-quorate: config has 48654 characters\n  → move long lists, such as pg_hba, to the section postgresql of ${directory}/config.yml\n`,
    );
    expect(stdout).toBe(
      `patronictl -c ${directory}/config.yml show-config\n/v1/standby/write config signed with secret {'pause': True}\n`,
    );
  },
);

test.skipIf(!hasPython)('a host without Patroni is not converted', () => {
  expect(
    runPython(`CONFIG = sys.argv[2] + '/config.yml'\nread_config()`, temporaryDir()).stderr,
  ).toContain(
    'is missing\n  → to create a database, or to use an existing one: patroni-quorate setup',
  );
});

/** A host with a database from Debian's packages. `folder` stands in for all its files. */
const ADOPT = `
import json
folder, keys, is_first, status = sys.argv[2], json.loads(sys.argv[3]), sys.argv[4] == 'first', sys.argv[5]
more = json.loads(sys.argv[6])
read_agent = lambda: ('db-1', '10.0.0.1')
ask_agent = lambda method, path, body=None: {'keys': keys, 'state': 'quorate', **more}
clusters = lambda: [('15', 'main', '5432', status, folder)]
sql = lambda text: json.dumps({
    'data': folder, 'rules': folder + '/pg_hba.conf', 'users': folder + '/pg_ident.conf', 'isCopy': False, 'roles': None,
    'slots': {'cdc': {'type': 'logical'}}, 'errors': more.get('errors'), 'commit': more.get('commit', 'on'),
    'parameters': {'max_connections': '500', 'wal_sender_timeout': '1min', 'ssl_cert_file': '/etc/own.pem'}})
as_postgres = lambda *command: open(command[-1]).read()
glob.glob = lambda path: ['/usr/lib/postgresql/15/bin', '/usr/lib/postgresql/17/bin']
print(new_config('main', 'b' * 26, is_first))
`;

// Our only advice used to be to delete it.
test.skipIf(!hasPython)(
  'an existing database is used with its settings, rules and slots, and never deleted',
  () => {
    const directory = temporaryDir();
    writeFileSync(
      join(directory, 'pg_hba.conf'),
      '# TYPE  DATABASE\nhost shop "the shop" 10.0.0.0/8 md5\n',
    );
    writeFileSync(
      join(directory, 'pg_ident.conf'),
      '# include FILE\nmail anna@example.org "anna @home" # by @bob\n',
    );
    const setUp = (
      keys: object,
      position: string,
      status = 'online',
    ): ReturnType<typeof runPython> =>
      runPython(ADOPT, directory, JSON.stringify(keys), position, status, '{}');
    const { stdout, stderr } = setUp({}, 'first');
    expect(stderr).toBe('');
    const lines = stdout.split('\n');
    expect(lines).toEqual(
      expect.arrayContaining([
        `  data_dir: "${directory}"`,
        `quorate: {secret: ${'b'.repeat(26)}}`,
        '  bin_dir: /usr/lib/postgresql/15/bin',
        '    slots: {"cdc": {"type": "logical"}}',
        '        max_connections: "500"',
        '        wal_sender_timeout: 5s',
        '      - "host replication replicator all scram-sha-256"',
        '      - "host shop \\"the shop\\" 10.0.0.0/8 md5"',
        '    ssl_cert_file: "/etc/own.pem"',
      ]),
    );
    expect(stdout).not.toMatch(/1min|host all all all/);
    expect(setUp({ initialize: { value: '73' } }, 'first').stderr).toContain(
      'another host has the database main',
    );
    const stop =
      'pg_ctlcluster 15 main stop; su postgres -c "echo disabled >/etc/postgresql/15/main/start.conf"';
    expect(setUp({}, 'next').stderr).toContain(
      `would copy the one of the other hosts\n  → to stop it, and keep its data: ${stop}`,
    );
    expect(setUp({}, 'first', 'down').stderr).toContain(
      'which does not run\n  → to use it: pg_ctlcluster 15 main start.',
    );
  },
);

test.skipIf(!hasPython).each([
  [
    'include shop.conf',
    {},
    "uses another file, which the other hosts would not have: 'include shop.conf'",
  ],
  ['host all anna,@admins all md5', {}, 'uses another file'],
  [
    '',
    { errors: ['line 7 of own.conf: setting could not be applied'] },
    'apply it: pg_ctlcluster 15 main restart',
  ],
  [
    '',
    { commit: 'local' },
    'has synchronous_commit = local, so a failover would lose acknowledged writes',
  ],
  ['', { state: 'joining' }, 'first type the line that `quorate up` prints on the other hosts'],
])(
  'an existing database is not stopped if it would not work under Patroni: %j %j',
  (rule, more, reason) => {
    const directory = temporaryDir();
    writeFileSync(join(directory, 'pg_hba.conf'), rule);
    const { stdout, stderr } = runPython(
      ADOPT,
      directory,
      '{}',
      'first',
      'online',
      JSON.stringify(more),
    );
    expect([stdout, stderr]).toEqual(['', expect.stringContaining(reason)]);
  },
);

// A host that joined now would create an empty database.
test.skipIf(!hasPython)(
  'no join command is printed until the existing database runs under Patroni',
  () => {
    const directory = temporaryDir();
    const failing = `adopt = lambda secret: True\nwait_for_patroni = lambda name: False\nsys.argv = ['patroni-quorate', 'setup']\nmain()`;
    const { stdout, stderr } = runPython(JOIN.replace('main()', failing), directory);
    expect(stdout).not.toContain('patroni-quorate join');
    expect(stderr).toContain('the database does not run under Patroni yet');
  },
);

/** Hands a stopped database to Patroni. `nobody` stands in for postgres, which may not exist. */
const TAKE_OVER = `
read_config = lambda: ('', {'postgresql': {'data_dir': sys.argv[2] + '/data'}})
clusters = lambda: [('15', 'main', '5432', 'down', sys.argv[2] + '/data')]
as_postgres = lambda *command: run('runuser', '--user', 'nobody', '--', *command)
DEBIAN_CLUSTERS = sys.argv[2] + '/clusters'
adopt('secret')
`;

test.skipIf(!hasPython || process.getuid?.() !== 0)(
  'a symlink that postgres planted in /etc/postgresql cannot make root move or copy other files',
  () => {
    const directory = temporaryDir();
    chmodSync(directory, 0o755);
    const nobody = Number(spawnSync('id', ['-u', 'nobody'], { encoding: 'utf8' }).stdout);
    const create = (path: string, owner: number): void => {
      mkdirSync(join(directory, path));
      chownSync(join(directory, path), owner, 0);
    };
    for (const path of ['data', 'clusters', 'clusters/15', 'clusters/15/main'])
      create(path, nobody);
    for (const path of ['root', 'root/main']) create(path, 0);
    for (const path of ['clusters/15', 'root'])
      for (const name of ['pg_ident.conf', 'postgresql.conf'])
        writeFileSync(join(directory, path, 'main', name), path);

    expect(runPython(TAKE_OVER, directory).stderr).toBe('');
    // The directory's other files stay, because the settings may refer to them (certificates, say).
    expect(readdirSync(join(directory, 'clusters/15/main')).sort()).toEqual([
      'pg_ident.conf',
      'postgresql.conf.old',
    ]);

    rmSync(join(directory, 'clusters/15'), { recursive: true });
    symlinkSync(join(directory, 'root'), join(directory, 'clusters/15'));
    expect(runPython(TAKE_OVER, directory).stderr).toContain('Permission denied');
    expect(existsSync(join(directory, 'root/main/postgresql.conf'))).toBe(true);
  },
);

test.skipIf(spawnSync('dpkg-deb', ['--version']).status !== 0 || process.getuid?.() !== 0)(
  'the postgresql package creates no empty database when both are installed together',
  () => {
    const directory = temporaryDir();
    const folders = join(directory, 'folders');
    const host = join(directory, 'host');
    cpSync(join(import.meta.dirname, '../../src/patroni'), folders, { recursive: true });
    const control = join(folders, 'DEBIAN/control');
    writeFileSync(
      control,
      `${readFileSync(control, 'utf8').replace('VERSION', '1')}Maintainer: test\nVersion: 1\nArchitecture: all\n`,
    );
    const deb = join(directory, 'patroni.deb');
    expect(spawnSync('dpkg-deb', ['--build', folders, deb], { encoding: 'utf8' }).stderr).toBe('');

    // apt unpacks every package first, and then configures postgresql before ours.
    for (const name of ['info', 'updates'])
      mkdirSync(join(host, 'var/lib/dpkg', name), { recursive: true });
    writeFileSync(join(host, 'var/lib/dpkg/status'), '');
    const unpacked = spawnSync('dpkg', ['--root', host, '--force-all', '--unpack', deb], {
      encoding: 'utf8',
    });
    expect(unpacked.status, unpacked.stderr).toBe(0);
    expect(
      existsSync(join(host, 'etc/postgresql-common/createcluster.d/patroni-quorate.conf')),
    ).toBe(true);
  },
);

/** Loads the plugin as `module`, without Patroni. `store` is an uninitialized instance. */
const PLUGIN = `
import json, sys, types
from collections import namedtuple
names = ('patroni', 'patroni.dcs', 'patroni.exceptions', 'patroni.version', 'click', 'psutil', 'yaml')
names += ('patroni.postgresql.config', 'patroni.postgresql.postmaster')
sys.modules.update({name: types.ModuleType(name) for name in names})
sys.modules['patroni.postgresql.postmaster'].PostmasterProcess = None
sys.modules['patroni.postgresql.config'].ConfigHandler = types.SimpleNamespace(format_dsn=None)
sys.modules['patroni'].dcs = sys.modules['patroni.dcs']
for name in ('AbstractDCS', 'Cluster', 'ClusterConfig', 'Failover', 'Leader', 'SyncState', 'TimelineHistory'):
    setattr(sys.modules['patroni.dcs'], name, object)
class Member(namedtuple('Member', 'version, name, session, data')):
    from_node = staticmethod(lambda version, name, session, value: Member(version, name, session, json.loads(value)))
sys.modules['patroni.dcs'].Member = Member
for place, name in (('patroni.exceptions', 'DCSError'), ('patroni.exceptions', 'PatroniFatalException'), ('click', 'ClickException')):
    setattr(sys.modules[place], name, type(name, (Exception,), {}))
sys.modules['patroni.version'].__version__ = '4.0.7'
module = {'__name__': 'patroni.dcs.quorate', '__package__': 'patroni.dcs'}
exec(open(sys.argv[1]).read(), module)
store = object.__new__(module['Quorate'])
store._data_dir, store._secret = None, 'secret'
def attempt(method, *args):
    try:
        print(method(*args))
    except Exception as error:
        print(type(error).__name__, error)
`;

function runPlugin(code: string, ...args: readonly string[]): string {
  const plugin = join(
    import.meta.dirname,
    '../../src/patroni/usr/lib/python3/dist-packages/patroni/dcs/quorate.py',
  );
  const { stdout, stderr } = spawnSync('python3', ['-c', `${PLUGIN}${code}`, plugin, ...args], {
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  return stdout;
}

const LIST = `
def load(path):
    raise module['QuorateError']('db-1 is not quorate')
for store._ctl in (True, False):
    attempt(store._load_cluster, '', load)
`;

test.skipIf(!hasPython)(
  'patronictl prints a message instead of a stack trace while the host is not quorate',
  () => {
    expect(runPlugin(LIST)).toBe(
      'ClickException db-1 is not quorate\n  → see why: quorate status\nQuorateError db-1 is not quorate\n',
    );
  },
);

const EDIT = `
def refuse(*_):
    raise error
store._request = refuse
store._ctl = module['logger'].disabled = True
for error in (module['Refused']('config has 24000 characters'), module['Changed']('config has version 5 now')):
    attempt(store.set_config_value, '{}', 4)
`;

test.skipIf(!hasPython)(
  'patronictl edit-config says why settings are refused, and only blames another change if there was one',
  () => {
    expect(runPlugin(EDIT)).toBe(
      'ClickException config has 24000 characters\n  → move long lists, such as pg_hba, to /etc/patroni/config.yml on each host\nFalse\n',
    );
  },
);

const MEMBER = `
print(json.dumps(module['_member']({'host': 'db-2', 'state': 'alive', 'value': json.loads(sys.argv[2])}).data))
`;

test.skipIf(!hasPython)(
  "member data from another host cannot inject escapes into root's terminal, at any depth",
  () => {
    const about = (text: string): object => ({
      tags: { [text]: [text] },
      pending_restart_reason: { port: { old_value: text, new_value: '2' } },
      state: 'running',
    });
    expect(JSON.parse(runPlugin(MEMBER, JSON.stringify(about('\u001b[2J'))))).toEqual(
      about("'\\x1b[2J'"),
    );
  },
);

test.skipIf(!hasPython)('patronictl does not get values of a type that it cannot print', () => {
  expect(runPlugin(MEMBER, '{"tags":null,"conn_url":5,"scheduled_restart":{},"timeline":2}')).toBe(
    '{"timeline": 2}\n',
  );
  const reason = runPlugin(
    MEMBER,
    '{"pending_restart_reason":{"port":{"old_value":null,"new_value":"2"},"x":null}}',
  );
  expect(JSON.parse(reason)).toEqual({
    pending_restart_reason: { port: { old_value: 'None', new_value: '2' } },
  });
});

const TOUCH = `
import os
os.makedirs(sys.argv[2] + '/pg_wal')
store._data_dir, store._status, store._has_lease, store._name = sys.argv[2], (7, 1, 'x'), False, 'db-1'
store._is_done = lambda method, path, body: print(body['value'])
store.touch_member({'state': 'running'})
`;

test.skipIf(!hasPython)(
  "the other hosts learn how much space is free on the database's disk",
  () => {
    const published = JSON.parse(runPlugin(TOUCH, join(temporaryDir(), 'data')).split('\n')[0]!);
    expect(published).toEqual({
      state: 'running',
      free_mb: expect.any(Number),
      timelines: {},
      status: [7, 1, 'x'],
      signature: expect.any(String),
    });
  },
);

const KEEP = `
host = lambda name, **data: types.SimpleNamespace(name=name, data=data, nofailover=False)
sync = types.SimpleNamespace(is_empty=False, matches=lambda name, _: name in ('db-1', 'db-2'))
store._name, store._ttl = 'db-1', 20
store._is_done = lambda method, path, body: print(path, body)
def keep(state, role, copy, pause=False):
    members = [host('db-1', state='running'), host('db-2', state=copy), host('db-3', state='running')]
    store._cluster = types.SimpleNamespace(config=types.SimpleNamespace(data={'pause': pause}), sync=sync, members=members)
    store._keep_leader({'state': state, 'role': role})
    print(state, role, copy)
keep('running', 'primary', 'running')
keep('starting', 'primary', 'running')
keep('running', 'replica', 'running')
keep('starting', 'primary', 'stopped')
keep('stopped', 'primary', 'running', True)
`;

// With a full log disk, PostgreSQL couldn't be promoted, yet Patroni used to keep the lock.
test.skipIf(!hasPython)(
  'a host keeps the lock while its PostgreSQL accepts writes, or if no other host could',
  () => {
    const kept = (forMs: string): string => `/leader/keep {'forMs': ${forMs}}`;
    const printed = runPlugin(KEEP).trimEnd().split('\n');
    expect(printed).toEqual([
      kept('20000'),
      'running primary running',
      'starting primary running',
      'running replica running',
      kept('20000'),
      'starting primary stopped',
      kept('None'),
      'stopped primary running',
    ]);
  },
);

const LISTED = `
members = [{'host': name, 'state': state, 'value': {'state': 'running', 'replication_state': 'streaming', 'api_url': 'x'}}
           for name, state in (('db-1', 'alive'), ('db-2', 'suspect'), ('db-3', 'failed'), ('db-4', 'left'))]
for leader in ({'host': 'db-1'}, {'host': 'db-3'}, None):
    print([(one.name, one.data['state'], 'api_url' in one.data, 'replication_state' in one.data)
           for one in module['_members']({'leader': leader, 'members': members}, 20)])
`;

// The primary used to keep its log for a host that was gone, until its disk filled up.
test.skipIf(!hasPython)(
  'a failed host is not a member while another one leads, and does not delay an election',
  () => {
    const alive = "('db-1', 'running', True, True), ('db-2', 'running', True, True)";
    const withFailed = `[${alive}, ('db-3', 'failed', False, False)]`;
    expect(runPlugin(LISTED)).toBe(`[${alive}]\n${withFailed}\n${withFailed}\n`);
  },
);

const SILENT = `
members = [{'host': name, 'state': 'alive', 'value': {}, 'ageMs': ms} for name, ms in (('db-1', 90000), ('db-2', 20000), ('db-3', 20001))]
for leader in ({'host': 'db-1'}, None):
    print(*(one.name for one in module['_members']({'leader': leader, 'members': members}, 20)))
`;

// The primary used to keep its log forever, while `patronictl list` showed the replica streaming.
test.skipIf(!hasPython)(
  'a host whose Patroni has been silent for `ttl` is not a member while another one leads',
  () => {
    expect(runPlugin(SILENT)).toBe('db-1 db-2\ndb-1 db-2 db-3\n');
  },
);

const SIGN = `
signed, verified = module['signed'], module['verified']
settings = {'ttl': 20, 'postgresql': {'parameters': {'archive_command': 'cp "ä" 1.50'}}}
text = signed('secret', 'config', settings)
print(verified('secret', 'config', text) == settings)
forged = (text.replace('cp', 'rm'), signed('', 'config', settings), signed('secret', 'members/db-1', settings), '{"ttl":20}',
          '{"signature":5}', '{"signature":"ä"}', 'null', '[]', '', '[' * 9000, None)
print([verified('secret', 'config', one) for one in forged] == [None] * len(forged))
`;

// The settings can contain commands, which PostgreSQL runs as the postgres user.
test.skipIf(!hasPython)(
  'settings and members are ignored if written by a host without the database password',
  () => {
    expect(runPlugin(SIGN)).toBe('True\nTrue\n');
  },
);

const STATUS = `
read = module['_status_in']
value = lambda *status: {'state': 'running', 'status': status}
print(read(value(7, 2, 'new'), 9), read(value(10, 1, 'forged'), 9), read(value(7, '1', None), 9), read({}, 9), read(None, 9))
store._status, store._name = read(value(7, 2, 'new'), 9), 'db-1'
for token in (7, 8):
    store._cluster = types.SimpleNamespace(leader=types.SimpleNamespace(name='db-1', version=token))
    store._write_status('next')
    print(store._status)
`;

test.skipIf(!hasPython)(
  "the leader's status supersedes earlier ones, and a forged one cannot block later ones",
  () => {
    const none = "(0, 0, '')";
    expect(runPlugin(STATUS)).toBe(
      `(7, 2, 'new') ${none} ${none} ${none} ${none}\n(7, 3, 'next')\n(8, 4, 'next')\n`,
    );
  },
);

const FORK = `
store._data_dir, store._scope, store._name, store._reinit_after = sys.argv[2], 'main', 'db-2', 0
module['logger'].disabled = True
module['subprocess'].Popen = lambda command: print(*command[3:])
settings = {'postgresql': {'remove_data_directory_on_diverged_timelines': True}}
for leader in json.loads(sys.argv[3]):
    store._compare_timelines(leader, types.SimpleNamespace(data=settings))
    print(store._is_forked)
store._compare_timelines(leader, types.SimpleNamespace(data=dict(settings, pause=True)))
store._request = lambda *_: print('leads')
for candidate in ('db-3', 'db-2'):
    store._cluster = types.SimpleNamespace(failover=types.SimpleNamespace(candidate=candidate), sync=types.SimpleNamespace(version=1))
    print(store.attempt_to_acquire_leader())
`;

test.skipIf(!hasPython)(
  'after `voters recover`, a returning host with a forked timeline is rebuilt and does not lead',
  () => {
    const data = temporaryDir();
    mkdirSync(join(data, 'pg_wal'));
    const write = (timeline: number, ...begins: readonly string[]): void =>
      writeFileSync(
        join(data, `pg_wal/0000000${timeline}.history`),
        begins.map((lsn, i) => `${i + 1}\t${lsn}\tno recovery target specified\n`).join('\n'),
      );
    write(2, '0/3000000');
    write(3, '0/3000000', '0/60000A0');
    const same = { '00000002': '0/3000000', '00000003': '0/60000A0' };
    const leaders = [
      same,
      { ...same, '00000004': '0/7000000' },
      {},
      // Patroni notices by itself that this host has a higher number.
      { '00000002': '0/2000000' },
      { ...same, '00000003': '0/545C3D0', '00000004': '0/7000000' },
    ];
    const repairs = ['reinit --force main db-2', 'True'];
    const leads = ['False', 'leads', 'True'];
    const printed = runPlugin(FORK, data, JSON.stringify(leaders)).trimEnd().split('\n');
    expect(printed).toEqual(['False', 'False', 'False', 'False', ...repairs, ...leads]);
  },
);
