// `quorate tag` against a real agent.

import { expect, test } from 'vitest';
import { EXIT } from '../../src/cli/failure.ts';
import { startedAgent } from '../support/agents/in-process.ts';
import { tagSettings, tagsSeenBy, untilTags } from '../support/agents/tags.ts';
import { run } from '../support/fakes/cli.ts';

test('it sets, lists and removes tags', async () => {
  const agent = await startedAgent(tagSettings('[tags]\nmetrics = "9100"'));
  const tag = (line: string) => run(`tag ${line} --socket ${agent.socketPath}`);
  expect(await tag('version=1.40 args=a=b')).toEqual({ code: 0, out: '', err: '' });

  await tag('worker=ready --ttl 150s');
  expect((await tag('')).out.split('\n')).toEqual([
    'args\ta=b\tstored\tpublished\t-',
    'metrics\t9100\tsettings\tpublished\t-',
    'version\t1.40\tstored\tpublished\t-',
    'worker\tready\tttl\tpublished\texpires in 2m',
    '',
  ]);
  expect(JSON.parse((await tag('--json')).out).tags).toHaveLength(4);
  expect(await tag('--remove args')).toEqual({ code: 0, out: '', err: '' });

  await tag('worker=ready --ttl 1s');
  await untilTags(agent, { metrics: '9100', version: '1.40' });
});

test('if one tag is refused, it sets none and says why', async () => {
  const agent = await startedAgent(tagSettings('[tags]\nmetrics = "9100"'));
  const cases = [
    ['a=1 metrics=1', EXIT.failure, "comes from the agent's settings"],
    ['a=1 web', EXIT.usage, 'is not NAME=VALUE'],
    ['a=1 a=2', EXIT.usage, 'given twice'],
    [`a=1 b=${'x'.repeat(513)}`, EXIT.usage, 'the limit is 512'],
    ['a=1 --ttl 5ms', EXIT.usage, 'out of range'],
    ['--ttl 5s', EXIT.usage, 'needs a tag'],
    ['--remove metrics a=1', EXIT.usage, 'takes one name'],
    ['--remove metrcs', EXIT.failure, 'metrics'],
  ] as const;

  for (const [line, code, reason] of cases) {
    expect(await run(`tag ${line} --socket ${agent.socketPath}`), line).toEqual({
      code,
      out: '',
      err: expect.stringContaining(reason),
    });
  }
  expect(await tagsSeenBy(agent)).toEqual({ metrics: '9100' });
});
