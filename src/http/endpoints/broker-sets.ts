/** RocketMQ broker sets: show, change, elect a master, elections so far, and the rules for the routes of their topics. */

import type { BrokerSetRecordAnswer } from '../../contract/broker-set-history.ts';
import type { BrokerSetDetail, BrokerSetSummary } from '../../contract/broker-sets.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { Alert } from '../../core/alerts/board.ts';
import { withoutUserNames } from '../../core/broker-config/acl.ts';
import { type BrokerEvidenceRow, periodsOfRows } from '../../core/failover/rocketmq/evidence.ts';
import { detectionTimeMs } from '../../core/failover/rocketmq/periods.ts';
import type { BrokerRef } from '../../core/leader/messages.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import { clusterName, type GroupName, groupKey, groupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { byText } from '../../core/primitives/lists.ts';
import { pageOf } from '../../core/primitives/pages.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { lossStepOf } from '../../core/primitives/stored-details.ts';
import { masterBrokerOf, stopOfBrokerSet } from '../../core/state/rocketmq/broker-set-queries.ts';
import {
  type Broker,
  type BrokerSet,
  type BrokerSetRecord,
  type NamedSet,
  NO_ROLE_ID,
  type Registration,
} from '../../core/state/rocketmq/broker-set-state.ts';
import { lockoutGapIn, readinessGapsOf } from '../../core/state/rocketmq/readiness.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { propose, serve, serveBody, unexpectedReply, withFieldNamed } from '../endpoint.ts';
import { alertAnswer } from './alerts.ts';
import { successorWarnings } from './broker-configs.ts';
import { brokerSetProtection } from './broker-set-protection.ts';
import { brokerSetWarnings } from './plan-warnings.ts';

/** A broker whose log has no epoch yet reports -1. Answers say 0 instead, because clients refuse a negative epoch. */
const shownEpoch = (reported: number): number => Math.max(0, reported);

/**
 * Converts a history record (an election, or the loss of a master without a successor) to its HTTP form. A step that
 * reports lost or unreadable messages overrules what the election had predicted.
 */
export const brokerSetRecordView = ({
  name,
  tailBytes,
  ...record
}: BrokerSetRecord): BrokerSetRecordAnswer => ({
  ...record,
  brokerSet: name,
  evidence: [...record.evidence],
  candidates: record.candidates.map((candidate) => ({
    ...candidate,
    epoch: candidate.epoch === null ? null : shownEpoch(candidate.epoch),
    maxOffset: candidate.maxOffset?.toString() ?? null,
    detail: withoutUserNames(candidate.detail),
  })),
  predictedLossBytes: record.predictedLossBytes?.toString() ?? null,
  ...(lossStepOf(record.steps) !== undefined && { loss: 'unknown', predictedLossBytes: null }),
  ...(tailBytes !== undefined && { tailBytes: tailBytes.toString() }),
  steps: [...record.steps],
});

/** A broker set that uses pollux as its Controller (`controlled`), as its NameServer (`named`), or as both. */
type KnownSet = {
  readonly cluster: string;
  readonly name: GroupName;
  readonly controlled: BrokerSet | null;
  readonly named: NamedSet | null;
  readonly registrations: readonly Registration[];
};

function setOf(
  state: MetadataState,
  name: GroupName,
  registrations: readonly Registration[],
): KnownSet | null {
  const controlled = state.brokerSets.get(name) ?? null;
  const named = state.namedSets.get(name) ?? null;
  const cluster = controlled?.cluster ?? named?.cluster;
  return cluster === undefined ? null : { cluster, name, controlled, named, registrations };
}

const knownSet = (state: MetadataState, name: GroupName): KnownSet | null =>
  setOf(
    state,
    name,
    [...state.registrations.values()].filter((registration) => registration.name === name),
  );

function knownSets(state: MetadataState): readonly KnownSet[] {
  const registrations = new Map<GroupName, Registration[]>();
  for (const registration of state.registrations.values()) {
    const others = registrations.get(registration.name);
    if (others === undefined) registrations.set(registration.name, [registration]);
    else others.push(registration);
  }
  const names = new Set([...state.brokerSets.keys(), ...state.namedSets.keys()]);
  return [...names].sort().flatMap((name) => setOf(state, name, registrations.get(name) ?? []) ?? []);
}

function masterView(state: MetadataState, { controlled, named }: KnownSet): BrokerSetSummary['master'] {
  if (controlled !== null) {
    const master = masterBrokerOf(controlled);
    return master === null ? null : { id: master.id, site: master.site, address: master.address };
  }
  const address = named?.addresses.get(0);
  if (address === undefined) return null;
  return { id: 0, site: state.registrations.get(address)?.site ?? null, address };
}

