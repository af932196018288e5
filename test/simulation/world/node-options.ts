/** What each simulated node is told at its start: the real options, with small logs so that the rare paths come up. */

import type { NodeOptions } from '../../../src/core/node/ports.ts';
import type { RaftLimits, SnapshotMeta } from '../../../src/core/raft/types.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { ELECTION_DELAYS } from '../../../src/main/loop-options.ts';
import type { Standing } from './places.ts';

export type TierTiming = {
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly clockDriftRatio: number;
  readonly requestTimeoutMs: number;
  readonly probeIntervalMs: number;
  readonly entriesBeforeSnapshot: number;
  readonly limits: Partial<RaftLimits>;
  /** The witness campaigns last, as it does in production. Otherwise all nodes have the same chance, which is harder. */
  readonly isWitnessLast?: boolean | undefined;
  /** Inputs that may wait for a disk; the limit that ships where it is left out. */
  readonly inboxInputs?: number | undefined;
  /** The same for a slice of a snapshot. With the one that ships, a simulated snapshot takes a single slice. */
  readonly snapshotSliceBytes?: number | undefined;
};

export type TierOptions = {
  readonly timing: TierTiming;
  /** The feature level at which the tier is founded. The default is the current one. */
  readonly foundingLevel?: number | undefined;
};

export const bootstrapOf = (
  founder: string,
  standings: readonly Standing[],
): NodeOptions['coordinator']['bootstrap'] => ({
  tierId: `tier-of-${founder}`,
  sites: [...new Set(standings.map((standing) => standing.site))].map((name) => ({
    name,
    kind: name === 'witness' ? 'witness' : 'idc',
  })),
  members: standings.map((standing) => ({
    name: standing.node,
    site: standing.site,
    httpUrl: 'http://127.0.0.1:1',
  })),
  token: { id: `token-of-${founder}`, sha256: 'a'.repeat(64), role: 'operator', createdWallMs: 0 },
});

export function nodeOptions(
  { node, site }: Standing,
  standings: readonly Standing[],
  { timing, foundingLevel = FEATURE_LEVEL }: TierOptions,
  admission?: SnapshotMeta,
): NodeOptions {
  const { electionTimeoutMs, heartbeatIntervalMs, clockDriftRatio, limits } = timing;
  return {
    raft: {
      self: node,
      voters: standings.map((standing) => standing.node),
      electionTimeoutMs,
      heartbeatIntervalMs,
      clockDriftRatio,
      limits,
      admission,
      ...(timing.isWitnessLast && { electionDelay: ELECTION_DELAYS[site === 'witness' ? 'witness' : 'idc'] }),
    },
    coordinator: {
      self: node,
      site,
      voters: standings,
      bootstrap: { ...bootstrapOf(node, standings), level: foundingLevel },
      idPrefix: node,
      probeIntervalMs: timing.probeIntervalMs,
    },
    requestTimeoutMs: timing.requestTimeoutMs,
    entriesBeforeSnapshot: timing.entriesBeforeSnapshot,
    ...(timing.snapshotSliceBytes === undefined ? {} : { snapshotSliceBytes: timing.snapshotSliceBytes }),
    ...(timing.inboxInputs === undefined ? {} : { inboxInputs: timing.inboxInputs }),
  };
}
