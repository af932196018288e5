/** Builds the console's row for a broker group or a RocketMQ broker set, with its problems, in one common shape. */

import type { PulseGroup, PulseServer } from '../../contract/pulse.ts';
import { type Alert, isCritical, isTrouble } from '../../core/alerts/board.ts';
import type { GroupFigures, ServerFigures } from '../../core/node/server-health.ts';
import {
  groupTrouble,
  isServerWell,
  noMaster,
  serverTrouble,
  type Trouble,
} from '../../core/node/tier-health.ts';
import { unreachable } from '../../core/primitives/assert.ts';
import { type GroupKey, groupKey } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { writeTermsOf } from '../../core/routing/route.ts';
import { activeSyncSet, isAutomaticStopped } from '../../core/state/queries.ts';
import { stopOfBrokerSet } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, NamedSet } from '../../core/state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, MetadataState } from '../../core/state/state.ts';
import type { Present } from '../../core/what-if/present.ts';

/** A group or broker set from the replicated state. Every change replaces the object. */
export type PulseSubject =
  | { readonly kind: 'group'; readonly value: BrokerGroup }
  | { readonly kind: 'brokerSet'; readonly value: BrokerSet }
  | { readonly kind: 'routesOnly'; readonly value: NamedSet };

export const keyOfSubject = ({ kind, value }: PulseSubject): GroupKey =>
  kind === 'routesOnly' ? groupKey(value.cluster, value.name) : value.key;

export const kindOf = (subject: PulseSubject): PulseGroup['kind'] =>
  subject.kind === 'group' ? subject.value.kind : 'rocketmq';

export const ownerOf = (subject: PulseSubject): string =>
  subject.kind === 'group' ? subject.value.owner : '';

export const serversOf = (subject: PulseSubject, figures: GroupFigures): readonly ServerFigures[] =>
  subject.kind === 'group' ? figures.ofGroup(subject.value) : figures.ofBrokerSet(subject.value.name);

function troubleOfState({ kind, value }: PulseSubject): Trouble | null {
  switch (kind) {
    case 'group':
      return groupTrouble(value);
    case 'brokerSet':
      if (value.master === null) return noMaster(value);
      return value.degraded ? { isCritical: false, what: 'degraded', who: value.key } : null;
    case 'routesOnly':
      return value.addresses.has(0) ? null : noMaster(value);
    default:
      return unreachable(kind);
  }
}

/** A problem, with the text that a row shows for it. */
export type RowTrouble = { readonly isCritical: boolean; readonly text: string };

export function troublesOf(subject: PulseSubject, servers: readonly ServerFigures[]): RowTrouble[] {
  const ofState = troubleOfState(subject);
  const troubles = ofState === null ? [] : [{ isCritical: ofState.isCritical, text: ofState.what }];
  for (const { health, lag } of servers) {
    if (!isServerWell(health)) {
      const { isCritical, what } = serverTrouble(health);
      troubles.push({ isCritical, text: `${what}: ${health.id}` });
    } else if (lag !== null && lag.ms >= LIMITS.lagOfTroubleMs)
      troubles.push({ isCritical: false, text: `slave lags: ${health.id}` });
  }
  return troubles;
}

export function levelOf(troubles: readonly RowTrouble[], alerts: readonly Alert[]): PulseGroup['level'] {
  if (troubles.some(({ isCritical }) => isCritical) || alerts.some(isCritical)) return 'critical';
  return troubles.length > 0 || alerts.some(isTrouble) ? 'warning' : 'ok';
}

/** The inputs of a row, all read in the same turn of the event loop. */
export type Seen = {
  readonly state: MetadataState;
  readonly figures: GroupFigures;
  readonly present: Present;
};

type Standing = Pick<
  PulseGroup,
  | 'phase'
  | 'move'
  | 'steering'
  | 'epoch'
  | 'policy'
  | 'waitCount'
  | 'degraded'
  | 'automaticStopped'
  | 'coolingDownUntilWallMs'
>;

function standingOfGroup(group: BrokerGroup, { state, present }: Seen): Standing {
  const { phase, cooldown, cooldownMs } = group;
  const coolsUntilWallMs = (cooldown?.sinceWallMs ?? -Infinity) + cooldownMs;
  return {
    phase: phase.kind,
    move: phase.kind === 'active' ? null : { recordId: phase.recordId, reason: phase.reason },
    steering: group.watchOnly ? 'watchOnly' : 'managed',
    epoch: group.epoch,
    policy: group.policy,
    waitCount: writeTermsOf(group)?.waitCount ?? null,
    degraded: activeSyncSet(group)?.degraded ?? false,
    automaticStopped: isAutomaticStopped(state, group) !== null,
    coolingDownUntilWallMs: present.wallMs < coolsUntilWallMs ? coolsUntilWallMs : null,
  };
}

/**
 * The status fields of a broker set's row. `waitCount` is null, because RocketMQ brokers acknowledge by their own
 * settings, which pollux cannot see.
 */
const standingOfSet = (set: BrokerSet | null, hasMaster: boolean, { state }: Seen): Standing => ({
  phase: hasMaster ? 'active' : 'masterless',
  move: null,
  steering: set === null ? 'routesOnly' : 'managed',
  epoch: set?.masterEpoch ?? null,
  policy: set?.policy ?? null,
  waitCount: null,
  degraded: set?.degraded ?? false,
  automaticStopped: set !== null && stopOfBrokerSet(state, set) !== null,
  coolingDownUntilWallMs: null,
});

function standingOf({ kind, value }: PulseSubject, seen: Seen): Standing {
  if (kind === 'group') return standingOfGroup(value, seen);
  return kind === 'brokerSet'
    ? standingOfSet(value, value.master !== null, seen)
    : standingOfSet(null, value.addresses.has(0), seen);
}

const serverView = ({
  health: { id, site, address, role, state, detail },
  offset,
  lag,
}: ServerFigures): PulseServer => ({
  id,
  site,
  address,
  role,
  state,
  detail,
  offset: offset?.toString() ?? null,
  lagBytes: lag?.bytes.toString() ?? null,
  lagMs: lag?.ms ?? null,
});

/** Builds the row of one group or broker set. `alerts` must hold only the alerts of this group. */
export function rowOf(
  subject: PulseSubject,
  servers: readonly ServerFigures[],
  alerts: readonly Alert[],
  seen: Seen,
): Omit<PulseGroup, 'nextFailure'> {
  const troubles = troublesOf(subject, servers);
  const texts = [
    ...troubles,
    ...alerts.filter(isTrouble).map((alert) => ({ isCritical: isCritical(alert), text: alert.name })),
  ]
    .sort((one, other) => Number(other.isCritical) - Number(one.isCritical))
    .map(({ text }) => text);
  return {
    kind: kindOf(subject),
    cluster: subject.value.cluster,
    name: subject.value.name,
    owner: ownerOf(subject),
    level: levelOf(troubles, alerts),
    troubles: [...new Set(texts)],
    ...standingOf(subject, seen),
    servers: servers.map(serverView),
    writtenBytesPerSecond:
      subject.kind === 'routesOnly' ? null : seen.figures.bytesPerSecond(subject.value.key),
    alerts: alerts.length,
  };
}
