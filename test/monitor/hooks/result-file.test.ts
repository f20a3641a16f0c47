import { existsSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ResultFile } from '../../../src/monitor/hooks/result-file.ts';
import { scratchDirectory } from '../../support/temporary.ts';
import { until } from '../../support/until.ts';

test('the next agent finds the results, and how long ago the previous one was running', async () => {
  const dir = scratchDirectory();
  const path = join(dir, 'hooks.json');
  const results = [
    { hook: 'abcdef', failure: null },
    { hook: '012345', failure: 'it exited with code 127' },
  ];
  const file = new ResultFile(dir);

  file.save(results);
  await until(() => existsSync(path), 'it is saved');
  const anHourAgo = new Date(Date.now() - 3_600_000);
  utimesSync(path, anHourAgo, anHourAgo);
  expect(new ResultFile(dir).atStartup).toEqual({ results, ageMs: expect.closeTo(3_600_000, -5) });

  file.touch();
  await until(() => new ResultFile(dir).atStartup.ageMs < 60_000, 'it is touched');
});

test.each(['', 'null', '[{"hook":1}]'])('the damaged file "%s" has no results', (text) => {
  const dir = scratchDirectory();
  writeFileSync(join(dir, 'hooks.json'), text);
  expect(new ResultFile(dir).atStartup.results).toEqual([]);
});
