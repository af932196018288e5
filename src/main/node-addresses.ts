/** Where the nodes are reached: as the replicated state says, or as the configuration file does until the state knows. */
import { nodeName, siteName } from '../core/primitives/identifiers.ts';
import type { MetadataState, TierMember } from '../core/state/state.ts';
import type { Configuration } from './config.ts';

/** The tier's members, or the nodes of the file before the tier is known. */
export function addressedNodes(
  { nodes }: Pick<Configuration, 'nodes'>,
  { members }: Pick<MetadataState, 'members'>,
): readonly TierMember[] {
  const configured = nodes.map(
    ({ name, site, http, ...addresses }): TierMember => ({
      name: nodeName(name),
      site: siteName(site),
      httpUrl: http,
      addresses,
    }),
  );
  if (members.size === 0) return configured;
  return [...members.values()].map((member) => {
    const inFile = member.addresses === undefined && configured.find(({ name }) => name === member.name);
    return inFile ? { ...member, ...inFile, site: member.site } : member;
  });
}
