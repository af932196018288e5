/** Look-ups about drills that several folders need. */
import {
  type Epoch,
  epoch,
  type GroupKey,
  groupName,
  replicaId,
  type SiteName,
} from '../../primitives/identifiers.ts';
import { movedNoBrokerSets } from '../earlier/rules.ts';
import { masterOf } from '../queries.ts';
import { masterBrokerOf } from '../rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../rocketmq/broker-set-state.ts';
import type { MasterLocation, MovedKind } from '../rotations/report-state.ts';
import type { BrokerGroup, MetadataState } from '../state.ts';
import {
  type Drill,
  type IdcState,
  type Movable,
  movableKey,
  type ReturnRule,
  TIER_RULE,
} from './drill-state.ts';

/** The drill that runs; null while none does. */
export function runningDrill(state: Pick<MetadataState, 'drills'>): Drill | null {
  const newest = state.drills.at(-1);
  return newest?.outcome === 'running' ? newest : null;
}

/**
 * Whether the group is being fenced for a drill that has since been aborted. The old master is then
 * preferred, and wins if it has as much data as any other server.
 */
export function isTakenBack(
  state: Pick<MetadataState, 'drills' | 'drillMoves'>,
  group: BrokerGroup,
): boolean {
  const { phase } = group;
  const move = state.drillMoves.get(group.key);
  return (
    runningDrill(state)?.abort != null &&
    move?.state === 'moving' &&
    phase.kind === 'fencing' &&
    phase.reason === 'switchover' &&
    phase.preferred === move.to &&
    group.master === move.from
  );
}

type Idcs = Pick<MetadataState, 'sites' | 'idcStates'>;

export const stateOfIdc = ({ idcStates }: Pick<MetadataState, 'idcStates'>, idc: SiteName): IdcState =>
  idcStates.get(idc) ?? 'active';

/** The IDCs that are open to masters. */
export const activeIdcs = (state: Idcs): SiteName[] =>
  [...state.sites.values()]
    .filter(({ name, kind }) => kind === 'idc' && stateOfIdc(state, name) === 'active')
    .map(({ name }) => name);

/** The rule for the preferred IDC of a group's master: the group's own, or else the default for all groups. */
export const returnRuleOf = (
  { returnRules }: Pick<MetadataState, 'returnRules'>,
  group: GroupKey,
): ReturnRule | null => returnRules.get(group) ?? returnRules.get(TIER_RULE) ?? null;

/** The home IDC of a group's master: the IDC that it was evacuated from, or else the preferred IDC of its rule. */
export const homeOf = (
  state: Pick<MetadataState, 'returnRules' | 'evacuatedFrom'>,
  group: GroupKey,
): SiteName | null => state.evacuatedFrom.get(group) ?? returnRuleOf(state, group)?.preferredIdc ?? null;

export const hostsReplica = (group: BrokerGroup, idc: SiteName): boolean =>
  group.replicas.some(({ site }) => site === idc);

/** The groups that an evacuation of this IDC must move, or must report because another tool controls them. */
export const groupsToEvacuate = (state: MetadataState, idc: SiteName): BrokerGroup[] =>
  [...state.groups.values()].filter((group) => masterOf(group)?.site === idc);

/** The groups whose home is this IDC, whose master is elsewhere, and that could be moved back. */
export const groupsToReturn = (state: MetadataState, idc: SiteName): BrokerGroup[] =>
  [...state.groups.values()].filter((group) => {
    const master = masterOf(group);
    const isAway = master !== null && master.site !== idc && homeOf(state, group.key) === idc;
    return isAway && hostsReplica(group, idc) && !group.watchOnly;
  });

/** A group or broker set with its master and the master's IDC. */
export type Standing = Movable & {
  readonly kind: MovedKind;
  readonly master: MasterLocation;
  readonly epoch: Epoch;
};

export function standingOfGroup(group: BrokerGroup): Standing | null {
  const master = masterOf(group);
  if (master === null) return null;
  const { key, kind } = group;
  return { group: key, kind, master: { replica: master.id, site: master.site }, epoch: group.epoch };
}

/** A broker set with its master and the master's IDC. Null if it has no master, or if that IDC is unknown. */
export function standingOfSet(set: BrokerSet): Standing | null {
  const broker = masterBrokerOf(set);
  if (broker?.site == null) return null;
  const master = { replica: replicaId(String(broker.id)), site: broker.site };
  return { group: set.key, isBrokerSet: true, kind: 'rocketmq', master, epoch: epoch(set.masterEpoch) };
}

/** The broker set with this key, or null. */
export function movableSet(state: MetadataState, key: GroupKey): BrokerSet | null {
  const set = state.brokerSets.get(groupName(key.slice(key.indexOf('/') + 1)));
  return set?.key === key && !movedNoBrokerSets(state) ? set : null;
}

export const movableSets = (state: MetadataState): BrokerSet[] =>
  movedNoBrokerSets(state) ? [] : [...state.brokerSets.values()];

export function standingOf(state: MetadataState, { group: key, isBrokerSet }: Movable): Standing | null {
  if (isBrokerSet) {
    const set = movableSet(state, key);
    return set && standingOfSet(set);
  }
  const group = state.groups.get(key);
  return group === undefined ? null : standingOfGroup(group);
}

/** Every group and broker set whose master is in this IDC. */
export const standingsIn = (state: MetadataState, idc: SiteName): Standing[] => [
  ...groupsToEvacuate(state, idc).flatMap((group) => standingOfGroup(group) ?? []),
  ...movableSets(state)
    .flatMap((set) => standingOfSet(set) ?? [])
    .filter(({ master }) => master.site === idc),
];

/** The server that was the group's master when the rotation began. Null unless the drill is a rotation's return. */
export const formerMasterOf = (
  state: MetadataState,
  drill: Drill,
  movable: Movable,
): MasterLocation | null =>
  drill.kind === 'return' && drill.rotationId !== undefined
    ? (state.reportRows.get(movableKey(movable))?.began ?? null)
    : null;
