import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { routeAnswerSchema } from '../../src/contract/routes.ts';
import { AlertBoard } from '../../src/core/alerts/board.ts';
import { aboutGroup } from '../../src/core/alerts/subject.ts';
import {
  clusterName,
  epoch,
  type SiteName,
  siteName,
  topicName,
} from '../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../src/core/primitives/refusal.ts';
import type { Command } from '../../src/core/state/command.ts';
import type { MetadataState } from '../../src/core/state/state.ts';
import type { HttpListenerPorts } from '../../src/http/endpoint.ts';
import { RouteAnswers, RouteNews } from '../../src/http/routes.ts';
import { systemTimers } from '../../src/platform/clock.ts';
import { FakeSentinels } from '../core/adoption/fake-sentinels.ts';
import { applicationOf } from '../core/state/applications/application-fixture.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { IDLE_GOVERNANCE } from './fake-governance.ts';
import { addActiveGroup, FakeNode, fakeNode, keyOf, must } from './fake-node.ts';
import { closeListeners, openListener } from './listener-fixture.ts';

afterEach(closeListeners);

describe('route answers', () => {
  const groupsOf = (route: { readonly groups: readonly { readonly group: string }[] }): string[] =>
    route.groups.map(({ group }) => group);

  describe('GET /v1/routes/:topic', () => {
    it('lists the groups of the IDC that is asked for first, with what it takes to write', async () => {
      const { ask } = await openListener();
      const route = await ask(ENDPOINTS.route, '/v1/routes/orders?idc=idc-b', { token: false });
      assert.deepEqual(groupsOf(route), ['orders-b', 'orders-a']);
      assert.deepEqual(route.groups[0]?.write, {
        syncSetVersion: 1,
        user: 'w-1',
        waitCount: 2,
        degraded: false,
        policy: 'cross-idc',
      });
      assert.deepEqual(route.groups[0]?.master, {
        replica: 'orders-b-1',
        idc: 'idc-b',
        address: '127.0.0.1:7201',
      });
      assert.equal(route.revision.incarnation, 'tier-1');
      assert.equal(route.stale, false);
    });

    it('names the alert of a group that takes no writes, and calls it unwritable if its master is dead', async () => {
      const node = fakeNode();
      const { ask } = await openListener(node);
      const board = new AlertBoard((change) => node.publish({ ...change, index: 1 }));
      const subject = aboutGroup(keyOf('orders-b'));
      const now = { monotonicMs: 0, wallMs: 0 };
      const shown = async () => {
        const [near] = (await ask(ENDPOINTS.route, '/v1/routes/orders?idc=idc-b')).groups;
        return [near?.writable, near?.outage];
      };
      assert.deepEqual(await shown(), [true, undefined]);
      board.raise('unprovable', subject, 'The master is dead.', now);
      assert.deepEqual(await shown(), [false, 'unprovable']);
      board.clear('unprovable', subject);
      assert.deepEqual(await shown(), [true, undefined]);
      board.raise('shortage', subject, 'The slaves are away.', now);
      assert.deepEqual(await shown(), [true, 'shortage']);
    });

    it('places a client that names no IDC by its address; the witness site and strangers are near to nothing', async () => {
      let place: SiteName | null = siteName('idc-b');
      const { ask } = await openListener(fakeNode(), (address) => {
        assert.equal(address, '127.0.0.1');
        return place;
      });
      const near = async () => {
        const { groups } = await ask(ENDPOINTS.route, '/v1/routes/orders');
        return groups.filter((group) => group.near).map(({ group }) => group);
      };
      assert.deepEqual(await near(), ['orders-b']);
      place = siteName('idc-a');
      assert.deepEqual(await near(), ['orders-a']);
      place = siteName('witness');
      assert.deepEqual(await near(), []);
      place = null;
      assert.deepEqual(await near(), []);
    });

    it('refuses unknown topics and IDCs, bad names and unknown parameters, also when asked again', async () => {
      const { refusal } = await openListener();
      for (const _ of [1, 2]) {
        assert.equal((await refusal('unknownTopic', '/v1/routes/none?idc=idc-a')).field, 'topic');
        assert.match((await refusal('unknownSite', '/v1/routes/orders?idc=idc-z')).expected ?? '', /idc-a/);
        await refusal('unknownSite', '/v1/routes/orders?idc=witness');
        assert.equal((await refusal('invalidRequest', '/v1/routes/orders?idc=')).field, 'idc');
        assert.equal((await refusal('invalidRequest', '/v1/routes/orders?idc=idc-a&idc=idc-b')).field, 'idc');
        assert.equal((await refusal('invalidRequest', '/v1/routes/orders?site=idc-a')).field, 'site');
        assert.equal((await refusal('invalidRequest', '/v1/routes/a%20b')).field, 'topic');
        assert.match(
          (await refusal('invalidRequest', '/v1/routes/orders?consistency=strong')).expected ?? '',
          /linearizable/,
        );
      }
    });

    it('waits for a read barrier where the client asks for it, each time', async () => {
      const { ask, refusal, node } = await openListener();
      const path = '/v1/routes/orders?idc=idc-a&consistency=linearizable';
      node.current = false;
      node.answer = () => accepted({ kind: 'current', index: 1 });
      assert.equal((await ask(ENDPOINTS.route, path)).stale, false);
      await ask(ENDPOINTS.route, path);
      assert.equal(node.submitted.length, 2);
      node.answer = () => refused('noLeader', 'None.');
      await refusal('noLeader', path);
    });
  });

  /** Route answers over a node that counts how often its state is read. */
  function countingAnswers(limit?: number) {
    const reads = { count: 0 };
    class CountingNode extends FakeNode {
      override state = (): typeof this.store => {
        reads.count += 1;
        return this.store;
      };
    }
    const node = new CountingNode();
    Object.assign(node.store, fakeNode().store satisfies MetadataState);
    const ports: HttpListenerPorts = {
      version: '1.2.3',
      nodeAlerts: () => [],
      peers: () => new Map(),
      nodeApi: node,
      clock: { now: () => ({ monotonicMs: 0, wallMs: 0 }) },
      timers: systemTimers,
      guard: roomyGuard(),
      rocketmqAccess: null,
      governance: IDLE_GOVERNANCE,
      sealPassword: null,
      nodes: () => [],
      sentinels: new FakeSentinels(),
      idcOfAddress: () => null,
      tails: async () => null,
      metrics: async () => ({ contentType: '', bytes: Buffer.alloc(0) }),
      onBug: (error) => assert.fail(error),
    };
    const answers = new RouteAnswers(ports, new RouteNews(node), limit);
    const get = async (url: string) => {
      const ready = answers.ready(url, '127.0.0.1');
      if (ready !== null) return { ready: true, route: routeAnswerSchema.parse(JSON.parse(ready.text)) };
      const topic = url.split('?')[0]?.slice('/v1/routes/'.length);
      const answer = await answers.answer(url, { topic }, '127.0.0.1');
      assert.ok(answer.ok);
      return { ready: false, route: routeAnswerSchema.parse(JSON.parse(answer.value.text)) };
    };
    return { node, answers, get, reads };
  }

  describe('route answers', () => {
    const url = '/v1/routes/orders?idc=idc-a';

    it('sends the same bytes again without a look at the state', async () => {
      const { get, reads } = countingAnswers();
      assert.equal((await get(url)).ready, false);
      const { count } = reads;
      assert.equal((await get(url)).ready, true);
      assert.equal(reads.count, count);
    });

    it('says how many bytes it sends, which are not always as many as letters', async () => {
      const { get, answers } = countingAnswers();
      await get(url);
      const ready = answers.ready(url, '127.0.0.1');
      assert.equal(ready?.byteLength, new TextEncoder().encode(ready?.text).length);
    });

    it('works a route out anew when anything that it depends on was applied', async () => {
      const { get, node } = countingAnswers();
      const before = await get(url);
      must(
        node.apply({
          type: 'group.set',
          key: keyOf('orders-a'),
          policy: 'all',
          onShortage: 'block',
          timeFenceSeconds: null,
          detectionMs: null,
          cooldownMs: null,
          by: 'operator',
          wallMs: 0,
        }),
      );
      const after = await get(url);
      assert.equal(after.ready, false);
      assert.equal(after.route.groups[0]?.write?.policy, 'all');
      assert.ok(after.route.revision.index > before.route.revision.index);
      assert.equal((await get(url)).ready, true);
    });

    it("has the topic's rate limit for as long as its application sets one", async () => {
      const { get, node } = countingAnswers();
      const author = { by: 'operator', wallMs: 0 };
      const application = { ...applicationOf('shop', 'S3', []), cluster: clusterName('default') };
      const limitAfter = async (command: Command): Promise<number | undefined> => {
        must(node.apply(command));
        return (await get(url)).route.limitPerSecond;
      };
      const limited = (perSecond: number, cluster = application.cluster): Command => ({
        type: 'application.set',
        application: {
          ...application,
          cluster,
          topics: [{ name: 'orders', bounds: {}, limits: { perSecond } }],
        },
        ...author,
      });
      assert.equal(await limitAfter(limited(7, clusterName('other'))), undefined);
      assert.equal(await limitAfter(limited(500)), 500);
      assert.equal(await limitAfter(limited(200)), 200);
      const { cluster, name } = application;
      assert.equal(await limitAfter({ type: 'application.remove', cluster, name, ...author }), undefined);
    });

    it('keeps its bytes over changes that no route depends on', async () => {
      const { get, node } = countingAnswers();
      await get(url);
      must(node.apply({ type: 'keyValue.set', key: 'a', value: 'b' }));
      assert.equal((await get(url)).ready, true);
    });

    it('says stale as soon as the node cannot confirm that it is current, and no longer than that', async () => {
      const { get, node } = countingAnswers();
      assert.equal((await get(url)).route.stale, false);
      node.current = false;
      assert.equal((await get(url)).route.stale, true);
      node.current = true;
      assert.equal((await get(url)).route.stale, false);
    });

    it('serves answers by address from its memory, too', async () => {
      const { get } = countingAnswers();
      await get('/v1/routes/orders');
      assert.equal((await get('/v1/routes/orders')).ready, true);
    });

    it('remembers no more than its limit, the newest of them, and no endless URLs', async () => {
      const { get, answers, node } = countingAnswers(3);
      addActiveGroup(node, 'orders-c', ['idc-a'], 7_301);
      for (const query of [
        'idc=idc-a',
        'idc=idc-b',
        'cluster=default&idc=idc-a',
        'cluster=default&idc=idc-b',
      ]) {
        await get(`/v1/routes/orders?${query}`);
      }
      assert.equal(answers.size, 3);
      assert.equal((await get('/v1/routes/orders?cluster=default&idc=idc-b')).ready, true);
      assert.equal((await get('/v1/routes/orders?idc=idc-a')).ready, false);
      const long = `/v1/routes/orders?idc=${'%69'.repeat(1)}dc-a${'&'.repeat(600)}`;
      await get(long);
      assert.equal((await get(long)).ready, false);
    });
  });
});

