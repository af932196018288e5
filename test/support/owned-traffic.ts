/** Applications with real traffic: one that keeps up, one with a stuck member, and one whose consumers never start. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { BodyInputOf } from '../../src/contract/endpoints.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { type Ground, IDCS, type Idc, takenByLeader } from './ground.ts';

type Declaration = BodyInputOf<'applicationApply'>['application'];

const SEND_EVERY_MS = 100;
const queues = { 'orders-a': 2, 'orders-b': 2 };

const declarations = (auditor: Pick<Declaration, 'owner' | 'contact'>): Declaration[] => [
  {
    name: 'checkout',
    owner: 'team-checkout',
    contact: '#checkout-oncall',
    businessLine: 'retail',
    class: 'S1',
    topics: [{ name: 'payments', queues }],
    consumerGroups: [{ name: 'ledger', topics: ['payments'] }],
  },
  {
    name: 'shipping',
    owner: 'team-logistics',
    contact: 'logistics@example.com',
    businessLine: 'retail',
    class: 'S2',
    bounds: { backlog: 20 },
    topics: [{ name: 'parcels', queues, retention: { maxAgeMs: 86_400_000 } }],
    consumerGroups: [{ name: 'labels', topics: ['parcels'] }],
  },
  {
    name: 'audit',
    ...auditor,
    businessLine: 'finance',
    class: 'S3',
    bounds: { backlog: 20 },
    consumerGroups: [{ name: 'archiver', topics: ['payments'] }],
  },
];

/** Needs a ground of `TWO_GROUPS`. `auditor` owns the application without consumers. Returns what stops the traffic. */
export async function startOwnedTraffic(
  { admin, tier }: Ground,
  auditor: Pick<Declaration, 'owner' | 'contact'>,
): Promise<() => Promise<void>> {
  for (const application of declarations(auditor))
    await takenByLeader(() => admin.call('applicationApply', { body: { application } }), application.name);
  const client = (idc: Idc) => ({ nodes: tier.urls, idc, onEvent: () => undefined });
  const ending = new AbortController();
  const ended = once(ending.signal, 'abort');
  const member = (idc: Idc, topic: string, consumerGroup: string, handler: () => Promise<unknown>) =>
    new Consumer({
      ...client(idc),
      topic,
      consumerGroup,
      member: `${consumerGroup}-${idc}`,
      handler: async () => {
        await handler();
      },
    });
  const consumers = IDCS.flatMap((idc) => [
    member(idc, 'payments', 'ledger', () => Promise.resolve()),
    member(idc, 'parcels', 'labels', () => (idc === 'idc-b' ? ended : Promise.resolve())),
  ]);
  for (const consumer of consumers) consumer.start();
  const producers = IDCS.map((idc) => new Producer(client(idc)));
  const sending = setInterval(() => {
    for (const producer of producers)
      for (const topic of ['payments', 'parcels'])
        void producer.send(topic, { body: 'an order', key: randomUUID() });
  }, SEND_EVERY_MS);
  return async () => {
    clearInterval(sending);
    ending.abort();
    await Promise.all([...producers, ...consumers].map((one) => one.close()));
  };
}
