// `npm run package` builds all packages into packages/. `npm run package -- TEXT…` builds only
// those whose file names contain one of the arguments.
//
// quorate_*.deb and quorate-*.rpm contain the program and the files under src/**/host, and run
// on the distribution's Node.js. Where that is older than 20.19, apt and dnf also install
// quorate-node. It is versioned like Node.js itself, so upgrading quorate doesn't download it
// again.
//
// Builds are reproducible: the same source and SOURCE_DATE_EPOCH give the same bytes.

import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { executable, fail, hostFolders, root, run, setUp } from '../setup.mjs';
import { NODE_PACKAGES, NODE_VERSION, nodeFor } from './node.mjs';
import { findAuthor, findRepository } from './origin.mjs';

/** @import { Architecture } from './node.mjs' */

/**
 * @typedef {object} Package
 * @property {string} name
 * @property {string} version
 * @property {Architecture | 'all'} architecture
 * @property {string[]} env Variables for the program that packs it, as `NAME=value`.
 * @property {(folder: string) => void} collect Writes its files into this folder.
 */

/** @typedef {[fileName: string, build: (path: string) => void]} Artifact */

/** RPM's names for the Debian architectures. */
const RPM_NAMES = { all: 'noarch', amd64: 'x86_64', arm64: 'aarch64' };

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { output: { type: 'string', default: 'packages' } },
});

setUp();
// Debian 11 can't unpack Ubuntu's default compression.
process.env.DPKG_DEB_COMPRESSOR_TYPE ??= 'xz';
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const repository = findRepository();
const homepage = repository === null ? null : `https://github.com/${repository}`;
mkdirSync(values.output, { recursive: true });
// Work outside the clone, because rpmbuild fails on paths that contain a space.
const scratch = mkdtempSync('/var/tmp/quorate-package-');
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));

/** @type {Package} */
const quorate = { name: 'quorate', version, architecture: 'all', env: [], collect: collectQuorate };
const architectures = /** @type {Architecture[]} */ (Object.keys(NODE_PACKAGES));
// quorate-node must stay byte-identical across our releases until its own version changes, so its
// timestamp can't come from the commit. We use the fixed one that npm gives its tarballs.
/** @type {Package[]} */
const nodes = architectures.map((architecture) => ({
  name: 'quorate-node',
  version: NODE_VERSION,
  architecture,
  env: ['SOURCE_DATE_EPOCH=499162500'],
  collect: (folder) => collectNode(folder, architecture),
}));
/** @type {Artifact[]} */
const artifacts = [
  [
    `quorate-${version}.tgz`,
    () =>
      run('npm', 'pack', root, '--ignore-scripts', '--silent', '--pack-destination', values.output),
  ],
  [`quorate-${version}.sbom.json`, (path) => writeFileSync(path, billOfMaterials())],
  ...[quorate, ...nodes].map(debOf),
  ...[quorate, ...nodes].map(rpmOf),
];
const chosen = artifacts.filter(
  ([name]) => positionals.length === 0 || positionals.some((text) => name.includes(text)),
);
if (chosen.length === 0) {
  fail(`no file name matches. These can be built:\n${artifacts.map(([name]) => name).join('\n')}`);
}
for (const [name, build] of chosen) {
  build(join(values.output, name));
  console.log(join(values.output, name));
}

/**
 * @param {Package} pkg
 * @returns {Artifact}
 */
function debOf(pkg) {
  return [`${pkg.name}_${pkg.version}_${pkg.architecture}.deb`, (path) => buildDeb(pkg, path)];
}

/**
 * @param {Package} pkg
 * @returns {Artifact}
 */
function rpmOf(pkg) {
  const fileName = `${pkg.name}-${pkg.version}-1.${RPM_NAMES[pkg.architecture]}.rpm`;
  return [fileName, (path) => buildRpm(pkg, path)];
}

/**
 * @param {Package} pkg
 * @param {string} path
 */
