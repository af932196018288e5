/** Requests without a token at their limits leave turns of the event loop to consensus. */

import assert from 'node:assert/strict';
import { afterEach, it } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { groupName, topicName } from '../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { finish } from '../../src/core/primitives/steps.ts';
import { visibleJson } from '../../src/core/primitives/visible-text.ts';
import { encodeAnswer, oneAtATime } from '../../src/http/large-answers.ts';
import { nodeMetrics } from '../../src/main/metrics.ts';
import { registration } from '../core/state/broker-set-fixture.ts';
import { type FakeNode, fakeNode, must } from './fake-node.ts';
import { closeListeners, openListener } from './listener-fixture.ts';

afterEach(closeListeners);

const listOf = <Item>(length: number, item: (at: number) => Item): Item[] =>
  Array.from({ length }, (_, at) => item(at));

/** The largest share of its processor time that `work` used in one turn. A share does not depend on the machine's speed. */
async function longestTurnOf(work: () => Promise<unknown>): Promise<{ share: number; ms: number }> {
  const usedMs = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1_000;
  const beganMs = usedMs();
  let [lastMs, ms] = [beganMs, 0];
  const look = (): void => {
    const nowMs = usedMs();
    [lastMs, ms] = [nowMs, Math.max(ms, nowMs - lastMs)];
  };
  const looking = setInterval(look, 1);
  await work().finally(() => clearInterval(looking));
  look();
  return { share: ms / (lastMs - beganMs), ms };
}

function nodeWithBrokerSets(count: number): FakeNode {
  const node = fakeNode();
  for (let at = 1; at <= count; at += 1) must(node.apply(registration(at, { name: groupName(`set-${at}`) })));
  return node;
}

const planRequest = (consumers: number) => ({
  token: false,
  body: {
    topic: 'TopicA',
    consumers: listOf(consumers, (at) => ({ clientId: String(at).padStart(200, 'x'), idc: 'idc-a' })),
  },
});

it('encodes the same bytes in steps as at once', () => {
  const items = listOf(200, (at) => ({ at, text: 'grüß\u202e\ud800', gone: undefined }));
  for (const answer of [
    {},
    { gone: undefined, none: [], items, one: [undefined], nested: { items }, no: null },
  ])
    assert.equal(finish(encodeAnswer(answer)).toString(), visibleJson(answer));
});

it('runs one job at a time, also after one has failed', async () => {
  const inTurn = oneAtATime();
  const events: string[] = [];
  const job = (name: string) => async (): Promise<void> => {
    events.push(`${name} begins`);
    await new Promise(setImmediate);
    events.push(`${name} ends`);
    if (name === 'a') throw new Error('a fails');
  };
  await Promise.all([assert.rejects(inTurn(job('a')), /a fails/), inTurn(job('b'))]);
  assert.deepEqual(events, ['a begins', 'a ends', 'b begins', 'b ends']);
});

it('makes an allocation plan for the most consumers with long ids without holding the loop', async () => {
  const { ask } = await openListener(nodeWithBrokerSets(64));
  const request = planRequest(LIMITS.consumersPerAllocationPlan);
  const { ms } = await longestTurnOf(async () => {
    assert.ok((await ask(ENDPOINTS.allocationPlan, '/v1/allocation-plans', request)).sound);
  });
  assert.ok(ms < 2_000, `one turn took ${ms} ms of processor time`);
});

it('refuses an allocation plan whose answer would be too large', async () => {
  const { refusal } = await openListener(nodeWithBrokerSets(200));
  const error = await refusal('limitReached', '/v1/allocation-plans', planRequest(1_000));
  assert.match(error.message, /200 broker sets, .* at most 655 consumers/);
});

it('serves one scrape at a time', async () => {
  const scrapes = { underWay: 0, most: 0 };
  const metrics = async () => {
    scrapes.underWay += 1;
    scrapes.most = Math.max(scrapes.most, scrapes.underWay);
    await fetch('/healthz');
    scrapes.underWay -= 1;
    return { contentType: 'text/plain', text: '' };
  };
  const { fetch } = await openListener(fakeNode(), undefined, undefined, undefined, { metrics });
  const answers = await Promise.all(listOf(8, () => fetch('/metrics')));
  assert.deepEqual([answers.every(({ ok }) => ok), scrapes.most], [true, 1]);
});

it('lists many topics over many turns', async () => {
  const node = fakeNode();
  const topic = node.store.topics.get('default/orders') ?? assert.fail('no topic');
  for (const name of listOf(LIMITS.topics - 1, (at) => topicName(`topic-${at}`)))
    node.store.topics.set(`default/${name}`, { ...topic, name });
  const { fetch } = await openListener(node);
  await fetch('/healthz');
  const { share } = await longestTurnOf(() => fetch('/v1/topics', { method: 'HEAD' }));
  assert.ok(share < 0.6, `one turn did ${share} of the work`);
});

it('lets the loop run between the walks through all servers that a status and a scrape make', async () => {
  const node = fakeNode();
  const clock = { now: () => ({ monotonicMs: 0, wallMs: 0 }) };
  const metrics = nodeMetrics({ nodeApi: node, peers: () => new Map(), clock }).text;
  const { fetch } = await openListener(node, undefined, undefined, undefined, { metrics });
  let steps: string[] = [];
  const walk = (): [] => {
    steps.push('walk');
    setImmediate(() => steps.push('turn'));
    return [];
  };
  Object.assign(node, { serverHealth: walk, evidence: walk });
  for (const path of ['/v1/status', '/metrics']) {
    steps = [];
    await fetch(path);
    assert.deepEqual(steps, ['walk', 'turn', 'walk', 'turn'], path);
  }
});
