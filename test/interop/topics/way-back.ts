/** While grants are enforced, a team moves its topic away and back with its own token, and the plans name only real obstacles. */
import assert from 'node:assert/strict';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { addTeam } from '../../real/teams.ts';
import { eventually } from '../../support/eventually.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { checked, type Ground, PLACES } from './ground.ts';
import { STOCK_CLIENTS } from './stock.ts';

/** Declares an application whose topic and consumer group have its name. */
async function teamOn(ground: Ground, name: string, place: string, progress: Progress) {
  const team = await addTeam(ground.redis, name);
  const outputOf = async (running: ReturnType<typeof team.pollux>): Promise<string> => {
    const { code, stdout, stderr } = await running;
    assert.equal(code, 0, stderr + stdout);
    progress(stderr + stdout);
    return stderr + stdout;
  };
  const apply = (ofGroup: object) =>
    outputOf(
      team.apply({
        topics: { [name]: { queues: { [place]: 1 } } },
        consumerGroups: { [name]: { topics: [name], ...ofGroup } },
      }),
    );
  await apply({});
  return {
    token: team.token,
    apply,
    move: (to: string, option: string) => outputOf(team.pollux('topic', 'move', name, '--to', to, option)),
  };
}

async function movesBack(ground: Ground, home: string, away: string, progress: Progress): Promise<void> {
  const topic = `back-to-${home}`;
  const { token, move } = await teamOn(ground, topic, home, progress);
  const client = { nodes: ground.redis.tier.urls, kafka: ground.kafka.login, idc: 'idc-a', token };
  const received = new Set<string>();
  const producer = new Producer({ ...client, application: topic });
  const consumer = new Consumer({
    ...client,
    topic,
    consumerGroup: topic,
    handler: ({ id }) => void received.add(id),
  });
  const deliversOn = async (place: string): Promise<void> => {
    const id = await eventually(`the producer has changed over to ${place}`, async () => {
      const outcome = await producer.send(topic, { body: place });
      return outcome.kind === 'acknowledged' && outcome.group === place && outcome.id;
    });
    await eventually(`the message arrives from ${place}`, () => received.has(id));
  };
  consumer.start();
  try {
    await deliversOn(home);
    for (const to of [away, home]) {
      const output = await move(to, '--no-wait');
      assert.doesNotMatch(output, /cannot follow the move|These stock consumers|takes? over/);
      assert.match(output, new RegExp(`queues:\\n +${to}: 1`));
      await deliversOn(to);
      await eventually(`the move to ${to} ends`, async () => {
        const answer = await ground.redis.admin.call('queueChangeGet', { parameters: { topic } });
        return answer.ok && answer.value.change === null;
      });
    }
  } finally {
    await Promise.all([producer.close(), consumer.close()]);
  }
}

async function namesStockConsumer(ground: Ground, progress: Progress): Promise<void> {
  const topic = 'left-behind';
  const { apply, move } = await teamOn(ground, topic, PLACES.kafka, progress);
  await eventually('the tier has sampled the group', async () => {
    const answer = await ground.redis.admin.call('flowList', { query: { topic } });
    return answer.ok && answer.value.flows.length > 0;
  });
  const leave = await STOCK_CLIENTS.kafka(ground).join(topic);
  try {
    await eventually('the plan names the member that has joined', async () =>
      /These stock consumers stay on the old brokers/.test(await move(PLACES.streams, '--plan')),
    );
    assert.match(await apply({ limits: { perSecond: 2 } }), /These stock consumers .* ignore its limits/);
  } finally {
    await leave();
  }
}

export async function ownersMoveBack(ground: Ground, progress: Progress): Promise<Check[]> {
  const { streams, kafka, rocketmq } = PLACES;
  const trip = (home: string, away: string): Promise<Check> =>
    checked(`an owner moves its topic from ${home} to ${away}, and back`, () =>
      movesBack(ground, home, away, progress),
    );
  await ground.pollux('secure enforce-grants --force');
  const checks = await Promise.all([
    trip(streams, kafka),
    trip(kafka, streams),
    trip(rocketmq, streams),
    checked("plans name Java's consumer on Kafka", () => namesStockConsumer(ground, progress)),
  ]);
  await ground.pollux('secure enforce-grants --off');
  return checks;
}
