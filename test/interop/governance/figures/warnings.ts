/**
 * Tests who is alerted about a lost grant and about an idle consumer group, and that the clients behave as the tier's
 * warnings say.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import { type Brokers, QUEUES } from '../brokers.ts';
import type { Ground } from '../ground.ts';
import { stockClientsOf } from './stock.ts';
import { teamOf } from './team.ts';

const COMMIT_EVERY_MS = 1_000;
/** The time in which the Java clients of this set-up poll twice for routes. */
const ROUTE_POLLS_MS = 10_000;
const WHOM_IT_BINDS =
  'stop within seconds if they go through the SDK or a gateway. Grants do not bind stock clients';

const assertWarns = (plan: string, losers: string): void =>
  assert.ok(plan.replace(/\s+/g, ' ').includes(`${losers} ${WHOM_IT_BINDS}`), plan);

/**
 * Runs a command that declares something, and ignores its timeout. A slow master still gets the declaration later, and
 * each case waits for the effect.
 */
async function declare({ pollux }: Ground, { cluster }: Brokers, ...line: readonly string[]): Promise<void> {
  await pollux(...line, '--cluster', cluster).catch((error: unknown) => {
    if (!/has stored the change|may or may not have been done/.test(String(error))) throw error;
  });
}

export async function lostGrantIsTold(ground: Ground, brokers: Brokers): Promise<void> {
  const shop = teamOf(ground, brokers, 'shop');
  const audit = teamOf(ground, brokers, 'audit');
  const topic = shop.name;
  const granting = (read: readonly string[]) => ({
    topics: { [topic]: { queues: shop.queues, grants: { read } } },
  });
  const flow = () => audit.flow(topic, audit.name);
  const heard = (isRaised: boolean) =>
    audit.heard().find((one) => one.alert === 'grantLost' && one.isRaised === isRaised);
  const stock = await stockClientsOf(ground, brokers);
  await shop.apply(granting([audit.name]));
  await audit.apply({ consumerGroups: { [audit.name]: { topics: [topic] } } });
  await eventually('the topic takes writes', () => stock.send(topic));
  const member = await stock.pull(topic, audit.name, COMMIT_EVERY_MS);
  try {
    await eventually(
      'the group has read all',
      async () => member.handled() > 0 && (await flow()).backlog === 0,
    );
    assert.deepEqual(audit.heard(), []);
    assertWarns(await shop.plan(granting([])), `the reads of ${audit.name}`);

    // The team has class S4 and no backlog, so nothing but the grant can raise this alert.
    await shop.apply(granting([]));
    await eventually('the reading team is told', () => heard(true) !== undefined);
    assert.match(heard(true)?.text ?? '', /has no grant to read .* Stock clients are not stopped/);
    const handled = member.handled();
    assert.ok(await stock.send(topic));
    await eventually('the stock consumer reads on', () => member.handled() > handled);
    await eventually('its flow lacks the grant, and keeps up', async () => {
      const { lacksGrant, cause, causeText } = await flow();
      assert.equal(cause, 'none', causeText);
      return lacksGrant === true;
    });
  } finally {
    await member.leave();
  }
  assert.ok(await stock.send(topic));
  await eventually('the grant is the cause once nobody reads', async () =>
    (await flow()).causeText.startsWith('no grant'),
  );
  await shop.apply(granting([audit.name]));
  await eventually('a new grant clears the alert', () => heard(false) !== undefined);
  assert.deepEqual(shop.heard(), []);
}

export async function adoptionSparesStockClients(ground: Ground, brokers: Brokers): Promise<void> {
  const team = teamOf(ground, brokers, 'adopted');
  const topic = team.name;
  const queues = brokers.groups.flatMap((group) => ['--queues', `${group}=${QUEUES}`]);
  const stock = await stockClientsOf(ground, brokers);
  await declare(ground, brokers, 'topic', 'add', topic, ...queues);
  await eventually('anybody may write', () => brokers.send('idc-a', topic, {}));
  const sections = { topics: { [topic]: { queues: team.queues } } };
  assertWarns(await team.plan(sections), 'the writes of applications without a grant');
  await team.apply(sections);
  if (brokers.kind === 'streams')
    await eventually('the SDK is stopped', async () => !(await brokers.send('idc-a', topic, {})));
  // Wait for a route refresh, which is the only way in which a stock producer could be stopped.
  else await sleep(ROUTE_POLLS_MS);
  assert.ok(await stock.send(topic), 'the stock producer goes on');
}

export async function idleGroupIsItsTeams(ground: Ground, brokers: Brokers): Promise<void> {
  const strict = teamOf(ground, brokers, 'idle-s1');
  const lax = teamOf(ground, brokers, 'idle-s4');
  const topic = strict.name;
  const unowned = `${brokers.kind}-idle-unowned`;
  const alertsAbout = async (consumerGroup: string) =>
    taken(await ground.admin.call('alertList', { query: {} }), 'the alerts').alerts.filter(
      ({ subject }) => subject?.consumerGroup === consumerGroup,
    );
  await strict.apply({
    class: 'S1',
    topics: { [topic]: { queues: strict.queues, grants: { read: 'all' } } },
    consumerGroups: { [strict.name]: { topics: [topic] } },
  });
  await lax.apply({ consumerGroups: { [lax.name]: { topics: [topic] } } });
  await declare(ground, brokers, 'consumer-group', 'add', unowned, '--topic', topic);
  const stock = await stockClientsOf(ground, brokers);
  await eventually('the topic takes a message', () => stock.send(topic));

  // Leave the groups idle for the time after which an alert to the operators would be confirmed.
  await sleep(GOVERNANCE_LIMITS.confirmMs);
  await eventually('the S1 team hears that nobody reads', () =>
    strict.heard().some(({ text }) => text.includes('nobody reads')),
  );
  if (brokers.kind === 'rocketmq')
    await eventually('the operators hear of the group without a team', async () =>
      (await alertsAbout(unowned)).some(({ name }) => name === 'queueWithoutReader'),
    );
  // The leader calls the webhook at once, and the node that answers may be a follower, which gets the alert later.
  await eventually("the team's alert is listed", async () => (await alertsAbout(strict.name)).length > 0);
  const subjects = new Set((await alertsAbout(strict.name)).map(({ subject }) => subject?.kind));
  assert.deepEqual([...subjects], ['application']);
  assert.deepEqual(await alertsAbout(lax.name), [], 'class S4 has no bounds');
  assert.deepEqual(lax.heard(), []);
  assert.equal((await lax.flow(topic, lax.name)).cause, 'noReader');
}
