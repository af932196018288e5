/** What pollux finds on a RocketMQ platform that was there before it: transactions, broadcasting, old clients, and topics without an owner. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { askEach, updateTopic } from '../../../src/governance/brokers/rocketmq/requests.ts';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import { APPLY_TIMED_OUT } from '../conditions.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { Agent } from '../rocketmq/agent.ts';
import { connectToBroker } from '../rocketmq/broker.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { VERSIONS } from '../rocketmq/jars.ts';
import { sdkAccess } from './access.ts';
import { checked, type Ground, KINDS, type Kind, PLACES } from './ground.ts';

/**
 * The time within which an alert would be raised: two sampling intervals, and the longest time for confirming an alert.
 */
const ALERT_MS = 60_000;

const javaOf = ({ rocketmq }: Ground): Agent => rocketmq.agents['idc-b'];
const mqadmin = (ground: Ground, line: string) =>
  javaOf(ground).mqadmin(...line.split(' '), '-n', ground.rocketmq.nameServers);

/** An application with a topic on set-b and a consumer group, all of one name. */
const fileOf = (name: string, bounds = {}) => ({
  cluster: CLUSTER,
  topics: { [name]: { queues: { 'set-b': 1 } } },
  consumerGroups: { [name]: { topics: [name], bounds } },
});
const declare = (ground: Ground, name: string, file: Record<string, unknown> = fileOf(name)) =>
  repeatOn([APPLY_TIMED_OUT], () => ground.apply(name, file));

const shows = (what: string, look: () => Promise<string>, pattern: RegExp) =>
  eventually(what, async () => {
    assert.match(await look(), pattern);
    return true;
  });

async function alertsOf({ redis }: Ground, application: string): Promise<string> {
  const { alerts } = taken(await redis.admin.call('alertList', { query: {} }), 'the alerts');
  return alerts
    .flatMap((one) =>
      JSON.stringify(one).includes(`team-${application}"`) ? `${one.name}: ${one.message}` : [],
    )
    .join('\n');
}

async function findsTransactions(ground: Ground, progress: Progress): Promise<void> {
  const topic = 'transfers';
  const java = javaOf(ground);
  await declare(ground, topic);
  const statesOf = async (text: string): Promise<string> => {
    const { messages } = taken(
      await ground.redis.admin.call('messageSearch', { body: { topic, text } }),
      'the search',
    );
    return messages.map(({ transaction, fate }) => transaction ?? fate).join();
  };
  await java.ask('features', 'decide', 'undone', 'ROLLBACK_MESSAGE');
  const id = String(await java.ask('features', 'begin', topic, '', 'pending'));
  await java.ask('features', 'begin', topic, '', 'undone');
  await shows('the rollback is told', () => statesOf('undone'), /^rolledBack$/);
  await shows(
    'the broker has checked the open one',
    () => mqadmin(ground, 'topicStatus -t RMQ_SYS_TRANS_HALF_TOPIC'),
    /^set-b +0 +0 +[3-9] /m,
  );
  assert.deepEqual(
    [await statesOf(id), await statesOf('pending'), await statesOf('undone')],
    ['open', 'open', 'rolledBack'],
  );
  const told = await ground.pollux(`message find ${id} --topic ${topic}`);
  progress(told);
  assert.match(told, /Its transaction is open/);
  await java.ask('features', 'decide', 'pending', 'COMMIT_MESSAGE');
  await shows('the commit is told', () => statesOf(id), /^stored$/);
}

async function ignoresBroadcasting(ground: Ground): Promise<void> {
  const name = 'prices';
  const java = javaOf(ground);
  const { admin } = ground.redis;
  await declare(ground, name, fileOf(name, { age: '5s' }));
  const members = async (): Promise<string> =>
    String(
      taken(await admin.call('clientList', { query: { consumerGroup: name } }), 'the clients').clients.length,
    );
  await java.ask('start', name, name, name, 'push', 'broadcast');
  await shows('the member is sampled', members, /^1$/);
  await eventually(
    'it reads',
    async () => (await java.send(name, name, { count: 1 })).taken === 1 && java.gotBy(name).length > 0,
  );
  await java.ask('stop', name);
  await shows('the member is gone', members, /^0$/);
  await sleep(ALERT_MS);
  const { backlogs } = taken(
    await admin.call('backlogList', { query: { cluster: CLUSTER, topic: name } }),
    'the backlog',
  );
  assert.deepEqual(
    [backlogs.map(({ consumerGroups }) => consumerGroups), await alertsOf(ground, name)],
    [[[]], ''],
  );
}

/**
 * Checks the alert for a group with fewer than `minMembers` members. The two members of the SDK have the same name, as
 * two processes on one host do. On RocketMQ the third is a stock one.
 */
