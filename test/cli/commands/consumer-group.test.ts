/** `pollux consumer-group` and the retention of topics, through the real endpoints and rules. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, type TestContext, test } from 'node:test';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { TOKEN } from '../../http/fake-node.ts';
import { closeListeners, openListener } from '../../http/listener-fixture.ts';
import { backlogsOf, clientsOf, fetchWith, memberOf } from '../consumer-answers.ts';
import { lines, runLine } from '../run-against.ts';

afterEach(closeListeners);

async function openTier(t: TestContext) {
  const { node, url, listener } = await openListener();
  t.after(() => listener.close());
  node.answer = () => ({ ok: true, value: { kind: 'current', index: 1 } });
  const answers: Record<string, unknown> = { '/v1/clients': clientsOf(), '/v1/backlogs': backlogsOf() };
  /** Standard output, and after a failure standard error too. */
  const run = async (line: string, exit = 0): Promise<string> => {
    const said = await runLine(line.split(' '), {
      env: { POLLUX_NODES: url, POLLUX_TOKEN: TOKEN },
      fetch: fetchWith(answers),
    });
    assert.equal(said.exit, exit, `${line}: ${said.stdout}${said.stderr}`);
    return exit === 0 ? said.stdout : said.stdout + said.stderr;
  };
  return { node, answers, run };
}

test('a group is declared, changed, shown and removed, and older clients can read its history', async (t) => {
  const { run } = await openTier(t);
  assert.match(await run('consumer-group add billing --topic orders,typo', 1), /no topic typo/);
  await run(
    'consumer-group add billing --topic orders --owner ann --label a=1 --label b=2 --max-attempts 3 --max-in-flight 8',
  );
  await run(
    'consumer-group set billing --remove-label a --first-retry 500ms --max-attempts default --when-ordered put-aside',
  );
  await run('consumer-group set billing', 2);
  assert.equal(
    await run('consumer-group show billing'),
    lines(
      'consumer group:  default/billing',
      'owner:           ann',
      'labels:          b=2',
      'topics:          orders',
      'attempts:        16, then a dead letter',
      'retry delay:     500 ms, doubling up to 5 min',
      'ordered queues:  put the message aside, and go on',
      'handlers:        at most 8 a member',
      'paused:          no',
    ),
  );
  await run('consumer-group set billing --no-topic --max-in-flight none');
  assert.match(await run('history changes'), /maxInFlight 8 -> unset; topics orders -> unset/);
  assert.match(await run('consumer-group remove billing'), /'pollux topic retention forget TOPIC billing'/);
  assert.match(await run('history changes --json'), /"change":"groupSet","kind":"consumerGroupRemoved"/);
  assert.match(await run('consumer-group show billing', 1), /unknownConsumerGroup/);
});

test('only a pause of all members makes a group paused, and resume shows what stays', async (t) => {
  const { run, answers } = await openTier(t);
  const isPaused = async (): Promise<unknown> =>
    JSON.parse(await run('consumer-group show billing --json')).paused;
  await run('consumer-group add billing');
  assert.match(
    await run('consumer-group pause billing --idc idc-a --reason work'),
    /resume billing --idc idc-a'/,
  );
  assert.equal(await isPaused(), false);
  answers['/v1/clients'] = clientsOf(memberOf('m1', { isDrained: false, runningHandlers: 1 }));
  assert.match(await run('consumer-group pause billing --max-wait 1s', 4), /the time is over: 1 handler/);
  assert.equal(await isPaused(), true);
  assert.match(await run('consumer-group resume billing'), /STILL PAUSED.*members in idc-a.*work/s);
  assert.equal(
    await run('consumer-group resume billing --all'),
    lines('default/billing is resumed for all members'),
  );
  assert.match(await run('consumer-group resume billing --member m1'), /had no pause for member m1/);
});

