/** The hosts outside `rocketmq.brokerRanges` from which a tier heard its brokers before it began to refuse unknown hosts. */
import { z } from 'zod';
import type { GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { groupNameSchema, type Replicated } from '../state-parts.ts';
import { inheritedHostSchema } from './broker-set-state.ts';

const HOSTS_LEVEL = 12;

/** Before its upgrade from 0.6.0 is finished, a tier admits every host, because it cannot store the ones that it knows. */
export const admitsEveryHost = ({ featureLevel }: Pick<MetadataState, 'featureLevel'>): boolean =>
  featureLevel < HOSTS_LEVEL;

const brokerSetInheritHostSchema = inheritedHostSchema.extend({
  type: z.literal('brokerSet.inheritHost'),
  name: groupNameSchema,
});

function brokerSetInheritHost(
  store: MutableMetadata,
  { name, address, host }: Replicated<typeof brokerSetInheritHostSchema>,
): Result<null> {
  const inherited = store.inheritedHosts.get(name) ?? [];
  if (inherited.some((one) => one.address === address && one.host === host)) return accepted(null);
  if (inherited.length >= LIMITS.brokersPerSet * LIMITS.hostsPerBroker)
    return refused('limitReached', `${name} has too many hosts. List them in rocketmq.brokerRanges.`);
  store.inheritedHosts.set(name, [...inherited, { address, host }]);
  return accepted(null);
}

/** The host of a removed broker counts as a new one. */
export function forgetInheritedHosts(
  store: MutableMetadata,
  name: GroupName,
  addresses: readonly string[],
): void {
  const inherited = store.inheritedHosts.get(name);
  if (inherited === undefined) return;
  const left = inherited.filter(({ address }) => !addresses.includes(address));
  if (left.length === 0) store.inheritedHosts.delete(name);
  else store.inheritedHosts.set(name, left);
}

export const INHERITED_HOST_COMMANDS = [
  commandRule(brokerSetInheritHostSchema, brokerSetInheritHost, 'nothing', { command: HOSTS_LEVEL }),
] as const;