async function missesMember(ground: Ground, kind: Kind): Promise<void> {
  const name = `crew-${kind}`;
  const java = javaOf(ground);
  const minMembers = kind === 'rocketmq' ? 3 : 2;
  const { consumerGroups } = fileOf(name, { minMembers });
  await declare(ground, name, { topics: { [name]: { queues: { [PLACES[kind]]: 2 } } }, consumerGroups });
  const access = sdkAccess(ground);
  const start = () => access.consume(name, () => undefined);
  const stops = [start(), start()];
  try {
    assert.deepEqual(await access.send(name, [{ body: Buffer.from('sdk 0') }]), ['acknowledged']);
    if (kind === 'rocketmq') {
      await java.join(name, { group: name, topic: name, style: 'together', allocation: 'stock' });
      stops.unshift(() => java.ask('close', name));
    }
    await stops.pop()?.();
    await shows(
      'the owner hears',
      () => alertsOf(ground, name),
      new RegExp(`tooFewMembers: .* has ${minMembers - 1} member`),
    );
    stops.push(start());
    await eventually(
      'the alert is cleared',
      async () => !(await alertsOf(ground, name)).includes('tooFewMembers'),
    );
  } finally {
    await Promise.allSettled([...stops.map((stop) => stop()), access.close()]);
  }
}

async function reportsOldClients(ground: Ground): Promise<void> {
  const name = 'legacy';
  const { sites, jars, nameServers, directory } = ground.rocketmq;
  await declare(ground, name);
  const old = await Agent.start(await sites.host('idc-b', name), {
    jars,
    nameServers,
    directory,
    version: VERSIONS.naming,
    zone: 'idc-b',
  });
  const findings = async (): Promise<string> => {
    const { owners } = taken(
      await ground.redis.admin.call('weeklyReport', { query: { owner: `team-${name}` } }),
      'the report',
    );
    return owners
      .flatMap((one) => one.findings.flatMap(({ kind, subject }) => (kind === 'oldClient' ? subject : [])))
      .join();
  };
  try {
    await old.ask('produce', 'old', name, 500);
    await old.ask('start', 'old', 'old-reader', name, 'push');
    await shows("the topic's owner is told", findings, /^consumer group old-reader,producer sends-old$/);
  } finally {
    await old.end();
  }
}

/** Returns once a stock consumer has read this many messages, and committed its offset. */
async function readByStock(ground: Ground, name: string, count: number): Promise<void> {
  const java = javaOf(ground);
  await java.join(name, { group: name, topic: name, style: 'together', allocation: 'stock' });
  assert.equal((await java.send(name, name, { count })).taken, count);
  await eventually('the messages are read, and that is sampled', async () => {
    const query = { cluster: CLUSTER, topic: name, consumerGroup: name };
    const { backlog, consumedPerSecond } = taken(
      await ground.redis.admin.call('flowGet', { query }),
      'the flow',
    );
    return java.gotBy(name).length >= count && backlog === 0 && (consumedPerSecond ?? 0) > 0;
  });
  await java.ask('close', name);
}

async function keepsRetries(ground: Ground): Promise<void> {
  const name = 'adopted';
  const java = javaOf(ground);
  await declare(ground, name);
  await java.join(name, { group: name, topic: name, style: 'together', allocation: 'stock' });
  await java.send(name, name, { count: 1 });
  await eventually('the stock member reads', async () => java.gotBy(name).length > 0);
  await java.ask('close', name);
  const access = sdkAccess(ground, CLUSTER);
  let hasRead = false;
  const stop = access.consume(name, () => {
    hasRead = true;
  });
  await java.send(name, name, { count: 1 });
  await eventually('the SDK reads in the same group', async () => hasRead).finally(() =>
    Promise.all([stop(), access.close()]),
  );
  assert.deepEqual(
    [
      ...new Set(
        (await mqadmin(ground, `getConsumerConfig -g ${name}`)).match(/(?<=retryMaxTimes += +)\d+/g),
      ),
    ],
    ['16'],
  );
}

/**
 * Checks that the backlog after a rewind raises its alert only after the grace period of 50 s. Without that period, the
 * alert would come after about 30 s.
 */
async function excusesRewind(ground: Ground): Promise<void> {
  const name = 'replayed';
  await declare(ground, name);
  await eventually(
    'the flow is known',
    async () =>
      (
        await ground.redis.admin.call('flowGet', {
          query: { cluster: CLUSTER, topic: name, consumerGroup: name },
        })
      ).ok,
  );
  await readByStock(ground, name, 28);
  await declare(ground, name, fileOf(name, { age: '1s' }));
  assert.match(
    await ground.pollux(`consumer-group rewind ${name} --to 2020-01-01 --cluster ${CLUSTER}`),
    /28 messages/,
  );
  const rewoundMs = performance.now();
  await shows('a backlog that stays is still reported', () => alertsOf(ground, name), /backlogTooOld/);
  assert.ok(performance.now() - rewoundMs > 45_000, 'the alert came within the grace period');
}

