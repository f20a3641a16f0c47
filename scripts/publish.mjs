// `node scripts/publish.mjs` publishes the folder release/, which `npm run release` has written for the last commit. The workflow `release` calls
// it for each tag. `--dry-run` only prints the commands. Log in first with `docker login`, `npm login` and `gh auth login`.
// After an error, run it again: what is already published stays as it is.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from './setup.mjs';

const { values } = parseArgs({ options: { 'dry-run': { type: 'boolean', default: false } } });
const { version, author, repository } = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
);
if (!values['dry-run'] && /OWNER|EMAIL/.test(repository + author)) {
  console.error(
    'publish: package.json still has the placeholder OWNER or EMAIL\n  → see "Before the first release" in .github/CONTRIBUTING.md',
  );
  process.exit(1);
}
const tag = `v${version}`;
// IMAGE_REGISTRY is for tests.
const { IMAGE_REGISTRY: registry = 'ghcr.io' } = process.env;
const image = `${registry}/${repository.replace('github:', '').toLowerCase()}`;
const platforms = ['amd64', 'arm64'];

const commands = [
  `git describe --tags --exact-match --match ${tag}`,
  ...platforms.flatMap((platform) => [
    `git archive HEAD | docker build --platform linux/${platform} --tag ${image}:${version}-${platform} -`,
    `docker push ${image}:${version}-${platform}`,
  ]),
  // One name for all platforms.
  `docker buildx imagetools create --tag ${image}:${version} --tag ${image}:latest ${platforms.map((one) => `${image}:${version}-${one}`).join(' ')}`,
  `npm view quorate@${version} version 2>/dev/null | grep . || npm publish ./release/quorate-${version}.tgz --access public`,
  `gh release view ${tag} || gh release create ${tag} --title 'quorate ${version}' --notes-file release/notes.md ${assets()}`,
  // GitHub Pages is the repository for apt and dnf. The branch has only one commit, because old packages would make each clone larger.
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
    console.error(`publish: this command ended with ${status}`);
    process.exit(1);
  }
}

/** The files in SHA256SUMS, and their signature. */
function assets() {
  return 'release/SHA256SUMS* $(sed "s/.*  /release\\//" release/SHA256SUMS)';
}
