/** Redis Streams with the SDK's producers and consumers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_CLUSTER } from '../../../src/core/primitives/command-line.ts';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import type { Ground, GroundServer, Idc } from '../../support/ground.ts';
import { type Brokers, DELAY_MS, type Handling, type Member, QUEUES, type Repair } from './brokers.ts';

const HANG_STEP_MS = 100;
/** Thirty clients share this process, and the default poll of routes would take much of its time. */
const POLL_MS = 10_000;
/** The cases provoke problems on purpose. */
const onEvent = (): void => undefined;

export function streamsOf(ground: Ground): Brokers {
  const nodes = ground.tier.urls;
  const producers = {
    'idc-a': new Producer({ nodes, idc: 'idc-a', onEvent, routePollMs: POLL_MS }),
    'idc-b': new Producer({ nodes, idc: 'idc-b', onEvent, routePollMs: POLL_MS }),
  };
  const members: Member[] = [];
  const groups = ground.groups.map(({ name }) => name);
  const send: Brokers['send'] = async (idc, topic, { key, isDelayed }) => {
    const message = {
      body: 'an order',
      ...(key === undefined ? {} : { key }),
      ...(isDelayed === true ? { delayMs: DELAY_MS } : {}),
    };
    return (await producers[idc].send(topic, message)).kind === 'acknowledged';
  };
  return {
    kind: 'streams',
    cluster: DEFAULT_CLUSTER,
    groups,
    send,
    join: async (idc, topic, consumerGroup) => {
      const member = startMember(nodes, idc, topic, consumerGroup);
      members.push(member);
      return member;
    },
    blockDelayed: async (topic) => {
      const repairs = await Promise.all(groups.map((group) => overwriteQueues(ground, group, topic)));
      await eventually('a delayed message is accepted', () => send('idc-a', topic, { isDelayed: true }));
      return async () => {
        for (const repair of repairs) await repair();
      };
    },
    killMaster: async () => {
      const [group = ''] = groups;
      const killed = await masterOf(ground, group);
      await killed.redis.kill();
      await eventually(`${group} has a new master`, async () => (await masterOf(ground, group)) !== killed);
      return () => killed.redis.start();
    },
    close: async () => {
      await Promise.all(members.map((member) => member.leave()));
      await Promise.all(Object.values(producers).map((producer) => producer.close()));
    },
  };
}

function startMember(nodes: readonly string[], idc: Idc, topic: string, consumerGroup: string): Member {
  let handling: Handling = 0;
  let handled = 0;
  const handler = async (): Promise<void> => {
    while (handling === 'hangs') await sleep(HANG_STEP_MS);
    const now = handling;
    if (now !== 'fails' && now > 0) await sleep(now);
    handled += 1;
    if (now === 'fails') throw new Error('the handler fails on purpose');
  };
  const member = `worker-${idc}`;
  const consumer = new Consumer({
    nodes,
    idc,
    topic,
    consumerGroup,
    member,
    maxInFlight: 1,
    refreshMs: POLL_MS,
    handler,
    onEvent,
  });
  consumer.start();
  return {
    handled: () => handled,
    handle: async (next) => {
      handling = next;
    },
    leave: () => {
      handling = 0;
      return consumer.close();
    },
  };
}

export async function masterOf(ground: Ground, name: string): Promise<GroundServer> {
  const { phase, master } = await ground.group(name);
  const server = ground.groups.flatMap(({ servers }) => servers).find(({ id }) => id === master?.replica);
  if (phase.kind !== 'active' || server === undefined) throw new Error(`${name} has no master`);
  return server;
}

/** Another program has put a string under each queue's key, so the master refuses every entry. */
async function overwriteQueues(ground: Ground, group: string, topic: string): Promise<Repair> {
  const client = (await masterOf(ground, group)).redis.client();
  const keys = Array.from({ length: QUEUES }, (_, queue) => `pollux:${DEFAULT_CLUSTER}:{${topic}}:${queue}`);
  for (const key of keys) await client.multi().rename(key, `saved:${key}`).set(key, 'no Stream').exec();
  return async () => {
    for (const key of keys) await client.rename(`saved:${key}`, key);
  };
}