async function explainsApply(ground: Ground): Promise<void> {
  const { cluster: _, ...withoutCluster } = fileOf('waiting');
  await assert.rejects(ground.apply('waiting', withoutCluster), new RegExp(`Write \`cluster: ${CLUSTER}\``));
  const pid = (await ground.rocketmq.master('set-b')).pid();
  process.kill(pid, 'SIGSTOP');
  const told = await ground.apply('waiting', fileOf('waiting')).catch(String);
  process.kill(pid, 'SIGCONT');
  assert.match(told, /topic waiting: create \(stored, and waits for a master\).*everything is stored/s);
  assert.doesNotMatch(told, /FAILED/);
  await declare(ground, 'waiting');
}

/**
 * Creates more topics than one application may have, and more than a search of all topics covers. The requests go
 * directly to the master, because `mqadmin` would take a second for each topic.
 */
async function createTopics({ rocketmq }: Ground): Promise<void> {
  const names = Array.from({ length: 510 }, (_, nth) => `${nth < 150 ? 'hotel' : 'flight'}_${nth}`);
  const config = {
    readQueueNums: 1,
    writeQueueNums: 1,
    perm: 6,
    topicSysFlag: 0,
    topicFilterType: 'SINGLE_TAG',
    order: false,
  };
  const requests = [
    ...names.map((name) => updateTopic(name, config)),
    updateTopic('hotel_closed', { ...config, writeQueueNums: 0 }),
  ];
  const { address } = await rocketmq.master('set-b');
  await eventually(
    'the topics exist',
    async () => (await connectToBroker(address, (master) => askEach(master, requests))).ok,
  );
}

async function givesOutByPattern(ground: Ground, progress: Progress): Promise<void> {
  const java = javaOf(ground);
  await createTopics(ground);
  const offsetId = String(await java.ask('features', 'send', 'hotel_7', '', 'room-12'));
  await java.join('desk', { group: 'hotel_desk', topic: 'hotel_7', style: 'together', allocation: 'stock' });
  const unowned = () => ground.pollux('application unowned');
  await shows(
    'the list has writers and readers',
    async () => /^.*\/hotel_7 .*$/m.exec(await unowned())?.[0] ?? '',
    / features +hotel_desk/,
  );
  await java.ask('close', 'desk');
  await assert.rejects(ground.pollux('message find room-12'), /too many topics/);
  assert.match(await ground.pollux(`message find ${offsetId}`), /in topic hotel_7.*room-12/s);
  await assert.rejects(
    ground.pollux(`message find ${offsetId.slice(0, 16)}000000FF00000000`),
    /gives no such message/,
  );

  const exported = (options: string) =>
    ground.pollux(`application export hotel --cluster ${CLUSTER} ${options}`);
  await assert.rejects(exported('--unowned'), /an application may have 200/);
  await assert.rejects(exported('--topic hotel_closed'), /topic hotel_closed/);
  const file = join(ground.rocketmq.directory, 'hotel.yaml');
  writeFileSync(file, await exported('--topic hotel_* --consumer-group hotel_*'));
  await shows('the file is applied', () => ground.pollux(`apply ${file}`), /applied|nothing to change/);
  const left = await unowned();
  progress(
    left
      .split('\n')
      .filter((line) => !/flight_(?!150)/.test(line))
      .join('\n'),
  );
  assert.deepEqual(left.match(/hotel_\w+/g), ['hotel_closed']);
}

export async function takesOverPlatform(ground: Ground, progress: Progress): Promise<Check[]> {
  await ground.pollux(
    `external-cluster set ${PLACES.rocketmq} rocketmq --broker-set set-a --address ${ground.proxyAddress}@idc-a --cluster ${CLUSTER}`,
  );
  const first = await Promise.all([
    checked('a search tells an open transaction from one that was rolled back or committed', () =>
      findsTransactions(ground, progress),
    ),
    checked('a broadcasting group that has stopped has no backlog', () => ignoresBroadcasting(ground)),
    ...KINDS.map((kind) =>
      checked(`${kind}: a group below its minMembers is an alert`, () => missesMember(ground, kind)),
    ),
    checked('old clients are reported to the owner of their topic', () => reportsOldClients(ground)),
    checked('a group that stock clients used first keeps its retryMaxTimes', () => keepsRetries(ground)),
    checked('a rewind gets a grace period before its backlog is an alert', () => excusesRewind(ground)),
  ]);
  return [
    ...first,
    await checked('an apply names the cluster of a broker set, and says what only waits for a master', () =>
      explainsApply(ground),
    ),
    await checked('hundreds of topics are given out by pattern, and an offset id is found among them', () =>
      givesOutByPattern(ground, progress),
    ),
  ];
}