function controlledView(state: MetadataState, set: BrokerSet): NonNullable<BrokerSetSummary['controlled']> {
  const { masterEpoch, syncStateSet, syncStateSetEpoch, policy, onShortage } = set;
  const { degraded, unproven, detectionMs, uncleanElection } = set;
  return {
    masterEpoch,
    syncStateSet: [...syncStateSet],
    syncStateSetEpoch,
    policy,
    onShortage,
    degraded,
    unproven,
    detectionMs,
    ...(uncleanElection && { uncleanElection }),
    automaticStopped: stopOfBrokerSet(state, set) !== null,
  };
}

function brokerSetSummaryView(state: MetadataState, set: KnownSet): BrokerSetSummary {
  const { cluster, name, controlled } = set;
  return {
    cluster,
    name,
    master: masterView(state, set),
    brokers: brokersOf(set).length,
    controlled: controlled === null ? null : controlledView(state, controlled),
  };
}

type BrokerRow = Omit<BrokerSetDetail['brokers'][number], 'heartbeat' | 'heard'>;

const registrationView = (registration: Registration | undefined): BrokerRow['registration'] => {
  if (registration === undefined) return null;
  const { brokerId, zone, version, timeoutMs, complete } = registration;
  return { brokerId: brokerId === NO_ROLE_ID ? null : brokerId, zone, version, timeoutMs, complete };
};

/** Lists a set's brokers: first those with an id from the Controller, then those known only to the NameServer. */
function brokersOf({ controlled, registrations }: KnownSet): BrokerRow[] {
  const byAddress = new Map(registrations.map((registration) => [registration.address, registration]));
  const rows: BrokerRow[] = [];
  for (const broker of controlled?.brokers.values() ?? []) {
    const { id, address, haAddress, site } = broker;
    const isMember = controlled?.syncStateSet.includes(id) === true;
    const role = controlled?.master === id ? 'master' : isMember ? 'inSync' : 'outside';
    const registration = registrationView(byAddress.get(address));
    rows.push({ id, address, haAddress, site, role, registration });
    byAddress.delete(address);
  }
  rows.sort((one, other) => (one.id ?? 0) - (other.id ?? 0));
  for (const registration of byAddress.values()) {
    const { address, haAddress, site, brokerId } = registration;
    const role = controlled === null && brokerId === 0 ? 'master' : 'registered';
    rows.push({ id: null, address, haAddress, site, role, registration: registrationView(registration) });
  }
  return rows;
}

/** What the tier has recorded about a broker's plug-in and settings. */
function recordedOf(broker: Broker | undefined): Pick<BrokerRow, 'hasPlugIn' | 'minInSyncReplicas'> {
  if (broker === undefined) return {};
  const { hasPlugIn = false, minInSyncReplicas } = broker;
  return { hasPlugIn, ...(minInSyncReplicas !== undefined && { minInSyncReplicas }) };
}

function brokerSetDetailView(
  state: MetadataState,
  set: KnownSet,
  seen: {
    readonly alerts: readonly Alert[];
    readonly evidence: readonly BrokerEvidenceRow[];
    readonly stale: boolean;
  },
): BrokerSetDetail {
  const { name, controlled, named } = set;
  const elections = state.brokerSetHistory.filter((record) => record.name === name).reverse();
  return {
    ...brokerSetSummaryView(state, set),
    brokers: brokersOf(set).map((broker) => ({
      ...broker,
      ...recordedOf(controlled?.brokers.get(broker.id ?? 0)),
      ...seenOf(broker.address, controlled, seen.evidence),
    })),
    writePermission: named?.writePermission ?? null,
    topics: named?.topics ?? 0,
    elections: elections.map(brokerSetRecordView),
    protection: brokerSetProtection(state, controlled),
    alerts: seen.alerts
      .filter(({ subject }) => subject.group === groupKey(clusterName(set.cluster), name))
      .map(alertAnswer),
    stale: seen.stale,
  };
}

const brokerRefsOf = (set: KnownSet): BrokerRef[] =>
  brokersOf(set).map(({ address }) => ({ cluster: clusterName(set.cluster), name: set.name, address }));

function seenOf(
  address: string,
  set: BrokerSet | null,
  evidence: readonly BrokerEvidenceRow[],
): Pick<BrokerSetDetail['brokers'][number], 'heartbeat' | 'heard' | 'periods'> {
  const rows = evidence.filter(({ ref }) => ref.address === address);
  const said = rows.find(({ heartbeat }) => heartbeat !== null)?.heartbeat ?? null;
  const periods = periodsOfRows(rows);
  return {
    ...(set !== null &&
      periods !== null && {
        periods: {
          heartbeatMs: periods.heartbeatMs,
          rolePollMs: periods.rolePollMs,
          detectionMs: detectionTimeMs(set.detectionMs, periods),
        },
      }),
    heartbeat:
      said === null
        ? null
        : {
            ...said,
            epoch: shownEpoch(said.epoch),
            maxOffset: said.maxOffset.toString(),
            confirmOffset: said.confirmOffset.toString(),
          },
    heard: rows.map(({ observer, ageMs, isClosed }) => ({ node: observer, ageMs, closed: isClosed })),
  };
}

