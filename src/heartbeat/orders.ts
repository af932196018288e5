/** Translates a control action into orders: the complete state that a self-registering broker is to take. */

import type { ServerReport } from '../core/detection/evidence.ts';
import type { Heartbeat, HeartbeatOrders } from '../core/leader/requests.ts';
import type { Epoch, ReplicaId } from '../core/primitives/identifiers.ts';
import type { ControlAction, ProducerGrant } from '../core/promotion/control.ts';
import { keepableOf } from '../core/promotion/truncation.ts';
import type { FileAction } from '../core/state/groups/control-by-file.ts';
import { acknowledgingCount } from '../core/state/queries.ts';
import type { BrokerGroup } from '../core/state/state.ts';

export type OrderAction = Exclude<
  ControlAction,
  | FileAction
  | { kind: 'identify' | 'take' | 'inspect' | 'align' | 'check' | 'keepTail' | 'release' | 'upkeep' }
>;

/** A heartbeat's answer without the id of the orders, and without the times that every answer renews. */
export type OrderedState = Omit<HeartbeatOrders, 'orders' | 'nextHeartbeatMs' | 'leaseMs'>;

export type CommittedGroup = Pick<BrokerGroup, 'reigns' | 'syncSets' | 'timeFenceSeconds' | 'detectionMs'>;

/** What this node knows of a broker's group. */
export type HeartbeatGroupView = {
  /** Highest known epoch of the group. */
  readonly epoch: Epoch;
  /** Null while the group is being declared. */
  readonly committed: CommittedGroup | null;
  /** Finds the group's server with this address; null if there is none. */
  readonly replicaAt: (address: string) => ReplicaId | null;
  readonly reportOf: (replica: ReplicaId) => ServerReport | null;
};

type OrderContext = HeartbeatGroupView & {
  /** The last orders that this node gave the broker; null if it gave none. */
  readonly current: OrderedState | null;
  readonly heartbeat: Heartbeat;
};

export const fencedAt = (epoch: Epoch): OrderedState => ({
  role: 'fenced',
  epoch,
  follow: null,
  accept: [],
  history: null,
  acknowledge: null,
  pauseMs: 0,
});

/** The group's time fence, but at least its detection time, so that the lease outlasts a held heartbeat. */
export const leaseOf = ({ committed }: HeartbeatGroupView): number | null =>
  committed === null || committed.timeFenceSeconds === 0
    ? null
    : Math.max(committed.timeFenceSeconds * 1_000, committed.detectionMs);

/** The rule of the granted sync set. Replicas that only catch up are accepted too, but do not count. */
function ruleOf(
  { committed }: HeartbeatGroupView,
  accepted: readonly ReplicaId[],
  producer: ProducerGrant | null,
): OrderedState['acknowledge'] {
  const set = committed?.syncSets.find(({ version }) => version === producer?.syncSetVersion);
  if (set === undefined) return null;
  const from = accepted.filter((id) => set.members.some(({ replica }) => replica === id));
  return { count: acknowledgingCount(set), from };
}

function slaveOf(group: HeartbeatGroupView, address: string): OrderedState | null {
  const replica = group.replicaAt(address);
  if (replica === null) return null;
  const epochs = group.committed?.reigns ?? [];
  const newest = epochs.at(-1);
  const history =
    newest === undefined
      ? null
      : { lineage: newest.lineage, keep: keepableOf(epochs, group.reportOf(newest.master)) };
  return { ...fencedAt(group.epoch), role: 'slave', follow: { replica, address }, history };
}

/** The broker's reported role in the form of orders, for a broker that has no orders from this node. */
export function stateReported(group: HeartbeatGroupView, { role, follows }: ServerReport): OrderedState {
  if (role === 'master') return { ...fencedAt(group.epoch), role };
  return (follows && slaveOf(group, follows.address)) ?? fencedAt(group.epoch);
}

/** The state that an action asks for, or the reason why this broker cannot carry it out. */
export function orderedState(action: OrderAction, context: OrderContext): OrderedState | string {
  const { current, heartbeat } = context;
  switch (action.kind) {
    case 'revoke':
      return fencedAt(context.epoch);
    case 'promote':
    case 'grant': {
      const before: OrderedState =
        action.kind === 'promote'
          ? { ...fencedAt(action.epoch), role: 'master' }
          : (current ?? stateReported(context, heartbeat.report));
      const acknowledge = ruleOf(context, action.members, action.producer);
      return { ...before, accept: action.members, acknowledge, pauseMs: 0 };
    }
    case 'attach': {
      const slave = slaveOf(context, action.masterAddress);
      return slave === null
        ? `no replica of the group is reached at ${action.masterAddress}`
        : { ...slave, accept: current?.accept ?? [] };
    }
    case 'pauseWrites':
    case 'resumeWrites':
      if (heartbeat.kept === undefined) return 'a broker of heartbeat protocol 1 cannot pause writes';
      if (current?.role !== 'master') return 'it has no orders from this leader yet; try again';
      return { ...current, pauseMs: action.kind === 'pauseWrites' ? action.forMs : 0 };
    default:
      return action satisfies never;
  }
}
