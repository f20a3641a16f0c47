// `node scripts/packaging/publish.mjs` publishes release/, which `npm run release` must have built
// from the latest commit. The `release` workflow runs it for every tag. To run it by hand, log in
// first with `docker login`, `npm login` and `gh auth login`. `--dry-run` only prints the commands.
//
// If it fails halfway, it is safe to run again.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { parseArgs } from 'node:util';
import { root } from '../setup.mjs';
import { findRepository } from './origin.mjs';

const { values } = parseArgs({ options: { 'dry-run': { type: 'boolean', default: false } } });
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const repository = findRepository() ?? (await askForRepository());
const tag = `v${version}`;
// IMAGE_REGISTRY is for tests.
const { IMAGE_REGISTRY: registry = 'ghcr.io' } = process.env;
const image = `${registry}/${repository.toLowerCase()}`;
const platforms = ['amd64', 'arm64'];
// The Dockerfile has the labels that never change. GitHub links an image to its `source`.
const labels = [
  `source=https://github.com/${repository}`,
  `version=${version}`,
  'revision="$(git rev-parse HEAD)"',
].map((label) => `--label org.opencontainers.image.${label}`);

const commands = [
  `git describe --tags --exact-match --match ${tag}`,
  ...platforms.flatMap((platform) => [
    `git archive HEAD | docker build --platform linux/${platform} ${labels.join(' ')} --tag ${image}:${version}-${platform} -`,
    `docker push ${image}:${version}-${platform}`,
  ]),
  // Combine them into one multi-platform image.
  `docker buildx imagetools create --tag ${image}:${version} --tag ${image}:latest ${platforms.map((platform) => `${image}:${version}-${platform}`).join(' ')}`,
  `npm view quorate@${version} version 2>/dev/null | grep . || npm publish ./release/quorate-${version}.tgz --access public`,
  `gh release view ${tag} || gh release create ${tag} --title 'quorate ${version}' --notes-file release/notes.md ${assets()}`,
  // GitHub Pages serves the apt and dnf repositories. We keep the branch at a single commit,
  // because old packages would bloat every clone.
  'touch release/.nojekyll',
  'GIT_INDEX_FILE="$PWD/.cache/pages" git --work-tree=release add --all --force .',
  `git -c user.name=quorate -c user.email= commit-tree -m 'quorate ${version}' "$(GIT_INDEX_FILE="$PWD/.cache/pages" git write-tree)" >.cache/pages-commit`,
  'git push --force origin "$(cat .cache/pages-commit):refs/heads/gh-pages"',
];

for (const command of commands) {
  console.log(`$ ${command}`);
  if (values['dry-run']) continue;
  const { status } = spawnSync('bash', ['-o', 'pipefail', '-c', command], {
    cwd: root,
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  if (status !== 0) {
    console.error(`publish: that command exited with ${status}`);
    process.exit(1);
  }
}

/** @returns {Promise<string>} */
async function askForRepository() {
  if (!process.stdin.isTTY) {
    console.error(
      'publish: the remote `origin` is not on GitHub\n  → name the repository: GITHUB_REPOSITORY=owner/name node scripts/packaging/publish.mjs',
    );
    process.exit(1);
  }
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question('The GitHub repository, as owner/name: ');
  terminal.close();
  return /^[\w.-]+\/[\w.-]+$/.test(answer) ? answer : askForRepository();
}

/** The files listed in SHA256SUMS, the list itself, and its signature. */
function assets() {
  return 'release/SHA256SUMS* $(sed "s/.*  /release\\//" release/SHA256SUMS)';
}
