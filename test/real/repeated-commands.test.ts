/**
 * A tired operator repeats a command. So every command that changes something is run twice here, and the second run has
 * to change nothing, whether it succeeds or is refused. A new command or endpoint fails the first test until it has a row
 * in `repeated/`, or is listed below.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXIT } from '../../src/cli/outcome.ts';
import { wholeProgram } from '../../src/cli/run.ts';
import { spellingOf, visibleSubcommands, visibleTree } from '../../src/cli/visible-commands.ts';
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { long } from '../support/long.ts';
import { REDIS_ROWS } from './repeated/redis-rows.ts';
import type { Row } from './repeated/row.ts';
import { Scene } from './repeated/scene.ts';
import { TIER_ROWS } from './repeated/tier-rows.ts';
import { TOPIC_ROWS } from './repeated/topic-rows.ts';

const ROWS = [...REDIS_ROWS, ...TOPIC_ROWS, ...TIER_ROWS];

type Exception = { readonly command?: string; readonly calls?: EndpointName; readonly job: string };

/**
 * The commands and endpoints whose job is to do something new each time. That is also true of `group switchover` and
 * of a lossless `group failover` without `--to`, which ask for another master than the present one, and of `drill rotation`
 * once the former rotation has ended.
 */
const NEW_EACH_TIME: readonly Exception[] = [
  { command: 'topic send', calls: 'messageSend', job: 'sends a message' },
  { command: 'message resend', calls: 'messageResend', job: 'sends a further copy of a message' },
  {
    command: 'archive replay',
    calls: 'messageReplay',
    job: 'sends archived messages again, and asks first at a terminal',
  },
  {
    command: 'archive erase',
    job: 'asks no node, and `archive/erase.test.ts` shows that a second run erases nothing',
  },
  { command: 'application webhook-test', calls: 'webhookTest', job: 'sends a test message' },
  { command: 'secure certificate', job: 'renews a certificate, and the former one stays valid' },
  { command: 'tier backup', job: 'writes a newer backup' },
  { command: 'archive run', job: 'runs until it is stopped' },
  { command: 'dev', job: 'runs until it is stopped' },
  { command: 'serve', job: 'runs until it is stopped' },
  { command: 'gateway', job: 'runs until it is stopped' },
  { calls: 'heartbeat', job: "takes a broker's periodic report" },
  { calls: 'clientSession', job: "takes a client's periodic report" },
];

/** Commands that change nothing: those that end with one of these verbs, and the ones listed here. */
const READING_VERBS = / (list|show|export|report)$/;
const READING_COMMANDS = [
  'status',
  'alerts explain',
  'doctor',
  'history changes',
  'flows',
  'inspect now',
  'what-if',
  'server config',
  'broker-set config',
  'broker-set history',
  'broker-set election',
  'topic tail',
  'topic route',
  'topic plan-allocation',
  'topic clients',
  'message find',
  'application unowned',
  'application webhook-secret',
  'application schema',
  'service resolve',
  'completion',
];

test('every command and endpoint that changes something has a row, or a reason to have none', async () => {
  const commands = visibleTree(await wholeProgram())
    .filter((command) => visibleSubcommands(command).length === 0)
    .map((command) => spellingOf(command).replace('pollux ', ''));
  const listed = [...READING_COMMANDS, ...NEW_EACH_TIME.flatMap(({ command }) => command ?? [])];
  const hasRow = (command: string): boolean => ROWS.some(({ line }) => `${line} `.startsWith(`${command} `));
  const called: readonly string[] = [...ROWS, ...NEW_EACH_TIME].flatMap(({ calls }) => calls ?? []);
  assert.deepEqual(
    {
      commandsWithoutRow: commands.filter(
        (one) => !READING_VERBS.test(one) && !listed.includes(one) && !hasRow(one),
      ),
      endpointsWithoutRow: Object.entries(ENDPOINTS).flatMap(([name, { changes }]) =>
        changes && !called.includes(name) ? name : [],
      ),
      listedButUnknown: listed.filter((one) => !commands.includes(one)),
    },
    { commandsWithoutRow: [], endpointsWithoutRow: [], listedButUnknown: [] },
  );
});

/** The lines that only one of two pictures has. */
const differenceOf = (before: readonly string[], after: readonly string[]): string[] => [
  ...before.flatMap((line) => (after.includes(line) ? [] : `- ${line}`)),
  ...after.flatMap((line) => (before.includes(line) ? [] : `+ ${line}`)),
];

async function runTwice(scene: Scene, row: Row): Promise<void> {
  const { line, changes, token, renews = [] } = row;
  await row.given?.(scene);
  scene.called.clear();
  const atFirst = await scene.picture(renews);
  await scene.must(line, token);
  await row.until?.(scene);
  const once = await scene.picture(renews);
  // A picture that misses the first run's change would miss the second's too.
  const changed = differenceOf(atFirst, once);
  assert.ok(
    changed.some((one) => one.includes(changes)),
    `the first run has not changed "${changes}", but:\n${changed.join('\n')}`,
  );

  const { exit, stdout, stderr } = await scene.run(line, token);
  assert.deepEqual(differenceOf(once, await scene.picture(renews)), []);
  const isRefused = (exit === EXIT.refused || exit === EXIT.usage) && !stderr.includes('internalError');
  assert.ok(exit === EXIT.done || isRefused, `the second run ended with ${exit}: ${stdout}${stderr}`);
  assert.deepEqual(
    row.calls.filter((name) => !scene.called.has(name)),
    [],
  );
}

test('a second run of a command changes nothing', long('operations'), async (t) => {
  const scene = await Scene.open();
  t.after(() => scene.close());
  for (const row of ROWS) await t.test(row.line, () => runTwice(scene, row));
});
