/** Every duration is typed with its unit, under a name without one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { wholeProgram } from '../../src/cli/run.ts';
import { spellingOf, visibleOptions, visibleTree } from '../../src/cli/visible-commands.ts';
import { refusal } from '../sdk/fake-node.ts';
import { runAgainst, runLine } from './run-against.ts';

const UNIT = /\b(ms|millis|(?:milli)?seconds|secs|minutes|mins|hours|days|weeks)\b/;
/** These options take days of the calendar, such as `mon-fri`. */
const CALENDAR_DAYS = ['pollux drill schedule set --days <days>', 'pollux drill schedule set --quiet <days>'];

test('no visible option has a unit of time in its name, or takes a count of one', async () => {
  const withUnit = visibleTree(await wholeProgram()).flatMap((command) =>
    visibleOptions(command)
      .filter(({ flags }) => UNIT.test(flags))
      .map(({ flags }) => `${spellingOf(command)} ${flags}`),
  );
  assert.deepEqual(withUnit, CALENDAR_DAYS);
});

test('the default of a duration is shown as it is typed', async () => {
  for (const command of visibleTree(await wholeProgram()))
    for (const { flags, defaultValue, defaultValueDescription = '' } of visibleOptions(command))
      if (flags.includes('<duration') && defaultValue !== undefined)
        assert.match(defaultValueDescription, /^\d+[a-z]+$/, `${spellingOf(command)} ${flags}`);
});

for (const [command, option, field] of [
  ['group set a', '--detection 1500ms', { detectionMs: 1_500 }],
  ['group set a', '--busy-timeout 1m30s', { patienceMs: 90_000 }],
  ['group set a', '--cooldown 0s', { cooldownMs: 0 }],
  ['group set a', '--time-fence 2m', { timeFenceSeconds: 120 }],
  ['group set a', '--time-fence 120', { timeFenceSeconds: 120 }],
  ['broker-set set a', '--detection 2s', { detectionMs: 2_000 }],
  ['idc return idc-a', '--healthy 1h', { healthyMs: 3_600_000 }],
  ['idc return-rule --all --prefer a', '--after 7d', { returnAfterMs: 604_800_000 }],
] as const)
  test(`${command} ${option} sends its duration`, async () => {
    const line = `${command} ${option}`.split(' ');
    const { requests } = await runAgainst(() => refusal('unauthorized', 401), line);
    const body: object = JSON.parse(requests[0]?.body ?? assert.fail(option));
    assert.deepEqual(body, { ...body, ...field });
  });

for (const [line, advice] of [
  ['group|set|a|--cooldown|60', /needs a unit, such as 60ms, 60s or 60m/],
  ['group|set|a|--cooldown|10 s', /Write it as 10s/],
  ['group|set|a|--cooldown|1.5m', /Write it as 90s/],
  ['group|set|a|--cooldown|1M', /whole number and its unit/],
  ['group|set|a|--cooldown|-1s', /whole number and its unit/],
  ['group|set|a|--cooldown|', /whole number and its unit/],
  ['group|set|a|--cooldown|2d', /between 0ms and 1d/],
  ['group|set|a|--detection|50ms', /between 100ms and 1m/],
  ['group|set|a|--time-fence|1500ms', /whole seconds/],
  ['group|set|a|--time-fence|1h', /between 1s and 10m/],
  ['group|switchover|a|--max-wait|0s', /between 1ms and 24d/],
  ['status|--timeout|25d', /between 1ms and 24d/],
  ['secure|certificate|--config|a|--valid-for|30m', /between 1d and 3650d/],
  ['group|set|a|--detection|800', /needs a unit/],
  ['group|set|a|--busy-timeout|4000', /needs a unit/],
  ['group|switchover|a|--max-wait|5', /needs a unit/],
  ['idc|return|a|--healthy|60', /needs a unit/],
  ['idc|return-rule|--all|--prefer|a|--after|600', /needs a unit/],
  ['secure|certificate|--config|a|--valid-for|30', /needs a unit/],
  ['idc|return-rule|--all|--remove|--after|10m', /cannot be used with option '--remove'/],
] as const)
  test(`${line.replaceAll('|', ' ')} is refused with advice`, async () => {
    const said = await runLine(line.split('|'), { fetch: () => assert.fail('asked') });
    assert.equal(said.exit, 2);
    assert.match(said.stderr, advice);
  });
