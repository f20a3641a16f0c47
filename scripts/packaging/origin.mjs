// Who publishes this clone, and where. Both come from git, so that a fork has nothing to edit.

import { spawnSync } from 'node:child_process';
import { hostname, userInfo } from 'node:os';
import { root } from '../setup.mjs';

/** The author of the latest commit, which keeps a build reproducible. Without git, this user. */
export function findAuthor() {
  const author = git('log', '-1', '--format=%an <%ae>');
  if (author !== '') return author;
  const { username } = userInfo();
  return `${username} <${username}@${hostname()}>`;
}

/** The GitHub repository as `owner/name`, or null if this clone doesn't come from one. */
export function findRepository() {
  const remote = /github\.com[:/](.+?\/.+?)(?:\.git)?\/?$/.exec(git('remote', 'get-url', 'origin'));
  return process.env.GITHUB_REPOSITORY ?? remote?.[1] ?? null;
}

/** @param {...string} args */
function git(...args) {
  return spawnSync('git', ['-C', root, ...args], { encoding: 'utf8' }).stdout?.trim() ?? '';
}
