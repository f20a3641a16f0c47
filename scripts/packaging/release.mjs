// `npm run release` builds and signs a release in release/. That folder is an apt and dnf
// repository, which any web server can serve. It is built from a fresh clone of the latest commit,
// so nothing in this working tree, such as dist/ or cached downloads, can leak into it.
//
//   --url URL       where the folder will be served (default: GitHub Pages when run in a GitHub
//                   workflow, otherwise port 8000 on this host)
//   --sign KEY      the gpg key to sign with (default: `quorate`, created on first use)
//   --output DIR    where to write the release (default: release/)
//   --dry-run       only list the files and their sizes. Without --sign, use a throwaway key
//
// The same commit gives the same packages, because every timestamp is the commit's, or
// SOURCE_DATE_EPOCH if that is set.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { fail, root, run } from '../setup.mjs';
import { findAuthor, findRepository } from './origin.mjs';

const PORT = 8000;

const { values } = parseArgs({
  options: {
    url: { type: 'string' },
    sign: { type: 'string' },
    output: { type: 'string', default: 'release' },
    'dry-run': { type: 'boolean', default: false },
  },
});
const missing = ['createrepo_c', 'dpkg-deb', 'gpg', 'rpmbuild'].filter(
  (name) => spawnSync(name, ['--version']).error,
);
if (missing.length > 0) {
  fail(
    `install these programs first: ${missing.join(', ')}. On Debian: apt install createrepo-c dpkg gnupg rpm`,
  );
}
// The web server probably runs as another user, and must be able to read the files.
process.umask(0o022);
const changes = run('git', '-C', root, 'status', '--porcelain');
if (changes !== '') fail(`commit these changes first, or remove them:\n${changes.trimEnd()}`);
mkdirSync(join(root, '.cache'), { recursive: true });
const scratch = mkdtempSync(join(root, '.cache/release-'));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));
const output = resolve(values.output);
const existing = existsSync(output) ? readdirSync(output) : [];
if (existing.length > 0 && !existing.includes('SHA256SUMS')) {
  fail(`${output} contains files that aren't part of a release: remove them first`);
}
// Build in the scratch folder, and copy the release to `output` only once it is complete.
const folder = join(scratch, 'release');
/** @param {string} name */
const inFolder = (name) => join(folder, name);
const url = (values.url ?? defaultUrl()).replace(/\/$/, '');
if (values['dry-run'] && values.sign === undefined) useThrowawayKeyring();
const key = values.sign ?? defaultKey();

const source = join(scratch, 'quorate');
run('git', 'clone', '--quiet', root, source);
const { version } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8'));
const notes = notesOf(version);
// npm's trusted publishing only accepts a package that names its repository.
run('npm', '--prefix', source, 'pkg', 'set', `author=${findAuthor()}`);
const repository = findRepository();
if (repository !== null) {
  // The fresh clone's own origin is this working tree.
  run('git', '-C', source, 'remote', 'set-url', 'origin', `https://github.com/${repository}`);
  run('npm', '--prefix', source, 'pkg', 'set', `repository=github:${repository}`);
}
process.env.SOURCE_DATE_EPOCH ??= run('git', '-C', source, 'log', '-1', '--format=%ct').trim();
const epochS = Number(process.env.SOURCE_DATE_EPOCH);

console.error('quorate: building the packages, which takes a few minutes …');
run(process.execPath, join(source, 'scripts/packaging/package.mjs'), '--output', folder);
writeFileSync(inFolder('notes.md'), notes);

const rpms = readdirSync(folder).filter((name) => name.endsWith('.rpm'));
// Debian's rpmsign doesn't look for gpg in PATH, and warns if there is no terminal.
process.env.GPG_TTY ??= '';
const gpgPath = run('sh', '-c', 'command -v gpg').trim();
run(
  'rpmsign',
  '--define',
  `_gpg_name ${key}`,
  '--define',
  `__gpg ${gpgPath}`,
  '--addsign',
  ...rpms.map(inFolder),
);

const sums = readdirSync(folder).map(
  (name) => `${sha256(readFileSync(inFolder(name)))}  ${name}\n`,
);
writeFileSync(inFolder('SHA256SUMS'), sums.sort().join(''));
gpg('--output', inFolder('SHA256SUMS.asc'), '--armor', '--detach-sign', inFolder('SHA256SUMS'));

writeAptRepository();
writeDnfRepository();
writeInstaller();
for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()) {
  const file = statSync(inFolder(name));
  if (file.isFile()) console.log(`${String(Math.ceil(file.size / 1000)).padStart(6)} kB  ${name}`);
}
if (!values['dry-run']) publish();

/**
 * This version's section in src/manual/changes.md.
 * @param {string} wanted
 */
