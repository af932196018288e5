/** The hosts of brokers that the tier already knew when `rocketmq.brokerRanges` came to exclude them, as at the upgrade from 0.6.0. */
import { z } from 'zod';
import { isHostName, splitAddress } from '../../primitives/address.ts';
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
  if (inherited.length >= LIMITS.inheritedHostsPerSet)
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

type HostOfSet = Replicated<typeof inheritedHostSchema> & { readonly name: GroupName };

/**
 * The hosts that a successor of this tier has to inherit. A tier that admits every host has stored none, so its brokers with
 * fixed roles count with the hosts of their registered addresses.
 */
export function hostsToRestore(state: MetadataState): readonly HostOfSet[] {
  if (!admitsEveryHost(state))
    return [...state.inheritedHosts].flatMap(([name, hosts]) => hosts.map((one) => ({ name, ...one })));
  return [...state.registrations.values()]
    .filter(({ name, address }) => !state.brokerSets.has(name) && !isHostName(address))
    .map(({ name, address }) => ({ name, address, host: splitAddress(address).host }));
}

export const INHERITED_HOST_COMMANDS = [
  commandRule(brokerSetInheritHostSchema, brokerSetInheritHost, 'nothing', { command: HOSTS_LEVEL }),
] as const;
