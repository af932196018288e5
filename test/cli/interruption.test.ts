/** Ctrl-C at the real command, while a fake node leaves its next request unanswered. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FakeAnswer, json, startFakeNode } from '../sdk/fake-node.ts';
import { eventually } from '../support/eventually.ts';
import { type Ended, startPollux } from '../support/pollux-process.ts';
import { detail, drillDetail, listed, plan } from './fixtures.ts';
import { inTurn } from './run-against.ts';

async function interrupt(line: string, answers: readonly FakeAnswer[], signal = 'SIGINT'): Promise<Ended> {
  const node = await startFakeNode(() => ({ kind: 'silence' }));
  node.answerWith(inTurn(...answers, { kind: 'silence' }));
  const command = startPollux(line.split(' '), { POLLUX_NODES: node.url, NEW_PASSWORD: 'a-new-password' });
  try {
    await eventually(`${line} waits`, () => node.requests.length > answers.length);
    process.kill(command.pid, signal);
    const ended = await command.ended;
    assert.equal(ended.code, null, 'the signal ends the command, so that a shell stops its script');
    return ended;
  } finally {
    await command.kill();
    await node.stop();
  }
}

const committed = json({ kind: 'committed', index: 9 });
const drillStarted = json({ kind: 'drillStarted', drillId: 'drill-1' }, 202);
const adoption = {
  group: 'orders-a',
  masterName: 'orders-a',
  settings: [],
  policy: 'any-one',
  onShortage: 'block',
  master: '127.0.0.1:7101',
  servers: [],
  sentinels: [],
  findings: [],
};
const adoptionPlan = (group: string) =>
  json({ kind: 'plan', adoption: { ...adoption, group }, fit: true, plan });

const CASES: readonly (readonly [line: string, answers: readonly FakeAnswer[], said: RegExp])[] = [
  [
    'idc evacuate idc-a',
    [drillStarted],
    /evacuation of idc-a goes on in the tier; 'pollux drill show drill-1' follows it, 'pollux idc evacuate idc-a --abort' ends it$/,
  ],
  ['idc evacuate idc-b', [], /no answer yet, and the tier may still carry it out/],
  [
    'idc evacuate idc-a --parallel 2',
    [drillStarted, json({ ...drillDetail, outcome: 'completed' })],
    /goes on draining it; 'pollux status' says when/,
  ],
  ['idc return idc-a', [drillStarted], /goes on in the tier; .*'pollux idc return idc-a --abort' ends it$/],
  [
    'drill rotation',
    [json({ kind: 'rotationStarted', rotationId: 'rotation-1' }, 202)],
    /rotation-1 goes on in the tier; .*'pollux drill abort' ends it$/,
  ],
  ['group switchover orders-a', [], /finishes it or gives it up .*'pollux history list --group orders-a'/],
  [
    'group failover orders-a',
    [json({ kind: 'moveStarted', recordId: 'move-1', epoch: 4 }, 202)],
    /cannot be aborted; 'pollux history show move-1' follows it$/,
  ],
  [
    'group add orders-a --server 127.0.0.1:7101@idc-a --cluster east',
    [committed],
    /goes on setting it up; 'pollux group show orders-a --cluster east' follows it/,
  ],
  [
    'group adopt --sentinel 127.0.0.1:26379 --master orders-a --master stock',
    [adoptionPlan('orders-a'), adoptionPlan('stock')],
    /adoption of orders-a goes on in the tier; .*not begun: 1 further master; a request has no answer yet/,
  ],
  [
    'group align orders-a',
    [json({ kind: 'plan', plan: { master: 'orders-a-1', servers: [] } }), committed],
    /goes on writing the slaves' files/,
  ],
  ['group release orders-a', [json(detail), committed], /goes on in the tier.*\n.*SENTINEL MONITOR orders-a/],
  [
    'server drain orders-a orders-a-2',
    [json({ kind: 'plan', plan }), committed],
    /goes on in the tier; 'pollux group show orders-a' follows it$/,
  ],
  [
    'group password change orders-a --from-env NEW_PASSWORD',
    [json({ groups: [listed], stale: false }), committed],
    /goes on in the tier; 'pollux group password list orders-a' follows it$/,
  ],
  ['consumer-group pause billing --wait', [committed], /'pollux consumer-group resume billing' lifts that$/],
  ['broker-set elect broker-a --to 2', [], /the tier may still carry it out/],
];

for (const [line, answers, said] of CASES)
  test(`Ctrl-C at '${line}' says what goes on`, async () => {
    const { stderr } = await interrupt(line, answers);
    assert.match(stderr.split('pollux: interrupted: ')[1]?.trimEnd() ?? '', said);
  });

test('with --json an interrupted command writes one value, also for SIGTERM', async () => {
  const { error } = JSON.parse(
    (await interrupt('idc evacuate idc-a --json', [drillStarted], 'SIGTERM')).stdout,
  );
  assert.equal(error.code, 'interrupted');
  assert.match(error.message, /--abort/);
});

test('a command that changes nothing claims nothing', async () => {
  for (const line of ['group list', 'idc evacuate idc-a --plan'])
    assert.doesNotMatch((await interrupt(line, [])).stderr, /interrupted/);
});
