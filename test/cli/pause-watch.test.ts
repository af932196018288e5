import assert from 'node:assert/strict';
import { test } from 'node:test';
import { askThrough } from '../../src/cli/ask.ts';
import { Interruption } from '../../src/cli/interruption.ts';
import { PauseWatch } from '../../src/cli/pause-watch.ts';
import { NO_PROGRESS, paintFor } from '../../src/cli/terminal.ts';
import type { ClientListAnswer } from '../../src/contract/sessions.ts';
import type { PauseScope } from '../../src/core/streams/pauses.ts';
import { DEFAULT_RETRY_POLICY } from '../../src/core/streams/session-messages.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { backlogsOf, clientsOf, fetchWith, memberOf } from './consumer-answers.ts';

const QUEUES = [{ topic: 'orders', group: 'orders-a', queues: [0, 1] }];
const READING = { isPaused: false, isDrained: false, isActive: true, assigned: QUEUES, held: QUEUES };

/** Returns what gives the watch its next answers. */
function watching(scope: PauseScope = { kind: 'group' }) {
  const group = {
    cluster: 'default',
    name: 'billing',
    owner: '',
    labels: {},
    allocationPolicy: 'byIdc',
    paused: false,
    pauses: [],
    topics: [],
    retry: DEFAULT_RETRY_POLICY,
    maxInFlight: null,
  };
  const answers: Record<string, unknown> = { '/v1/consumer-groups/billing': group };
  const connection = {
    nodes: ['http://node.invalid'],
    token: null,
    timeoutMs: 60_000,
    fetch: fetchWith(answers),
  };
  const client = new AdminClient(connection);
  const invocation = {
    ask: askThrough(client, NO_PROGRESS),
    client,
    connection,
    cluster: 'default',
    environment: {},
    paint: paintFor(false),
    interruption: new Interruption(() => undefined),
    progress: NO_PROGRESS,
    confirm: null,
    printLine: null,
  };
  const watch = new PauseWatch(invocation, 'billing', scope);
  return (clients: ClientListAnswer, backlogs = backlogsOf({})): PauseWatch => {
    Object.assign(answers, { '/v1/clients': clients, '/v1/backlogs': backlogs });
    return watch;
  };
}

test('it waits for the handlers of the paused members only, also across an election', async () => {
  const given = watching({ kind: 'idc', idc: 'idc-a' });
  const other = memberOf('m2', READING, { idc: 'idc-b' });
  const busy = memberOf('m1', { isDrained: false, held: QUEUES, runningHandlers: 3 });
  assert.deepEqual(await given(clientsOf(busy, other)).drained(0), {
    kind: 'waiting',
    text: '3 handlers and 2 queues left at m1',
  });
  assert.equal((await given({ ...clientsOf(), isComplete: false }).drained(0)).kind, 'waiting');
  assert.equal((await given({ ...clientsOf(other), leftOff: 1 }).drained(0)).kind, 'unknowable');
  assert.deepEqual(await given(clientsOf(memberOf('m1'), other)).drained(0), {
    kind: 'done',
    text: 'no handler runs any more',
    warnings: [],
  });
});

test('it waits for an owner without a session for as long as that renews its leases', async () => {
  const given = watching();
  const look = (renewal: string, nowMs: number) =>
    given(
      clientsOf(memberOf('m1')),
      backlogsOf({ readers: [{ session: 'cut-off', member: 'm2', renewal }] }),
    ).drained(nowMs);
  for (const [renewal, nowMs] of [
    ['1', 0],
    ['2', 10_000],
    ['2', 11_000],
  ] as const)
    assert.equal((await look(renewal, nowMs)).kind, 'waiting');
  assert.match(JSON.stringify(await look('2', 20_000)), /"done".*taken for dead.*m2/);
});

test('the handlers of a member without a session are known to have ended only when nothing of the whole group is pending', async () => {
  const polling = clientsOf(memberOf('m1', { runningHandlers: null }, { session: null }));
  assert.equal((await watching()(polling, backlogsOf({ pending: 1 })).drained(0)).kind, 'waiting');
  assert.equal((await watching()(polling).drained(0)).kind, 'done');
  assert.equal((await watching({ kind: 'member', member: 'm1' })(polling).drained(0)).kind, 'unknowable');
});

test('it says when the pause was lifted, or covers nobody', async () => {
  const reading = clientsOf(memberOf('m1', READING));
  assert.equal((await watching()(reading).drained(0)).kind, 'overruled');
  assert.match(
    JSON.stringify(await watching({ kind: 'member', member: 'typo' })(reading).drained(0)),
    /covers no member/,
  );
});

test('resumed members read once they hold all their queues', async () => {
  const kindWith = async (...members: ClientListAnswer['clients']) =>
    (await watching()(clientsOf(...members)).reading()).kind;
  assert.equal(await kindWith(), 'waiting');
  const beforeTheRebalance = {
    ...clientsOf(memberOf('m1', { ...READING, assigned: [], held: [] })),
    isDealt: false,
  };
  assert.equal((await watching()(beforeTheRebalance).reading()).kind, 'waiting');
  assert.equal(await kindWith(memberOf('m1', { ...READING, held: [] })), 'waiting');
  assert.equal(await kindWith(memberOf('m1')), 'overruled');
  assert.equal(await kindWith(memberOf('m1', READING), memberOf('m2')), 'done');
});

test('a forged report does not end the wait while the member still renews its queues at Redis', async () => {
  const given = watching();
  const owning = (renewal: number) =>
    backlogsOf({ readers: [{ session: 'session-m1', member: 'm1', renewal: String(renewal) }] });
  for (const nowMs of [0, 60_000])
    assert.deepEqual(await given(clientsOf(memberOf('m1')), owning(nowMs)).drained(nowMs), {
      kind: 'waiting',
      text: 'queues are still owned by m1',
    });
  assert.equal((await given(clientsOf(memberOf('m1'))).drained(61_000)).kind, 'done');
});
