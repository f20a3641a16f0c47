// Finds the problems that concern only this host: a failing disk, settings that aren't in effect, a
// recent reset, and an upgrade that still needs a restart.

import { statSync } from 'node:fs';
import { isLongerProfile, type ProfileName } from '../../base/pure/timings.ts';
import { settingHint } from '../../base/setting-hint.ts';
import { readText } from '../../base/text-file.ts';
import { VERSION } from '../../base/version.ts';
import type { Problem } from '../context.ts';
import type { DiskTrouble } from '../state/store.ts';

/**
 * The file that quorate writes just before it *resets* this host, which means rebooting it by
 * force. A reset happens when quorate can't kill a service that has the `or-reboot` setting
 * (services/systemd/reset.ts). The file has three lines: the id of the boot that is ending, the
 * time, and the reason.
 */
const RESET_FILE = '/var/log/quorate-reset';

/**
 * The package's setup script touches this file when it has installed a new version
 * (host/usr/lib/quorate/setup).
 */
const UPGRADE_FILE = '/run/quorate-upgraded';

export interface HostFacts {
  /** The state directory and the condition of its disk. Null if this agent stores no state. */
  readonly disk: { readonly directory: string; readonly trouble: DiskTrouble | null } | null;
  /** Whether the last attempt to reload the settings was rejected. */
  readonly hasReloadFailed: boolean;
  /** The timing profile in this host's settings, and the one that the cluster really uses. */
  readonly profile: { readonly configured: ProfileName; readonly used: ProfileName };
}

/** Returns the problems with this host's disk and with its settings. */
export function hostProblems({ disk, hasReloadFailed, profile }: HostFacts): readonly Problem[] {
  const { directory, trouble } = disk ?? {};
  const problems: Problem[] = [];
  if (trouble === 'full') {
    problems.push({
      code: 'disk-full',
      message:
        `the disk holding the state directory ${directory} is full: ` +
        'reserved space covers the next change to the cluster state, ' +
        'but a later one may stop this agent',
      hint: `free some space: df -h ${directory}`,
    });
  }
  if (trouble === 'silent' || trouble === 'unwritable') {
    problems.push({
      code: 'disk-unresponsive',
      message:
        `the disk holding the state directory ${directory} ` +
        `${trouble === 'silent' ? 'is not responding' : 'is read-only or refuses writes'}, ` +
        'so this agent cannot vote: if another host fails, its services may not start elsewhere',
      hint: `check the directory (ls -la ${directory}) and its disk (journalctl -k). If it does not recover, restart this host`,
    });
  }
  // Without this report, a typo in the settings could go unnoticed until the agent fails to start
  // at the next boot. The message omits the reason, because the reason may quote a password, and
  // every host shows our problems.
  if (hasReloadFailed) {
    problems.push({
      code: 'settings-refused',
      message:
        'the agent is still using its old settings, and would fail to start with the new ones',
      hint: 'see why, on that host: quorate config check. If that finds nothing, look for "not reloaded" in the agent\'s log. Then reload again',
    });
  }
  // We only report a configured profile whose timeouts are longer than the cluster's. The opposite
  // is normal: `quorate profile` lengthens the cluster's timeouts without editing any host's
  // settings, which then still name the old profile.
  if (isLongerProfile(profile.configured, profile.used)) {
    problems.push({
      code: 'profile-differs',
      message:
        `the cluster uses profile ${profile.used}, ` +
        `so this agent ignores --profile ${profile.configured}`,
      hint:
        `to change the cluster: quorate profile ${profile.configured}. ` +
        `Otherwise, start this agent with ${settingHint('profile', profile.used)}`,
    });
  }
  return problems;
}

/**
 * Returns a problem if the agent's previous run ended with quorate resetting this host.
 * `previousBootId` is the kernel's boot id during that run, and `bootId` is the current one. If the
 * agent restarts without a reboot, the two ids are equal, so the problem disappears.
 */
export function hostResetProblems(
  previousBootId: string | null,
  bootId: string | null,
  path = RESET_FILE,
): readonly Problem[] {
  if (previousBootId === bootId) return [];
  const [resetBootId, time = '', reason = ''] = readText(path).split('\n');
  if (resetBootId !== previousBootId) return [];
  return [
    {
      code: 'host-reset',
      message: `quorate reset this host at ${time}: ${reason}`,
      hint:
        'see which disk or mount did not respond: journalctl -k -b -1. ' +
        'Restarting the agent clears this message',
    },
  ];
}

/**
 * Returns a function that reports any upgrade installed after this call. Call this at startup.
 *
 * The package's setup script leaves the old version running if a restart would be unsafe. Without
 * this report, the only trace would be a warning in the output of apt.
 */
export function watchUpgrades(path = UPGRADE_FILE): () => readonly Problem[] {
  const upgradedAtMs = (): number | undefined => statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  const initialUpgradedAtMs = upgradedAtMs();
  const problem: Problem = {
    code: 'upgrade-pending',
    message: `the package was upgraded, but the agent still runs version ${VERSION}`,
    hint: 'once every voter is up and `quorate config check` passes, finish the upgrade on that host: systemctl try-restart quorate && systemctl try-restart quorate-services',
  };
  return () => (upgradedAtMs() === initialUpgradedAtMs ? [] : [problem]);
}
