/** Requests without a token at their limits leave turns of the event loop to consensus. */

import assert from 'node:assert/strict';
import { afterEach, it } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { groupName, topicName } from '../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { finish } from '../../src/core/primitives/steps.ts';
import { visibleJson } from '../../src/core/primitives/visible-text.ts';
import { encodeAnswer } from '../../src/http/large-answers.ts';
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
  let lastMs = beganMs;
  let ms = 0;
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
    return { contentType: 'text/plain', bytes: Buffer.alloc(0) };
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

it('keeps a large page of metrics briefly, but not beyond a change of the state', async () => {
  const made = { pages: 0, bytes: 10 };
  const metrics = async () => {
    made.pages += 1;
    return { contentType: 'text/plain', bytes: Buffer.alloc(made.bytes) };
  };
  const expiries: (() => void)[] = [];
  const after = (_delayMs: number, action: () => void) => {
    expiries.push(action);
    return () => undefined;
  };
  const { fetch, node } = await openListener(fakeNode(), undefined, undefined, undefined, {
    metrics,
    timers: { after },
  });
  const pagesAfterTwoScrapes = async (): Promise<number> => {
    for (const _scrape of [1, 2]) await (await fetch('/metrics')).arrayBuffer();
    return made.pages;
  };
  assert.equal(await pagesAfterTwoScrapes(), 2);
  made.bytes = 1024 * 1024;
  assert.equal(await pagesAfterTwoScrapes(), 3);
  must(node.apply({ type: 'keyValue.set', key: 'a', value: 'b' }));
  assert.equal(await pagesAfterTwoScrapes(), 4);
  expiries.at(-1)?.();
  assert.equal(await pagesAfterTwoScrapes(), 5);
});

it('lists groups in pages, and all of them for a caller that asks for no page', async () => {
  const { ask, refusal } = await openListener();
  const list = async (query: string) => {
    const { groups, next } = await ask(ENDPOINTS.groupList, `/v1/groups${query}`);
    return [groups.map(({ name }) => name), next];
  };
  assert.deepEqual(await list(''), [['orders-a', 'orders-b'], undefined]);
  assert.deepEqual(await list('?limit=1'), [['orders-a'], 'default/orders-a']);
  assert.deepEqual(await list('?limit=1&after=default/orders-a'), [['orders-b'], null]);
  assert.deepEqual(await list('?limit=1&cluster=other'), [[], null]);
  assert.equal((await refusal('invalidRequest', '/v1/groups?limit=0')).field, 'limit');
});