function buildDeb(pkg, path) {
  const folder = stageFiles(pkg);
  const [size] = run('du', '--summarize', '--apparent-size', '--block-size=1K', folder).split('\t');
  const controlPath = join(folder, 'DEBIAN/control');
  const control = readFileSync(controlPath, 'utf8').replace('VERSION', version);
  const fields = {
    Maintainer: findAuthor(),
    ...(homepage === null ? {} : { Homepage: homepage }),
    Version: pkg.version,
    Architecture: pkg.architecture,
    'Installed-Size': size,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(controlPath, control + lines.join(''));
  run('env', ...pkg.env, 'dpkg-deb', '--build', '--root-owner-group', folder, path);
}

/**
 * @param {Package} pkg
 * @param {string} path
 */
function buildRpm(pkg, path) {
  const tree = stageFiles(pkg);
  for (const name of readdirSync(join(root, 'scripts/packaging/deb'))) {
    rmSync(join(tree, name), { recursive: true, force: true });
  }
  const macros = {
    ...(homepage === null ? {} : { homepage }),
    version: pkg.version,
    tree,
    _topdir: join(scratch, 'rpm'),
    _tmppath: scratch,
    // Debian's rpm would otherwise create a database in the user's home directory.
    _dbpath: join(scratch, 'rpmdb'),
    _rpmdir: scratch,
    _rpmfilename: 'built.rpm',
    // Get the same bytes on every machine. That includes using two xz threads even on one core.
    _buildhost: 'localhost',
    _binary_payload: 'w6T2.xzdio',
    use_source_date_epoch_as_buildtime: 1,
    clamp_mtime_to_source_date_epoch: 1,
    // Leave the files as they are, and don't search them for debug symbols.
    __os_install_post: '%{nil}',
    debug_package: '%{nil}',
    _build_id_links: 'none',
  };
  const defines = Object.entries(macros).flatMap(([name, value]) => [
    '--define',
    `${name} ${value}`,
  ]);
  const spec = join(root, `scripts/packaging/rpm/${pkg.name}.spec`);
  run(
    'env',
    ...pkg.env,
    'rpmbuild',
    '-bb',
    '--quiet',
    `--target=${RPM_NAMES[pkg.architecture]}`,
    ...defines,
    spec,
  );
  cpSync(join(scratch, 'built.rpm'), path);
}

/**
 * Returns a new folder with the package's files laid out as on a host, plus DEBIAN for dpkg.
 * @param {Package} pkg
 */
function stageFiles({ name, collect }) {
  const folder = mkdtempSync(join(scratch, `${name}-`));
  collect(folder);
  // Don't inherit the clone's umask: the agent rejects a settings file that others can write.
  run('chmod', '--recursive', 'u=rwX,go=rX', folder);
  return folder;
}

/** @param {string} folder */
function collectQuorate(folder) {
  for (const files of [join(root, 'scripts/packaging/deb'), ...hostFolders()]) {
    cpSync(files, folder, { recursive: true, verbatimSymlinks: true });
  }
  write(folder, 'usr/bin/quorate', readFileSync(join(root, 'scripts/packaging/launcher.sh')));
  chmodSync(join(folder, 'usr/bin/quorate'), 0o755);
  for (const name of ['bin.cjs', 'quick.cjs', 'quorate.cjs']) {
    write(folder, `usr/lib/quorate/${name}`, readFileSync(join(root, 'dist', name)));
  }
  write(
    folder,
    'usr/share/bash-completion/completions/quorate',
    run(executable, 'completion', 'bash'),
  );
  write(folder, 'usr/share/zsh/vendor-completions/_quorate', run(executable, 'completion', 'zsh'));
  write(
    folder,
    'usr/share/fish/vendor_completions.d/quorate.fish',
    run(executable, 'completion', 'fish'),
  );
  const manPage = readFileSync(join(root, 'dist/quorate.1'));
  write(folder, 'usr/share/man/man1/quorate.1.gz', gzipSync(manPage, { level: 9 }));
  write(folder, 'usr/share/doc/quorate/changelog.gz', gzipSync(changelog(), { level: 9 }));
  const licences = [join(root, 'LICENSE'), join(root, 'dist/licences.txt')];
  write(
    folder,
    'usr/share/doc/quorate/copyright',
    licences.map((path) => readFileSync(path, 'utf8')).join('\n\n'),
  );
}

/** Debian requires one in this format. The release notes themselves are in the manual. */
function changelog() {
  const epochS = Number(process.env.SOURCE_DATE_EPOCH ?? Date.now() / 1000);
  const date = new Date(1000 * epochS).toUTCString().replace('GMT', '+0000');
  return `quorate (${version}) stable; urgency=medium

  * For the release notes, run: quorate help changes

 -- ${findAuthor()}  ${date}
`;
}

/**
 * @param {string} folder
 * @param {Architecture} architecture
 */
function collectNode(folder, architecture) {
  cpSync(join(root, 'scripts/packaging/quorate-node'), folder, { recursive: true });
  const node = nodeFor(architecture);
  write(folder, 'usr/lib/quorate/node', readFileSync(join(node, 'node')));
  chmodSync(join(folder, 'usr/lib/quorate/node'), 0o755);
  write(folder, 'usr/share/doc/quorate-node/copyright', readFileSync(join(node, 'LICENSE')));
}

/**
 * @param {string} folder
 * @param {string} path
 * @param {string | Buffer} content
 */
function write(folder, path, content) {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), content);
}

/** The bundled packages (dist/sbom.json), plus Node.js. */
function billOfMaterials() {
  const { components, ...bom } = JSON.parse(readFileSync(join(root, 'dist/sbom.json'), 'utf8'));
  const platforms = Object.values(NODE_PACKAGES).map(({ name, integrity }) => {
    const content = Buffer.from(integrity.slice('sha512-'.length), 'base64').toString('hex');
    const purl = `pkg:npm/${name}@${NODE_VERSION}`;
    return {
      type: 'platform',
      name: 'node',
      version: NODE_VERSION,
      purl,
      hashes: [{ alg: 'SHA-512', content }],
    };
  });
  return `${JSON.stringify({ ...bom, components: [...components, ...platforms] }, null, 2)}\n`;
}
