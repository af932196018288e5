/** Takes from the state what the advised settings of a broker depend on. */

import type { SetUp } from '../../broker-config/advised.ts';
import { parseRelease, RECOMMENDED_RELEASE } from '../../broker-config/releases.ts';
import { groupBy } from '../../primitives/lists.ts';
import { releaseOfOrdinal } from '../../primitives/rocketmq-release.ts';
import type { MetadataState } from '../state.ts';
import type { Broker, BrokerSet } from './broker-set-state.ts';

export function setUpOf(
  { registrations, members }: Pick<MetadataState, 'registrations' | 'members'>,
  set: BrokerSet,
  broker: Pick<Broker, 'address' | 'hasPlugIn'>,
): SetUp {
  const brokers = [...set.brokers.values()].filter(({ address }) => address !== '');
  // A broker that is not registered probably runs the release of the others.
  const [ordinal = 0] = [broker, ...brokers].flatMap(
    ({ address }) => registrations.get(address)?.version ?? [],
  );
  return {
    release: parseRelease(releaseOfOrdinal(ordinal) ?? '') ?? RECOMMENDED_RELEASE,
    hasPlugIn: broker.hasPlugIn === true,
    brokersByIdc: [...groupBy(brokers, ({ site }) => site).values()].map((inIdc) => inIdc.length),
    onShortage: set.policy === 'cross-idc' ? set.onShortage : 'degrade',
    nodes: members.size,
  };
}
