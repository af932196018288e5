/** Makes the options of a node's loop from its configuration. */
import { randomBytes } from 'node:crypto';
import type { CoordinatorOptions } from '../core/leader/context.ts';
import type { NodeOptions } from '../core/node/ports.ts';
import { must } from '../core/primitives/assert.ts';
import { nodeName, siteName } from '../core/primitives/identifiers.ts';
import type { SnapshotMeta } from '../core/raft/types.ts';
import { FEATURE_LEVEL } from '../core/state/state-parts.ts';
import type { Configuration } from './config.ts';
import type { ConfiguredNodes, TierVoter } from './membership.ts';
import type { TokenCandidate } from './operator-token.ts';
import { clientPollMsOf } from './settings.ts';

/** How long a client's request waits before it is told that its outcome is unknown. */
const REQUEST_TIMEOUT_MS = 10_000;

/** The witness campaigns after the nodes of the IDCs, so that it wins an election only if none of them can. */
export const ELECTION_DELAYS = { idc: { from: 0, to: 0.6 }, witness: { from: 0.7, to: 1 } } as const;

/** What this process proposes if it founds the tier. */
export type OwnFounding = {
  readonly ownTierId: string;
  readonly candidate: TokenCandidate;
  /** `pollux serve --auto-declare`. Without it, a new tier refuses undeclared consumer groups. */
  readonly autoDeclare: boolean;
};

export function configuredNodes({ node, nodes }: Configuration): ConfiguredNodes {
  return {
    self: nodeName(node),
    nodes: nodes.map(({ name, site }) => ({ node: nodeName(name), site: siteName(site) })),
  };
}

export const ownEntryOf = ({ node, nodes }: Configuration): Configuration['nodes'][number] =>
  must(
    nodes.find(({ name }) => name === node),
    'the schema requires that a node is one of its nodes',
  );

export function loopOptions(
  configuration: Configuration,
  {
    voters,
    admission,
  }: { readonly voters: readonly TierVoter[]; readonly admission: SnapshotMeta | undefined },
  founding: OwnFounding,
): NodeOptions {
  const { entriesBeforeSnapshot, ...timing } = configuration.consensus;
  const { site } = ownEntryOf(configuration);
  const kind = configuration.sites.find(({ name }) => name === site)?.kind ?? 'idc';
  return {
    raft: {
      self: nodeName(configuration.node),
      voters: voters.map(({ node }) => node),
      admission,
      ...timing,
      electionDelay: ELECTION_DELAYS[kind],
    },
    coordinator: coordinatorOptions(configuration, voters, founding),
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    entriesBeforeSnapshot,
  };
}

function coordinatorOptions(
  configuration: Configuration,
  voters: readonly TierVoter[],
  founding: OwnFounding,
): CoordinatorOptions {
  return {
    self: nodeName(configuration.node),
    site: siteName(ownEntryOf(configuration).site),
    voters,
    bootstrap: {
      tierId: founding.ownTierId,
      sites: configuration.sites.map(({ name, kind }) => ({ name: siteName(name), kind })),
      members: configuration.nodes.map(({ name, site, http }) => ({
        name: nodeName(name),
        site: siteName(site),
        httpUrl: http,
      })),
      token: founding.candidate.record,
      level: FEATURE_LEVEL,
      refusesUndeclared: !founding.autoDeclare,
      enforcesGrants: configuration.access.enforceGrants === true,
    },
    idPrefix: randomBytes(4).toString('hex'),
    probeIntervalMs: configuration.redis?.probeIntervalMs ?? 100,
    clientPollMs: clientPollMsOf(configuration),
    probesMoves: configuration.governance.probes.enabled,
  };
}