function notesOf(wanted) {
  const sections = readFileSync(join(source, 'src/manual/changes.md'), 'utf8').split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${wanted}\n`));
  if (section === undefined) {
    fail(`src/manual/changes.md has no section for ${wanted}, the version in package.json`);
  }
  return `${section.slice(wanted.length).trim()}\n`;
}

/** Where the workflow will publish the folder, or else `python3 -m http.server` on this host. */
function defaultUrl() {
  const [owner, name] = process.env.GITHUB_REPOSITORY?.split('/') ?? [];
  if (owner && name) return `https://${owner.toLowerCase()}.github.io/${name}`;
  return `http://${ownAddresses()[0] ?? '127.0.0.1'}:${PORT}`;
}

function ownAddresses() {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return addresses
    .filter(({ internal, family }) => !internal && family === 'IPv4')
    .map(({ address }) => address);
}

/** Makes gpg use an empty keyring, which we remove at the end, along with gpg's own agent. */
function useThrowawayKeyring() {
  // The scratch folder won't do, because its path may be too long for that agent's socket.
  const keyring = mkdtempSync(join(tmpdir(), 'quorate-keyring-'));
  process.env.GNUPGHOME = keyring;
  // Ctrl-C would end this process without running its `exit` handlers. We ignore it here, and exit
  // because it makes the current child fail.
  process.on('SIGINT', () => {});
  process.on('exit', () => {
    spawnSync('gpgconf', ['--kill', 'all']);
    spawnSync('gpgconf', ['--remove-socketdir']);
    rmSync(keyring, { recursive: true, force: true });
  });
}

function defaultKey() {
  const name = 'quorate';
  const { status } = spawnSync('gpg', ['--batch', '--list-secret-keys', `=${name}`], {
    stdio: 'ignore',
  });
  // We use RSA because the RPM in Rocky Linux 8 supports nothing newer.
  if (status !== 0) {
    run(
      'gpg',
      '--batch',
      '--passphrase=',
      '--quick-generate-key',
      name,
      'rsa4096',
      'sign',
      'never',
    );
  }
  return `=${name}`;
}

/** Writes a flat repository, with all files in one folder. */
function writeAptRepository() {
  const debs = readdirSync(folder).filter((name) => name.endsWith('.deb'));
  const entries = debs.map((name) => {
    const file = readFileSync(inFolder(name));
    const control = run('dpkg-deb', '--field', inFolder(name)).trim();
    return `${control}\nFilename: ${name}\nSize: ${file.length}\nSHA256: ${sha256(file)}\n`;
  });
  const index = entries.join('\n');
  writeFileSync(inFolder('Packages'), index);
  const release = [
    'Origin: quorate',
    'Suite: stable',
    `Date: ${new Date(epochS * 1000).toUTCString().replace('GMT', 'UTC')}`,
    'Architectures: amd64 arm64',
    `SHA256:\n ${sha256(index)} ${Buffer.byteLength(index)} Packages`,
  ];
  const unsigned = join(scratch, 'Release');
  writeFileSync(unsigned, `${release.join('\n')}\n`);
  gpg('--output', inFolder('InRelease'), '--clearsign', unsigned);
}

function writeDnfRepository() {
  run(
    'createrepo_c',
    '--quiet',
    '--no-database',
    '--simple-md-filenames',
    `--revision=${epochS}`,
    '--set-timestamp-to-revision',
    folder,
  );
  gpg(
    '--output',
    inFolder('repodata/repomd.xml.asc'),
    '--armor',
    '--detach-sign',
    inFolder('repodata/repomd.xml'),
  );
}

function writeInstaller() {
  const publicKey = gpg('--armor', '--export', key).trim();
  /** @type {Record<string, string>} */
  const parts = { URL: url, KEY: publicKey, NPM_PACKAGE: `quorate-${version}.tgz` };
  const text = readFileSync(join(source, 'scripts/packaging/install.sh'), 'utf8');
  writeFileSync(inFolder('quorate.asc'), `${publicKey}\n`);
  writeFileSync(
    inFolder('install.sh'),
    text.replace(
      /@(\w+)@/g,
      (_, name) => parts[name] ?? fail(`install.sh has an unknown placeholder, @${name}@`),
    ),
  );
}

function publish() {
  rmSync(output, { recursive: true, force: true });
  cpSync(folder, output, { recursive: true });
  const instruction = url.endsWith(`:${PORT}`)
    ? `python3 -m http.server --directory '${output}' ${PORT}`
    : `copy ${output}/ to ${url}/`;
  console.log(
    `\nTo publish these files:\n  ${instruction}\nThen type on each host:\n  curl -fsSL ${url}/install.sh | sudo sh`,
  );
  const others = ownAddresses().slice(1);
  if (values.url === undefined && url.endsWith(`:${PORT}`) && others.length > 0) {
    console.log(`The script contains this address. If your hosts reach this computer at another one (${others.join(', ')}), type:
  npm run release -- --url http://${others[0]}:${PORT}`);
  }
}

/** @param {...string} args */
function gpg(...args) {
  return run('gpg', '--batch', '--yes', '--local-user', key, ...args);
}

/** @param {string | Buffer} bytes */
function sha256(bytes) {
  return createHash('sha256').update(bytes).digest('hex');
}
