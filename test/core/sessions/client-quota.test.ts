/** One application uses up a limit of the leader, and another one arrives. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SessionRequest } from '../../../src/core/leader/session-requests.ts';
import { SessionForwards } from '../../../src/core/node/session-forwards.ts';
import { PROTECTED_SHARE } from '../../../src/core/primitives/fair-limits.ts';
import { partyOfRequest } from '../../../src/core/sessions/client-quota.ts';
import { JAVA_CALLER_LIMITS, RATE_LIMITS, SESSION_LIMITS } from '../../../src/core/sessions/limits.ts';
import { RateShares } from '../../../src/core/sessions/rate-shares.ts';
import { applicationSchema } from '../../../src/core/state/applications/application.ts';
import type { SessionReport } from '../../../src/core/streams/session-messages.ts';
import { applicationOf } from '../state/applications/application-fixture.ts';
import { cluster, pollOf, reportOf, World } from './fixture.ts';

const NOISY_TOPICS = Array.from({ length: 200 }, (_, number) => `noise-${number}`);
const LONG_TOPICS = Array.from({ length: 1_024 }, (_, number) => String(number).padStart(125, 't'));

/** The application `noisy` owns the consumer group `billing`, and `quiet` owns `auditing`. All their topics have a rate limit. */
function twoApplications(): World {
  const world = new World();
  const owned = [
    { name: 'noisy', topics: NOISY_TOPICS, group: 'billing' },
    { name: 'quiet', topics: ['orders'], group: 'auditing' },
  ];
  for (const { name, topics, group } of owned) {
    const application = applicationSchema.parse({
      ...applicationOf(name, 'S4', []),
      cluster,
      topics: topics.map((topic) => ({ name: topic, bounds: {}, limits: { perSecond: 900 } })),
      consumerGroups: [{ name: group, bounds: {} }],
    });
    world.node.store.applications.set(`${cluster}/${name}`, application);
  }
  world.node.store.appliedIndex += 1;
  return world;
}

/** Sends reports until one is refused, and returns how many were accepted. */
function fill(world: World, more: Partial<SessionReport>): number {
  let count = 0;
  while (count <= SESSION_LIMITS.clients && world.report(reportOf(`s${count}`, more)) === 'ok') count += 1;
  return count;
}

const NOISY_PRODUCER = { consumer: null, application: 'noisy' };
const QUIET_PRODUCER = reportOf('producer', { consumer: null, application: 'quiet' });
const QUIET_CONSUMER = reportOf('consumer', {}, { consumerGroup: 'auditing' });

test("an application's producers leave sessions for another's, and invented names gain nothing", () => {
  const world = twoApplications();
  assert.equal(fill(world, NOISY_PRODUCER), 3_000);
  assert.equal(world.report(QUIET_PRODUCER), 'ok');
  const invented = Array.from({ length: 1_500 }, (_, number) =>
    world.report(reportOf(`i${number}`, { consumer: null, application: `invented-${number}` })),
  );
  assert.equal(
    invented.filter((outcome) => outcome === 'ok').length,
    PROTECTED_SHARE * SESSION_LIMITS.clients,
  );
});

test("many applications' producers leave room for consumers, also for those of the largest", () => {
  const world = twoApplications();
  assert.equal(fill(world, NOISY_PRODUCER), 3_000);
  for (let number = 0; number < 2_500; number += 1) {
    const application = `small-${number % 50}`;
    world.node.store.applications.set(`${cluster}/${application}`, {
      ...applicationOf(application, 'S4', []),
      cluster,
    });
    world.report(reportOf(`p${number}`, { consumer: null, application }));
  }
  assert.equal(world.registry.figures().clients['producer'], SESSION_LIMITS.clients);
  const consumers = Array.from({ length: 1_000 }, (_, number) => world.report(reportOf(`c${number}`)));
  assert.deepEqual(new Set(consumers), new Set(['ok']));
});

test('at the limit of clients, the application with the most loses its newest', () => {
  const world = twoApplications();
  assert.equal(fill(world, {}), SESSION_LIMITS.clients);
  assert.deepEqual([world.report(QUIET_CONSUMER), world.report(QUIET_PRODUCER)], ['ok', 'ok']);
  const again = ['s4999', 's4998', 's4997'].map((session) => world.report(reportOf(session)));
  assert.deepEqual(again, ['limitReached', 'limitReached', 'ok']);
});

