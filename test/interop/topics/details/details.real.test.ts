/** The details of topics, consumer groups and brokers, and the search in bodies, on each kind of broker beside stock clients. */
import { describe, test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import { startBrowser } from '../../../support/browser.ts';
import { signedInUser } from '../../../support/console-user.ts';
import { prepareGround } from '../../../support/ground.ts';
import { longFile } from '../../../support/long.ts';
import { sharedSetUp } from '../../../support/shared-set-up.ts';
import { NEEDS_JAVA } from '../../java-suite.ts';
import { type Kind, PLACES } from '../ground.ts';
import { STOCK_CLIENTS } from '../stock.ts';
import * as answers from './answers.ts';
import * as pages from './pages.ts';
import { prepareStage, type Stage, startOneBrokerSet, startOneKafkaBroker, type Viewer } from './stage.ts';

longFile('topics');

/**
 * Declares the cases that all kinds of broker share. `checkTopic` makes the checks that are specific to this kind, and
 * calls `seePage` when the topic's page in the console has the most to show.
 */
function testKind(
  kind: Kind,
  prepare: () => Promise<Stage>,
  checkTopic: (stage: Stage, seePage: () => Promise<void>) => Promise<void>,
) {
  const shared = sharedSetUp(prepare);
  const browser = sharedSetUp(async () =>
    startBrowser(new URL((await shared.get()).tier.nodes[0].httpUrl).hostname),
  );
  async function browseAs(viewer: Viewer, work: typeof pages.topicPageShows): Promise<void> {
    const stage = await shared.get();
    const user = await signedInUser(await browser.get(), stage.tier.nodes[0].httpUrl, stage.tokenFor(viewer));
    await work(user, stage).finally(() => user.page.close());
  }
  // This test comes first, because the other cases write and read further messages.
  test(`offsets-${kind}: they are where the stock consumer has left them`, async () => {
    await answers.offsetsAreTrue(await shared.get());
  });
  test(`member-${kind}: a stock member is described, and holds its queue`, async () => {
    const stage = await shared.get();
    const leave = await stage.stock.join(stage.topic);
    try {
      await answers.stockMemberIsDescribed(stage);
      await browseAs('owner', pages.groupPageShows);
    } finally {
      await leave();
    }
  });
  test(`topic-${kind}: its writes over time, and what its brokers know of it`, async () => {
    const stage = await shared.get();
    await answers.writesHaveHistory(stage);
    await checkTopic(stage, () => browseAs('owner', pages.topicPageShows));
  });
  test(`order-${kind}: only the owner finds it by a number in its body`, async () => {
    await browseAs('owner', pages.ownerFindsOrder);
    await browseAs('spy', pages.spyFindsNothing);
  });
  return { getStage: shared.get, browseAs };
}

describe('a tier with one Redis group', () => {
  const ground = sharedSetUp(() =>
    prepareGround({ layout: [{ group: PLACES.streams, sites: ['idc-a', 'idc-b'] }] }),
  );
  const { getStage } = testKind(
    'streams',
    () => ground.get().then((redis) => prepareStage(redis.tier, STOCK_CLIENTS.streams({ redis }))),
    (stage, seePage) => answers.streamsKnowNoProducers(stage).then(seePage),
  );
  test('sdk-streams: a member of the SDK is listed once, with its version', async () => {
    await answers.sdkMemberIsDescribed(await getStage());
  });
});

describe('a tier with one Kafka broker', NEEDS_JAVA, () => {
  const ground = sharedSetUp(startOneKafkaBroker);
  const { getStage } = testKind(
    'kafka',
    () => ground.get().then((started) => prepareStage(started.redis.tier, STOCK_CLIENTS.kafka(started))),
    async (stage, seePage) => answers.kafkaDescribesTopic(stage, (await ground.get()).kafka, seePage),
  );
  test('sdk-kafka: a member of the SDK is listed once, with its version', async () => {
    await answers.sdkMemberIsDescribed(await getStage(), (await ground.get()).kafka.login);
  });
});

describe('a tier with a RocketMQ master and its slave', NEEDS_JAVA, () => {
  const ground = sharedSetUp(startOneBrokerSet);
  const { getStage, browseAs } = testKind(
    'rocketmq',
    () =>
      ground
        .get()
        .then((rocketmq) =>
          prepareStage(must(rocketmq.tier.pollux, 'the tier is ours'), STOCK_CLIENTS.rocketmq({ rocketmq })),
        ),
    async (stage, seePage) => answers.rocketmqNamesProducers(stage, await ground.get()).then(seePage),
  );
  test('brokers: settings that differ are marked, and no secret is shown', async () => {
    await answers.brokersAreCompared(await getStage(), await ground.get());
    await browseAs('operator', pages.brokerPageShows);
  });
  test('frozen: a master that does not answer does not hide its slave', async () => {
    await answers.frozenMasterHidesNoSlave(await getStage());
  });
});