/** Counts the broker sets that use pollux as their Controller, for `/v1/status`. */
export function brokerSetCounts(state: MetadataState) {
  const sets = [...state.brokerSets.values()];
  return {
    count: sets.length,
    withoutMaster: sets.filter(({ master }) => master === null).length,
    degraded: sets.filter(({ degraded }) => degraded).length,
  };
}

function requireSet(state: MetadataState, text: string) {
  const set = knownSet(state, groupName(text));
  return set === null
    ? refused('unknownBrokerSet', `No broker set ${text} is known; \`pollux broker-set list\` shows all.`, {
        field: 'brokerSet',
      })
    : accepted(set);
}

/**
 * Finds a broker set whose Controller is pollux. Refuses one that uses pollux only as its NameServer, because pollux
 * can neither change its settings nor elect its master.
 */
function requireControlled(state: MetadataState, text: string): Result<BrokerSet> {
  const set = requireSet(state, text);
  if (!set.ok) return set;
  const { controlled } = set.value;
  return controlled === null
    ? refused(
        'unknownBrokerSet',
        `Broker set ${text} only registers here: pollux is its Controller once its brokers run with enableControllerMode=true and a controllerAddr that names the nodes.`,
        { field: 'brokerSet' },
      )
    : accepted(controlled);
}

export const brokerSetList = serve(ENDPOINTS.brokerSetList, async ({ query, ports: { nodeApi } }) => {
  const sets = new Map(knownSets(nodeApi.state()).map((set) => [set.name, set]));
  const { items, ...next } = await inSlices(pageOf(sets, query));
  const brokerSets = await inSlices(mapInSteps(items, (set) => brokerSetSummaryView(nodeApi.state(), set)));
  return accepted({ brokerSets, stale: !nodeApi.isCurrent(), ...next });
});

export const brokerSetGet = serve(ENDPOINTS.brokerSetGet, ({ parameters, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const set = requireSet(state, parameters.brokerSet);
  if (!set.ok) return set;
  const evidence = nodeApi.brokerEvidence(brokerRefsOf(set.value));
  const seen = { alerts: nodeApi.alerts(), evidence, stale: !nodeApi.isCurrent() };
  return accepted(brokerSetDetailView(state, set.value, seen));
});

export const brokerSetChange = serveBody(
  ENDPOINTS.brokerSetChange,
  async ({ parameters, body, by, ports }) => {
    const set = requireControlled(ports.nodeApi.state(), parameters.brokerSet);
    if (!set.ok) return set;
    const { policy = null, onShortage = null, detectionMs = null, uncleanElection } = body;
    const changed = await propose(ports, {
      type: 'brokerSet.setPolicy',
      name: groupName(parameters.brokerSet),
      policy,
      onShortage,
      detectionMs,
      ...(uncleanElection !== undefined && { uncleanElection }),
      by,
      wallMs: ports.clock.now().wallMs,
    });
    return withFieldNamed(changed, 'name', 'brokerSet');
  },
);

/** Waits until the set has a master in an epoch after `masterEpoch`, and returns false if that takes too long. */
function awaitElection(nodeApi: NodeApi, { name, masterEpoch }: BrokerSet): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (isElected: boolean): void => {
      clearTimeout(timer);
      unsubscribe();
      resolve(isElected);
    };
    const look = (): void => {
      const set = nodeApi.state().brokerSets.get(name);
      if (set !== undefined && set.master !== null && set.masterEpoch > masterEpoch) end(true);
    };
    const timer = setTimeout(() => end(false), LIMITS.lateElectionMs).unref();
    const unsubscribe = nodeApi.onApplied(look);
    look();
  });
}

