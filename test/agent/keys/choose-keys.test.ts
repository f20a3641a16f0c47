// Which keys an agent accepts, depending on whether other hosts can reach it.

import { expect, test } from 'vitest';
import { chooseKeys } from '../../../src/agent/keys/choose-keys.ts';
import { writeKeyring } from '../../../src/agent/state/keyring-file.ts';
import { Key, Keyring } from '../../../src/network/encryption/index.ts';
import { temporaryDir } from '../../support/temporary.ts';

test('the well-known key is only used on loopback', async () => {
  const own = Key.generate();
  const mixed = temporaryDir();
  const loopbackOnly = temporaryDir();
  const loopback = Keyring.of(Key.LOOPBACK, null);

  await writeKeyring(mixed, loopback.add(Keyring.of(own, 1000).first)!);
  await writeKeyring(loopbackOnly, loopback);
  const idsIn = async (stateDir: string, isExposed: boolean): Promise<number[]> => {
    const options = {
      stateDir,
      isDev: false,
      seeds: [],
      maxVoters: 7,
      keyFile: null,
      configFile: null,
      isExposed,
      isInCluster: true,
    };
    return (await chooseKeys(options)).keyring.all.map(({ id }) => id);
  };

  expect(await idsIn(mixed, false)).toEqual([Key.LOOPBACK.id, own.id]);
  expect(await idsIn(mixed, true)).toEqual([own.id]);
  await expect(idsIn(loopbackOnly, true)).rejects.toThrow('there is no key in it');
});