test('a poll that is evicted is answered, and frees its members', () => {
  const world = twoApplications();
  const outcomes: string[] = [];
  for (let poll = 0; poll < 20; poll += 1) {
    const members = Array.from({ length: 250 }, (_, number) => ({ member: `m${poll}-${number}`, idc: null }));
    world.send(pollOf(members), (reply) => outcomes.push(reply.ok ? 'ok' : reply.refusal.code));
  }
  assert.equal(world.report(QUIET_CONSUMER), 'ok');
  assert.equal(outcomes.at(-1), 'limitReached');
  assert.equal(world.report(reportOf('noisy-again')), 'ok');
});

test('a poll is not evicted while sessions of its group would get its queues', () => {
  const world = twoApplications();
  assert.equal(world.report(reportOf('with-session')), 'ok');
  const outcomes: string[] = [];
  for (let poll = 0; poll < 20; poll += 1) {
    const length = poll === 0 ? 249 : 250;
    const members = Array.from({ length }, (_, number) => ({ member: `m${poll}-${number}`, idc: null }));
    world.send(pollOf(members), (reply) => outcomes.push(reply.ok ? 'ok' : reply.refusal.code));
  }
  assert.equal(world.report(QUIET_CONSUMER), 'ok');
  assert.ok(!outcomes.includes('limitReached'));
});

test("large reports leave bytes for another application's, and room in the list of clients", () => {
  const world = twoApplications();
  const producers = fill(world, { ...NOISY_PRODUCER, topics: LONG_TOPICS });
  for (let number = producers; number < 2 * producers; number += 1)
    world.report(reportOf(`s${number}`, { topics: LONG_TOPICS }));
  assert.equal(world.report(reportOf('late', { topics: LONG_TOPICS })), 'limitReached');
  assert.equal(world.report({ ...QUIET_CONSUMER, topics: LONG_TOPICS }), 'ok');
  const { clients, leftOff } = world.list();
  assert.ok(leftOff > 0 && clients.some(({ session }) => session === 'consumer'));
});

test("an application's clients leave shares of rate limits for another's", () => {
  const rates = new RateShares(twoApplications().node.state);
  const report = (client: string, names: string[]): number => {
    rates.report({ client, kind: 'topic', clusters: [cluster], names, rates: [], withinMs: 500 }, 0, false);
    return rates.of(client).length;
  };
  const clients = RATE_LIMITS.members.limited / NOISY_TOPICS.length;
  for (let number = 0; number < clients; number += 1) report(`c${number}`, NOISY_TOPICS);
  assert.deepEqual([report('late', NOISY_TOPICS), report('quiet', ['orders'])], [0, 1]);
  assert.equal(rates.of(`c${clients - 1}`).length, NOISY_TOPICS.length - 1);
});

test("an application's Java clients do not hide another's", () => {
  const world = twoApplications();
  const note = (client: string, group: string): void => {
    const caller = { role: 'consumer group' as const, cluster, group, topics: [], calls: 1, slowCalls: 0 };
    world.ask({
      type: 'rateShares',
      client,
      kind: 'consumerGroup',
      clusters: [],
      names: [],
      rates: [],
      caller,
    });
  };
  for (let number = 0; number < JAVA_CALLER_LIMITS.callers; number += 1)
    note(String(number).padStart(500, 'c'), 'billing');
  note('quiet', 'auditing');
  const reply = world.ask({ type: 'javaCallers', of: 'clients' });
  assert.ok(reply.ok && reply.value.kind === 'javaCallers');
  assert.equal(reply.value.callers.at(-1)?.client, 'library quiet');
});

test("a follower forwards an application's report although another's fill its limit", () => {
  const state = twoApplications().node.state();
  const forwards = new SessionForwards();
  const add = (requestId: number, report: SessionReport) => {
    const request: SessionRequest = { type: 'clientSession', cluster, report };
    return forwards.add(requestId, { kind: 'local', requestId }, request, partyOfRequest(state, request), 0);
  };
  const last = SESSION_LIMITS.forwards;
  for (let id = 1; id <= last; id += 1) add(id, reportOf('noisy'));
  assert.equal(add(last + 1, reportOf('noisy')), null);
  assert.deepEqual(add(last + 2, QUIET_CONSUMER), [{ kind: 'local', requestId: last }]);
});