test('undeclared groups are listed and adopted, and not refused before that', async (t) => {
  const { run, answers, node } = await openTier(t);
  await run('consumer-group add audit --owner ann');
  answers['/v1/clients'] = {
    ...clientsOf(memberOf('m1')),
    undeclared: [{ cluster: 'default', consumerGroup: 'billing' }],
  };
  answers['/v1/backlogs'] = backlogsOf({ consumerGroup: 'audit' }, { consumerGroup: 'nightly', owner: null });
  assert.equal(
    await run('consumer-group list'),
    lines(
      'CONSUMER GROUP  TOPICS  PAUSED  OWNER',
      'default/audit   -       no      ann',
      '',
      'NOT DECLARED',
      'CONSUMER GROUP   TOPICS  MEMBERS',
      'default/billing  orders  running',
      'default/nightly  orders  none',
      '',
      "the tier allows undeclared consumer groups on Streams; 'pollux consumer-group adopt' declares them",
    ),
  );
  assert.match(await run('consumer-group undeclared refuse', 1), /nightly.*nothing was changed/s);
  assert.equal(node.store.refusesUndeclared, false);
  assert.deepEqual(JSON.parse(await run('consumer-group adopt --owner eve --json')).adopted, [
    'billing',
    'nightly',
  ]);
  assert.equal(node.store.consumerGroups.get('default/nightly')?.owner, 'eve');

  const problems = [{ code: 'notActive', message: 'orders-b has no master' }];
  answers['/v1/backlogs'] = {
    ...backlogsOf({ consumerGroup: 'a b', owner: null }, { consumerGroup: 'late', owner: null }),
    problems,
  };
  assert.match(
    await run('consumer-group adopt', 1),
    /late is declared.*orders-b has no master.*a b: invalidRequest/s,
  );
  await run('consumer-group undeclared refuse --force');
  assert.equal(node.store.refusesUndeclared, true);
});

test('a retention that drops unread messages comes with a warning', async (t) => {
  const { run } = await openTier(t);
  assert.match(
    await run('topic add logs --queues orders-a=1 --max-age 1w'),
    /\nwarning: messages that nobody has read are dropped when they are 7 d old\n/,
  );
  assert.match(
    await run('topic set logs --max-bytes 1.5GB --max-age none'),
    /warning: .* more than 1.5 GiB on a broker group/,
  );
  assert.doesNotMatch(await run('topic set logs --keep-acknowledged forever'), /warning/);
  assert.match(
    await run('topic show logs'),
    /acknowledged messages: +kept forever\nunread messages: +dropped when the topic takes/,
  );
  assert.match(await run('topic set logs --max-age 7', 2), /such as 2h/);
});

test('an upgrade announces trimming, and can be finished without losing old messages', async (t) => {
  const { run, node } = await openTier(t);
  node.store.featureLevel = 4;
  node.peers = new Map(
    [...node.store.members.keys()].map((name) => [
      name,
      { connected: true, release: '1', featureLevel: FEATURE_LEVEL },
    ]),
  );
  assert.match(await run('tier upgrade'), /this release trims them.*--keep-acknowledged forever/);
  await run('tier upgrade finish --keep-acknowledged 30d');
  assert.match(await run('topic show orders'), /trimmed when they are 30 d old/);
  assert.equal(node.store.refusesUndeclared, false);
});

test('a restore brings settings, pauses and the policy back', async (t) => {
  const { run } = await openTier(t);
  const directory = mkdtempSync(join(tmpdir(), 'pollux-groups-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const pages = async (): Promise<string> =>
    (await run('consumer-group list')) +
    (await run('consumer-group show audit')) +
    (await run('topic show orders'));
  for (const line of ['add audit', 'add billing --topic orders', 'pause billing --member m1'])
    await run(`consumer-group ${line}`);
  const before = await pages();
  await run(`tier backup ${directory}/night`);
  for (const line of ['remove billing', 'set audit --max-attempts 2', 'undeclared refuse'])
    await run(`consumer-group ${line}`);
  await run('topic set orders --max-age 1d');
  await run(`tier restore ${directory}/night --overwrite --apply`);
  assert.equal(await pages(), before);
});
