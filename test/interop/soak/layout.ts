/** The groups and sets of a soak run. Each JVM costs processor time even when idle, so only one set has three brokers. */
import type { Layout } from '../../support/ground.ts';
import type { Latency } from '../../support/site-delay.ts';
import type { SetPlan } from '../rocketmq/ground.ts';

/** Of the two groups, this one stops its writes when its remote slave is missing. The other one degrades. */
export const BLOCKING_GROUP = 'orders-b';
export const GROUPS: Layout = [
  { group: 'orders-a', sites: ['idc-a', 'idc-a', 'idc-b'] },
  { group: BLOCKING_GROUP, sites: ['idc-b', 'idc-b', 'idc-a'] },
];
/** The count for `WAIT` that is right under any master of these groups. */
export const FIXED_WAIT_COUNT = 2;
/** Low enough for a fault to use all connections up. */
export const MAX_CLIENTS = 400;
/** One Redis witness keeps its connection. The other connects for each write, as a program that has just started does. */
export const REDIS_STYLES = ['connected', 'connecting'] as const;
export type RedisStyle = (typeof REDIS_STYLES)[number];
export const redisWitnessOf = (group: string, idc: string, style: RedisStyle): string =>
  `${group}/${idc}/${style}`;
/** Every Redis witness adds its numbers to a set with this key. */
export const keyOf = (witness: string): string => `written:${witness}`;

const BROKER_SETTINGS = {
  // A commit that a failover has swallowed is repeated at the next check, and the read-back waits for that.
  transactionCheckInterval: 10_000,
  // By default the broker gives the open transaction up after 15 checks.
  transactionCheckMax: 1_000_000,
};

/** `set-a` has the store plug-in, and goes on with one broker. `set-b` has none, and refuses writes while a broker is missing. */
export const SETS: readonly SetPlan[] = [
  {
    name: 'set-a',
    version: 'newest',
    idcs: ['idc-a', 'idc-a', 'idc-b'],
    settings: BROKER_SETTINGS,
  },
  {
    name: 'set-b',
    version: 'older',
    idcs: ['idc-b', 'idc-a'],
    settings: { ...BROKER_SETTINGS, totalReplicas: 2 },
  },
];

export const GROUP_NAMES: readonly string[] = GROUPS.map(({ group }) => group);
export const SET_NAMES: readonly string[] = SETS.map(({ name }) => name);
export const HOLDERS = [...GROUP_NAMES, ...SET_NAMES];
/** The Redis user who makes mistakes. pollux takes CONFIG SET and CLIENT PAUSE away from the default user. */
export const CARELESS_USER = { username: 'careless', password: 'careless' };
export const CONSUMER_GROUP = 'billing';
export const USUAL_LATENCY: Latency = { meanMs: 2, jitterMs: 1 };