describe('route news', () => {
  const TOPIC = { cluster: clusterName('default'), topic: topicName('orders') };

  const cleanUps: (() => unknown)[] = [];
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0)) await cleanUp();
  });

  function newsOf(limit?: number) {
    const node = fakeNode();
    const news = new RouteNews(node, limit);
    cleanUps.push(() => news.close());
    const publish = (group: string, index: number): void =>
      node.publish({ type: 'routesChanged', index, group: keyOf(group), epoch: 2 });
    return { node, news, publish };
  }

  /** Whether it has resolved by the end of this turn of the event loop. */
  async function isAnswered(answer: Promise<void>): Promise<boolean> {
    let answered = false;
    void answer.then(() => {
      answered = true;
    });
    await new Promise((done) => setImmediate(done));
    return answered;
  }

  const LONG_MS = 60_000;

  const fencing = (group: string) =>
    ({
      type: 'group.fence',
      key: keyOf(group),
      expectedEpoch: epoch(1),
      epoch: epoch(2),
      reason: 'switchover',
      preferred: null,
      unsafe: false,
      note: '',
      by: 'token-1',
      evidence: [],
      recordId: `${group}-move`,
      wallMs: 5_000,
    }) as const;

  describe('RouteNews', () => {
    it('holds an answer until a group of the topic changes, and no other', async () => {
      const { node, news, publish } = newsOf();
      publish('orders-a', 7);
      publish('orders-b', 7);
      const answer = news.ofTopic(TOPIC, { after: node.routesRevision() + 7, holdMs: LONG_MS });
      publish('elsewhere', 1_000);
      assert.equal(await isAnswered(answer), false);
      publish('orders-b', 1_001);
      assert.equal(await isAnswered(answer), true);
      assert.equal(news.held, 0);
    });

    it('holds nothing where the news has come already, or may have', async () => {
      const { node, news, publish } = newsOf();
      const revision = node.routesRevision();
      assert.ok(revision > 0);
      assert.equal(await isAnswered(news.ofTopic(TOPIC, { after: revision - 1, holdMs: LONG_MS })), true);
      publish('orders-a', revision);
      assert.equal(await isAnswered(news.ofTopic(TOPIC, { after: revision - 1, holdMs: LONG_MS })), true);
      assert.equal(await isAnswered(news.ofTopic(TOPIC, { after: revision, holdMs: LONG_MS })), false);
    });

    it('holds an answer although a group has changed in a way that no route shows', async () => {
      const { node, news, publish } = newsOf();
      const after = node.routesRevision();
      publish('orders-a', after + 5);
      assert.equal(await isAnswered(news.ofTopic(TOPIC, { after, holdMs: LONG_MS })), false);
    });

    it('holds on while no group of the topic can be written to, whatever changes on the way', async () => {
      const { node, news, publish } = newsOf();
      for (const name of ['orders-a', 'orders-b'] as const) must(node.apply(fencing(name)));
      const after = node.routesRevision() - 2;
      const answer = news.ofTopic(TOPIC, { after, holdMs: LONG_MS });
      publish('orders-a', after + 1);
      publish('orders-b', after + 2);
      assert.equal(await isAnswered(answer), false);
      node.store.groups.set(
        keyOf('orders-b'),
        fakeNode().store.groups.get(keyOf('orders-b')) ?? assert.fail(),
      );
      publish('orders-b', after + 3);
      assert.equal(await isAnswered(answer), true);
    });

    it('goes on holding while the node catches up with what its client has heard of elsewhere', async () => {
      const { node, news, publish } = newsOf();
      const known = node.routesRevision() + 3;
      publish('orders-a', known - 2);
      publish('orders-b', known - 2);
      const answer = news.ofTopic(TOPIC, { after: known, holdMs: LONG_MS });
      publish('orders-a', known - 1);
      publish('orders-a', known);
      assert.equal(await isAnswered(answer), false);
      publish('orders-a', known + 1);
      assert.equal(await isAnswered(answer), true);
    });

    it('holds for no longer than it was asked to', async () => {
      const { node, news } = newsOf();
      const startedMs = performance.now();
      await news.ofTopic(TOPIC, { after: node.routesRevision(), holdMs: 30 });
      assert.ok(performance.now() - startedMs >= 25);
      assert.equal(news.held, 0);
    });

    it('holds it too while there is no leader, so that the first decision of the next one is heard at once', async () => {
      const { node, news, publish } = newsOf();
      publish('orders-a', 3);
      publish('orders-b', 3);
      node.current = false;
      const answer = news.ofTopic(TOPIC, { after: node.routesRevision() + 3, holdMs: LONG_MS });
      assert.equal(await isAnswered(answer), false);
      publish('orders-a', node.routesRevision() + 4);
      assert.equal(await isAnswered(answer), true);
    });

    it('holds nothing for a topic that is none, and beyond its limit', async () => {
      const { node, news } = newsOf(1);
      const after = node.routesRevision();
      const held = news.ofTopic(TOPIC, { after, holdMs: LONG_MS });
      assert.equal(await isAnswered(held), false);
      assert.equal(await isAnswered(news.ofTopic(TOPIC, { after, holdMs: LONG_MS })), true);
      assert.equal(news.held, 1);
      const nobody = { ...TOPIC, topic: topicName('nobody') };
      assert.equal(await isAnswered(newsOf().news.ofTopic(nobody, { after, holdMs: LONG_MS })), true);
    });

    it('answers what it holds when it closes', async () => {
      const { node, news } = newsOf();
      const answer = news.ofTopic(TOPIC, { after: node.routesRevision(), holdMs: LONG_MS });
      news.close();
      assert.equal(await isAnswered(answer), true);
    });
  });

  describe('GET /v1/routes/:topic with after and holdMs', () => {
    it('answers when the group changes, with the newest route', async () => {
      const { node, url } = await openListener();
      const after = node.routesRevision();
      const asked = fetch(`${url}/v1/routes/orders?cluster=default&idc=idc-a&after=${after}&holdMs=10000`);
      const first = await Promise.race([asked, new Promise((done) => setTimeout(done, 50, 'held'))]);
      assert.equal(first, 'held');
      node.publish({ type: 'routesChanged', index: after + 1, group: keyOf('orders-a'), epoch: 2 });
      const response = await asked;
      assert.equal(response.status, 200);
      routeAnswerSchema.parse(await response.json());
    });

    it('is not remembered, so that the next one is held as well', async () => {
      const { node, url } = await openListener();
      const path = `${url}/v1/routes/orders?cluster=default&after=${node.routesRevision()}&holdMs=40`;
      for (let turn = 0; turn < 2; turn += 1) {
        const startedMs = performance.now();
        assert.equal((await fetch(path)).status, 200);
        assert.ok(performance.now() - startedMs >= 35);
      }
    });

    it('refuses a time that is too long, or no index', async () => {
      const { url } = await openListener();
      for (const query of ['after=1&holdMs=10001', 'after=x&holdMs=1']) {
        const response = await fetch(`${url}/v1/routes/orders?cluster=default&${query}`);
        assert.equal(response.status, 400, query);
      }
    });
  });
});
