/** What a team does every day on Kafka, beside stock clients. No case stops a broker, so one broker is enough. */
import { describe, test } from 'node:test';
import { lookEvery } from '../../../support/eventually.ts';
import { longFile } from '../../../support/long.ts';
import { sharedSetUp } from '../../../support/shared-set-up.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { PLACES, startKafkaGround } from '../ground.ts';
import { INTERFERENCE_CASES } from './interference.ts';
import { losesGrant, plansAdoption, REPORT_CASES } from './reports.ts';
import { RESEND_CASES } from './resends.ts';
import { stageOf } from './stage.ts';

longFile('topics');

const CASES_AT_ONCE = 3;
/** The tests poll slowly, because most polls make a node send requests to the broker. */
const LOOK_EVERY_MS = 1_000;

/** Share groups and streams groups are previews in Kafka 4.1. */
const WITH_PREVIEWS = {
  'unstable.api.versions.enable': true,
  'unstable.feature.versions.enable': true,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 1,
  'share.coordinator.state.topic.min.isr': 1,
};

describe('a tier with one Kafka broker', NEEDS_JAVA, () => {
  const shared = sharedSetUp(async () => {
    await fetchedJars();
    const ground = await startKafkaGround(progress, { idcs: ['idc-a'], settings: WITH_PREVIEWS });
    lookEvery(LOOK_EVERY_MS);
    return ground;
  });

  describe('side by side', { concurrency: CASES_AT_ONCE }, () => {
    for (const [topic, [what, queues, work]] of Object.entries({
      ...REPORT_CASES,
      ...RESEND_CASES,
      ...INTERFERENCE_CASES,
    }))
      test(`${topic}: ${what}`, async () => {
        const stage = stageOf(await shared.get(), topic);
        await stage.declare(topic, {
          topics: [{ name: topic, queues: { [PLACES.kafka]: queues } }],
          consumerGroups: [{ name: topic, topics: [topic], retry: { maxAttempts: 1 } }],
        });
        await stage.flowIs('the topic is sampled', /^0 /);
        await work(stage);
      });
  });

  test('adopted: a plan says adopt for what Kafka has already', async () => {
    await plansAdoption(stageOf(await shared.get(), 'adopted'));
  });

  // This test comes last, because it makes the tier enforce grants.
  test("granted: a lost grant is the backlog's cause, and its owner's alert", async () => {
    await losesGrant(stageOf(await shared.get(), 'granted'));
  });
});
