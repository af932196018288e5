/** Implements `TopicBroker` for RocketMQ. Each operation opens its own connections to the masters. */

import { refuseOperation } from '../../../core/primitives/broker-kinds.ts';
import { groupName } from '../../../core/primitives/identifiers.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import type { BrokerHost } from '../host.ts';
import type { TopicBroker } from '../port.ts';
import type { SearchPace } from '../search-pace.ts';
import { brokerDetails } from './details/brokers.ts';
import { readBrokerConfig } from './details/config.ts';
import { consumerDetails } from './details/consumers.ts';
import { topicDetails } from './details/producers.ts';
import { atSet } from './messages/at-set.ts';
import { RocketmqLetters } from './messages/dead-letters.ts';
import { replay } from './messages/replay.ts';
import { resendAtSet } from './messages/resend.ts';
import { rocketmqSearch } from './messages/search.ts';
import { send, tail } from './messages/send-and-tail.ts';
import type { PendingCheck } from './pending/orders.ts';
import { probeBrokerSet, probeTopicOf, sendProbe } from './probe.ts';
import { reposition, type TopicAtSet } from './reposition.ts';
import { connectorOf } from './requests.ts';
import { sampleSet } from './sample.ts';
import { isKept, keepClosed, provision, remainder, type SetKeeper, setWritable } from './side.ts';

async function topicsAtSets(
  { node }: BrokerHost,
  places: readonly TopicPlace[],
  consumerGroup: string,
): Promise<Result<TopicAtSet[]>> {
  const found: TopicAtSet[] = [];
  for (const place of places) {
    const { topic } = place;
    const facts = await node.setFacts(place);
    if (!facts.ok) return facts;
    if (facts.value.isStatic)
      return refused('invalidRequest', `${topic} is a static topic; use mqadmin resetOffsetByTime for it.`);
    found.push({
      ...facts.value,
      topic,
      isDeclared: facts.value.declaredGroups.includes(consumerGroup),
      isProxied: facts.value.proxiedGroups.includes(consumerGroup),
    });
  }
  return accepted(found);
}

export const openRocketmq = (
  host: BrokerHost,
  pace: SearchPace,
  keeper: SetKeeper,
  checkPending: PendingCheck,
): TopicBroker => ({
  ...rocketmqSearch(host, pace),
  sample: (holder, order) => sampleSet(host, holder, order),
  async probe({ group }, attempt) {
    const set = await host.node.setBrokers(groupName(group));
    if (!set.ok) return set;
    return connectorOf(host.brokers, set.value.cluster)(set.value.masterAddress, (master) =>
      probeBrokerSet(master, group, host.brokers.clock.now().wallMs, attempt),
    );
  },
  async withProbeWriter({ group }, work) {
    const set = await host.node.setBrokers(groupName(group));
    if (!set.ok) return set;
    return connectorOf(host.brokers, set.value.cluster)(set.value.masterAddress, (master) =>
      work(async () => {
        const { wallMs } = host.brokers.clock.now();
        const sent = await sendProbe(master, probeTopicOf(group), Math.floor(wallMs));
        return sent.ok ? accepted('acknowledged') : sent;
      }),
    );
  },
  provision: (side) => provision(host, keeper, side),
  isKept: (side) => isKept(host, keeper, side),
  setWritable: (side, isWritable) => setWritable(host, keeper, side, isWritable),
  keepClosed: (closing) => keepClosed(host, keeper, closing),
  remainder: (side, upTo, areWritesOver) => remainder(host, checkPending, side, upTo, areWritesOver),
  send: (places, batch) => send(host, places, batch),
  tail: (place, order) => atSet(host, place, (at) => tail(at, order)),
  resend: (place, order) => atSet(host, place, (at) => resendAtSet(at, order)),
  replay: (of, order) => replay(host, of, order),
  async reposition(places, order) {
    const found = await topicsAtSets(host, places, order.consumerGroup);
    return found.ok ? reposition((cluster) => connectorOf(host.brokers, cluster), found.value, order) : found;
  },
  deadLetters: (of, query) => new RocketmqLetters(host, of).list(query),
  deadLetter: (of, id) => new RocketmqLetters(host, of).get(id),
  settleDeadLetters: (of, action, ids) => new RocketmqLetters(host, of).settle(action, ids),
  cancel: async () => refuseOperation('rocketmq', 'manageDelayed'),
  forget: async () => refuseOperation('rocketmq', 'forget'),
  topicDetails: (place) => atSet(host, place, (at) => topicDetails(at, host.brokers)),
  consumerDetails: (place, consumerGroup, earlier) =>
    atSet(host, place, (at) => consumerDetails(host, at, consumerGroup, earlier)),
  brokerDetails: ({ cluster }, brokers) => brokerDetails(connectorOf(host.brokers, cluster), brokers),
  brokerConfig: ({ cluster }, address) => connectorOf(host.brokers, cluster)(address, readBrokerConfig),
  close: () => undefined,
});
