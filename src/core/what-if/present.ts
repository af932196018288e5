/** What a forecast starts from: the pollux nodes and the servers, as one node sees them at one moment. */

import type { ServerReport } from '../detection/evidence.ts';
import type { BrokerPeriods } from '../leader/messages.ts';
import type { ClusterName, GroupKey, GroupName, NodeName, SiteName } from '../primitives/identifiers.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { LossRisk } from '../state/rocketmq/predictions.ts';
import type { ReadinessGap } from '../state/rocketmq/readiness.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';

export type Timing = { readonly electionTimeoutMs: number; readonly probeIntervalMs: number };

export type NodeView = {
  readonly node: NodeName;
  readonly site: SiteName;
  readonly isUp: boolean;
  /** The nodes that are up, but from which this node receives nothing. */
  readonly unheard: readonly NodeName[];
};

/** An immutable copy of the nodes' state, so that a forecast may run over several turns of the event loop. */
export type Present = Timing &
  Pick<MetadataState, 'stops' | 'sites' | 'history' | 'brokerSetHistory'> & {
    /** IDCs that are evacuated, or are being evacuated. */
    readonly avoided: ReadonlySet<SiteName>;
    readonly nodes: readonly NodeView[];
    readonly leader: NodeName | null;
    readonly wallMs: number;
  };

type NodesSeen = {
  readonly nodes: readonly (Omit<NodeView, 'isUp'> & {
    readonly state: string;
    readonly isLearner?: boolean;
  })[];
};

/**
 * Builds the starting point of a forecast. A node whose state is still unknown counts as up, as it does in the status.
 * A learner is left out, because it counts for no majority.
 */
export const presentOf = (
  state: Pick<MetadataState, 'stops' | 'sites' | 'idcStates' | 'history' | 'brokerSetHistory'>,
  { nodes }: NodesSeen,
  leader: NodeName | null,
  { electionTimeoutMs, probeIntervalMs }: Timing,
  wallMs: number,
): Present => ({
  electionTimeoutMs,
  probeIntervalMs,
  stops: state.stops,
  sites: state.sites,
  history: state.history,
  brokerSetHistory: state.brokerSetHistory,
  avoided: new Set(state.idcStates.keys()),
  nodes: nodes.flatMap(({ node, site, state, unheard, isLearner }) =>
    isLearner ? [] : { node, site, isUp: state !== 'silent', unheard },
  ),
  leader,
  wallMs,
});

export type ServerView = {
  /** A replica's id, or `set#id` of a RocketMQ broker. */
  readonly id: string;
  readonly site: SiteName | null;
  readonly address: string;
  readonly isUp: boolean;
  /** The nodes whose probes the server answers. */
  readonly reachedBy: readonly NodeName[];
  /** The latest report, if this is a server of a broker group. */
  readonly report: ServerReport | null;
  /** The latest heartbeat, if this is a RocketMQ broker. */
  readonly heartbeat: {
    readonly epoch: number;
    readonly maxOffset: bigint;
    readonly priority: number | null;
  } | null;
  /** The heartbeat and poll periods, if this is a RocketMQ broker that sends heartbeats. */
  readonly periods?: BrokerPeriods | null;
  /** Why this RocketMQ broker cannot be elected, as a clause that begins with "it". */
  readonly objection?: string | undefined;
  /** What this RocketMQ broker would lack as the master. */
  readonly gaps?: readonly ReadinessGap[] | undefined;
};

type Seen = {
  readonly servers: readonly ServerView[];
  /** The master's write rate. Null or absent if it is not measured. */
  readonly bytesPerSecond?: number | null;
};

export type Named = { readonly key: GroupKey; readonly cluster: ClusterName; readonly name: GroupName };

export type ForecastGroupView = Seen & { readonly kind: 'group'; readonly group: BrokerGroup };
export type BrokerSetView = Seen & {
  readonly kind: 'brokerSet';
  readonly set: BrokerSet;
  /** Some of the set's brokers refuse pollux's requests, or no node reaches them. */
  readonly isUnaskable?: boolean;
  /** Why the replacement of the present master can lose messages. */
  readonly lossRisks: readonly LossRisk[];
  /** The nodes drop the last slave only if the master waits for their consent. */
  readonly waitsForConsent: boolean;
};
/** A RocketMQ broker set for which pollux is only the name server, and not the controller. */
type RoutesOnlyView = Seen & {
  readonly kind: 'routesOnly';
  readonly set: Named;
  readonly master: string | null;
};

export type View = ForecastGroupView | BrokerSetView | RoutesOnlyView;

export const namesOf = (view: View): Named => (view.kind === 'group' ? view.group : view.set);

export const brokerIdText = ({ name }: Pick<Named, 'name'>, id: number): string => `${name}#${id}`;

export const serverOf = ({ servers }: Seen, id: string | null): ServerView | null =>
  servers.find((server) => server.id === id) ?? null;

export function masterIn(view: View): ServerView | null {
  if (view.kind === 'group') return serverOf(view, view.group.master);
  if (view.kind === 'routesOnly') return serverOf(view, view.master);
  return view.set.master === null ? null : serverOf(view, brokerIdText(view.set, view.set.master));
}