export const brokerSetElect = serveBody(
  ENDPOINTS.brokerSetElect,
  async ({ parameters, body, by, ports: { nodeApi, governance } }) => {
    const name = groupName(parameters.brokerSet);
    const set = requireControlled(nodeApi.state(), name);
    if (!set.ok) return set;
    const from = masterBrokerOf(set.value);
    const to = set.value.brokers.get(body.to);
    if (
      !body.unsafe &&
      from !== null &&
      to !== undefined &&
      to !== from &&
      set.value.syncStateSet.includes(to.id)
    ) {
      const lockout = lockoutGapIn(readinessGapsOf(set.value, to, false));
      if (lockout !== undefined)
        return refused(
          'preflightFailed',
          `Nothing was changed: broker ${to.id} ${lockout.finding}, so as the master it would refuse clients. ${lockout.remedy} The nodes notice that within about 10 s. An unsafe election accepts the refusals.`,
        );
      const copy = await governance.runMoveStep(to.address, {
        kind: 'awaitCopy',
        masterAddress: from.address,
      });
      if (copy.kind === 'answeredError')
        return refused('notCaughtUp', `Nothing was changed: ${copy.remark}.`);
    }
    const reply = await nodeApi.submit({
      type: 'brokerSet',
      request: {
        kind: 'electMaster',
        cluster: set.value.cluster,
        name,
        brokerId: body.to,
        designated: true,
        unsafe: body.unsafe,
        by,
      },
    });
    // The leader answers within the 3 s that a broker waits, but the election goes on.
    const isLate =
      !reply.ok && reply.refusal.code === 'timedOut' && (await awaitElection(nodeApi, set.value));
    if (!reply.ok && !isLate) return reply;
    if (reply.ok && reply.value.kind !== 'applied') return unexpectedReply('brokerSet', reply.value);
    const elected = nodeApi.state().brokerSets.get(name);
    const master = elected === undefined ? null : masterBrokerOf(elected);
    if (elected === undefined || master === null)
      return refused('notActive', `Broker set ${name} lost its master again at once.`);
    if (isLate && master.id !== body.to)
      return refused(
        'stale',
        `Broker ${master.id} of ${name} was elected meanwhile, and not broker ${body.to}.`,
      );
    return accepted({
      kind: 'elected' as const,
      changed: reply.ok && reply.value.kind === 'applied' ? reply.value.changed : true,
      master: master.id,
      masterEpoch: elected.masterEpoch,
    });
  },
);

export const brokerSetElectPlan = serve(
  ENDPOINTS.brokerSetElectPlan,
  async ({ parameters, query, caller, ports }) => {
    const state = ports.nodeApi.state();
    const found = requireControlled(state, parameters.brokerSet);
    if (!found.ok) return found;
    const set = found.value;
    const to = set.brokers.get(query.to);
    if (to === undefined)
      return refused('invalidReplicas', `Broker set ${set.name} has no broker ${query.to}.`);
    const moves = to.id === set.master ? [] : [{ set, to }];
    const [evidence] = ports.nodeApi.brokerEvidence([
      { cluster: set.cluster, name: set.name, address: to.address },
    ]);
    const objection = moves.length === 0 ? undefined : evidence?.objection;
    const warnings = [
      ...(objection === undefined
        ? []
        : [`Broker ${to.id} is elected only with --unsafe, because ${objection}.`]),
      ...(await successorWarnings(ports, caller, moves)),
      ...brokerSetWarnings(state, moves),
    ];
    const isInSync = set.syncStateSet.includes(to.id) && objection === undefined;
    return accepted({ from: set.master, to: to.id, isInSync, warnings });
  },
);

export const topicNearList = serve(ENDPOINTS.topicNearList, ({ ports: { nodeApi } }) => {
  const rules = [...nodeApi.state().topicNears].map(([topic, near]) => ({ topic, near }));
  rules.sort(byText(({ topic }) => topic));
  return accepted({ rules, stale: !nodeApi.isCurrent() });
});

export const topicNearSet = serveBody(ENDPOINTS.topicNearSet, ({ body: { topic, near }, by, ports }) =>
  propose(ports, { type: 'naming.setTopicNear', topic, near, by, wallMs: ports.clock.now().wallMs }),
);

/** Lists the history records of broker sets, newest first. */
export const brokerSetHistory = serve(ENDPOINTS.brokerSetHistory, ({ query, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const { brokerSet, limit } = query;
  const records = state.brokerSetHistory.filter(({ name }) => brokerSet === undefined || name === brokerSet);
  // Records outlive a removed set, so only a name with neither a set nor records is refused.
  if (brokerSet !== undefined && records.length === 0 && knownSet(state, groupName(brokerSet)) === null)
    return refused('unknownBrokerSet', `No broker set ${brokerSet} is known, and no record of one is kept.`, {
      field: 'brokerSet',
    });
  return accepted({ records: records.slice(-limit).reverse().map(brokerSetRecordView) });
});

export const brokerSetHistoryGet = serve(
  ENDPOINTS.brokerSetHistoryGet,
  ({ parameters, ports: { nodeApi } }) => {
    const record = nodeApi.state().brokerSetHistory.find(({ id }) => id === parameters.id);
    return record === undefined
      ? refused(
          'unknownRecord',
          `No record ${parameters.id} is kept; \`pollux broker-set history\` shows those that are.`,
          { field: 'id' },
        )
      : accepted(brokerSetRecordView(record));
  },
);
