/**
 * Answers requests for the details of topics, consumer groups and brokers. Callers that ask for the same details share
 * one request to the brokers.
 */
import pLimit, { type LimitFunction } from 'p-limit';
import {
  type BrokerConfig,
  judgeMoves,
  judgeSets,
  type ReadSet,
  summariseMoves,
  summariseSets,
} from '../../core/broker-config/running-brokers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Holder } from '../../core/state/topic-view.ts';
import { placeKey } from '../brokers/host.ts';
import type { SampleOrder, TopicBroker } from '../brokers/port.ts';
import {
  type BrokerDetails,
  type ConsumerDetails,
  DETAIL_LIMITS,
  type DetailViews,
  joinConsumerDetails,
  joinTopicDetails,
  type SetToRead,
  type TopicDetails,
} from '../topics/details.ts';
import { sampleJobOf } from '../topics/samples.ts';
import type { FeaturePorts } from './feature.ts';
import { isDoneWithin } from './shared-results.ts';

type DetailPorts = Pick<FeaturePorts, 'withBrokers'> & {
  readonly results: Pick<FeaturePorts['results'], 'lastFinding'>;
};

type ReadingLimits = Readonly<Record<'readings' | 'readingsAtOnce', number>>;

/**
 * Caches each result for a short time. Failures are cached too, so that a broker in trouble is not asked more often
 * than a healthy one.
 */
class SharedReadings<Value> {
  readonly #ports: DetailPorts;
  readonly #readings = new Map<string, Promise<Result<Value>>>();
  readonly #limits: ReadingLimits;
  readonly #limit: LimitFunction;

  constructor(ports: DetailPorts, limits: ReadingLimits = DETAIL_LIMITS) {
    this.#ports = ports;
    this.#limits = limits;
    this.#limit = pLimit(limits.readingsAtOnce);
  }

  async read(
    key: string,
    { kind, group }: Holder,
    ask: (broker: TopicBroker) => Promise<Result<Value>>,
  ): Promise<Result<Value>> {
    let reading = this.#readings.get(key);
    if (reading === undefined) {
      if (this.#readings.size >= this.#limits.readings)
        return refused('overloaded', 'This node has too many requests for details. Try again shortly.');
      reading = this.#limit(() => this.#ports.withBrokers((brokerOf) => ask(brokerOf(kind)))).finally(() => {
        setTimeout(() => this.#readings.delete(key), DETAIL_LIMITS.keptMs).unref();
      });
      this.#readings.set(key, reading);
    }
    return (await isDoneWithin(reading, DETAIL_LIMITS.answerWithinMs))
      ? reading
      : refused('brokerUnreachable', `The brokers of ${group} have not answered in time.`);
  }
}

const refuseSettings = ({ group }: Holder): Result<never> =>
  refused('invalidRequest', `pollux does not read the settings of the brokers of ${group}.`);

async function readSet(
  readings: SharedReadings<BrokerConfig>,
  { holder, brokers }: SetToRead,
): Promise<ReadSet> {
  const read = brokers.map(async (one) => ({
    ...one,
    config: await readings.read(
      `${holder.cluster} ${one.address}`,
      holder,
      async (broker) => broker.brokerConfig?.(holder, one.address) ?? refuseSettings(holder),
    ),
  }));
  return { name: holder.group, brokers: await Promise.all(read) };
}

export function detailViews(ports: DetailPorts): DetailViews {
  const ofTopics = new SharedReadings<TopicDetails>(ports);
  const ofConsumers = new SharedReadings<ConsumerDetails>(ports);
  const ofBrokers = new SharedReadings<BrokerDetails>(ports);
  const ofConfigs = new SharedReadings<BrokerConfig>(ports, DETAIL_LIMITS.configs);
  const readSets = (sets: readonly SetToRead[]) => Promise.all(sets.map((set) => readSet(ofConfigs, set)));
  const earlier: SampleOrder['earlier'] = (holder) => ports.results.lastFinding(sampleJobOf(holder));
  return {
    async topicDetails({ places }) {
      const parts = places.map((place) =>
        ofTopics.read(placeKey(place), place, (broker) => broker.topicDetails(place)),
      );
      return accepted(joinTopicDetails(await Promise.all(parts)));
    },
    async consumerDetails({ places, consumerGroup }) {
      const parts = places.map((place) =>
        ofConsumers.read(`${placeKey(place)} ${consumerGroup}`, place, (broker) =>
          broker.consumerDetails(place, consumerGroup, earlier),
        ),
      );
      return accepted(joinConsumerDetails(await Promise.all(parts)));
    },
    brokerDetails: ({ holder, brokers }) =>
      ofBrokers.read(JSON.stringify(brokers), holder, async (broker) =>
        broker.brokerDetails === undefined
          ? refuseSettings(holder)
          : accepted(await broker.brokerDetails(holder, brokers)),
      ),
    judgeBrokerSets: async ({ sets, showsDetails }) =>
      (showsDetails ? judgeSets : summariseSets)(await readSets(sets)),
    judgeSetMoves: async ({ sets, showsDetails }) =>
      (showsDetails ? judgeMoves : summariseMoves)(await readSets(sets)),
  };
}
