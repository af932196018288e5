/** Tags on every kind of broker, and between our clients and stock Java clients. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { post, startGateway } from '../../support/gateway.ts';
import { taken } from '../../support/ground.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import { COLD_BROKER } from '../conditions.ts';
import type { Check } from '../governance/results.ts';
import { type Access, type Got, gatewayAccess, type Letter, sdkAccess } from './access.ts';
import { checked, type Ground, KINDS, PLACES } from './ground.ts';

const TAGS = ['paid', '已发货'];
const body = Buffer.from('x');
const namesOf = (got: readonly Got[]): string[] =>
  [...new Set(got.map(({ tag, key }) => `${tag}/${key}`))].sort();

/** The first send to a broker that has just started may time out. Duplicates do not disturb these checks. */
const deliver = (access: Access, topic: string, letters: readonly Letter[]) =>
  repeatOn([COLD_BROKER], async () => {
    assert.deepEqual([...new Set(await access.send(topic, letters))], ['acknowledged']);
  });

async function filters({ redis: { admin } }: Ground, access: Access, topic: string): Promise<void> {
  const got: Got[] = [];
  const stop = access.consume(topic, (one) => void got.push(one), TAGS);
  try {
    // The last messages are filtered out, and must not stay as a backlog.
    const letters = ['paid', 'viewed', '已发货', 'viewed', undefined].map((tag) => ({
      body,
      key: 'k',
      ...(tag && { tag }),
    }));
    await deliver(access, topic, letters);
    await eventually('the tagged messages arrive', async () => namesOf(got).length >= TAGS.length);
    await eventually('the others are skipped', async () => {
      const [row] = taken(await admin.call('backlogList', { query: { topic } }), 'the backlog').backlogs;
      assert.deepEqual(
        row?.consumerGroups.map(({ unread, pending }) => unread + pending),
        [0],
      );
      return (row?.messages ?? 0) >= letters.length;
    });
    assert.deepEqual(namesOf(got), ['paid/k', '已发货/k']);
  } finally {
    await stop();
  }
}

async function besideJava(
  ground: Ground,
  [sdk, gateway]: readonly [Access, Access],
  url: string,
): Promise<void> {
  const topic = 'tags-java';
  const java = ground.rocketmq.agents['idc-b'];
  const { admin, tier } = ground.redis;
  const got: Got[] = [];
  const stop = gateway.consume(topic, (one) => void got.push(one), ['paid']);
  try {
    for (const access of [sdk, gateway])
      await deliver(
        access,
        topic,
        ['viewed', 'paid'].map((tag) => ({
          body,
          tag,
          id: `${access.name}-${tag}`,
          key: `客户 ${access.name}`,
        })),
      );
    for (const tag of ['viewed', 'paid']) await java.ask('features', 'send', topic, tag, 'java');
    const subscribedWallMs = Date.now();
    await java.ask('features', 'subscribe', 'tags-stock', topic, 'paid');
    const wanted = ['paid/java', 'paid/客户 gateway', 'paid/客户 sdk'];
    await eventually('both sides get the tags and keys that were sent', async () => {
      const seen = (await java.ask('features', 'seen')) as string[];
      assert.deepEqual([[...new Set(seen)].sort(), namesOf(got)], [wanted, wanted]);
      return true;
    });
    const other = await post(`${url}/v1/topics/${topic}/consumer-groups/${topic}/receive`, tier.token, {
      tags: ['viewed'],
    });
    assert.match(`${other.status} ${JSON.stringify(other.json)}`, /^400 .*reads the tags paid here/);
    await eventually("a search by the SDK's id tells when Java consumed it", async () => {
      const [found] = taken(
        await admin.call('messageSearch', { body: { topic, text: 'sdk-paid' } }),
        'the search',
      ).messages;
      const { consumedWallMs = 0 } =
        found?.deliveries.find(({ consumerGroup }) => consumerGroup === 'tags-stock') ?? {};
      assert.ok(consumedWallMs >= subscribedWallMs && consumedWallMs <= Date.now(), JSON.stringify(found));
      return true;
    });
  } finally {
    await Promise.allSettled([stop(), java.ask('features', 'leave')]);
  }
}

export async function tagsPass(ground: Ground): Promise<Check[]> {
  const { tier } = ground.redis;
  const gateway = await startGateway(tier, '--brokers-file', ground.kafka.brokersFile);
  const accesses = [sdkAccess(ground), gatewayAccess(gateway.url, tier.token)] as const;
  const cases = accesses.flatMap((access) =>
    KINDS.map((kind) => ({ access, kind, topic: `tags-${kind}-${access.name}` })),
  );
  const all = [...cases, { access: accesses[1], kind: 'rocketmq', topic: 'tags-java' } as const];
  try {
    await ground.apply('tags', {
      topics: Object.fromEntries(
        all.map(({ topic, kind, access }) => [
          topic,
          { queues: { [PLACES[kind]]: 1 }, order: access.name === 'sdk' },
        ]),
      ),
      consumerGroups: Object.fromEntries(all.map(({ topic }) => [topic, { topics: [topic] }])),
    });
    return await Promise.all([
      ...cases.map(({ access, kind, topic }) =>
        checked(`${kind}: the ${access.name} subscribes by tags`, () => filters(ground, access, topic)),
      ),
      checked(
        'tags and keys pass both ways between Java and our clients, and a trace tells the time of consumption',
        () => besideJava(ground, accesses, gateway.url),
      ),
    ]);
  } finally {
    await Promise.all([gateway.process.kill(), accesses[0].close()]);
  }
}
