/**
 * Handles operators' requests on the leader: adding or taking over a group, failovers and switchovers. A request is
 * refused before any server is changed.
 */

import { aboutGroup } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { SERVER_IS_BUSY } from '../../leader/control-dispatcher.ts';
import type { Requester } from '../../leader/effects.ts';
import type { ClientReply, ClientRequest, GroupDeclaration, GroupPlan } from '../../leader/requests.ts';
import { checkDetection } from '../../leader/rules.ts';
import { must } from '../../primitives/assert.ts';
import { commandFor } from '../../primitives/command-line.ts';
import {
  type GroupKey,
  groupKey,
  type Incarnation,
  type NodeName,
  type ReplicaId,
} from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { accepted, type RefusalCode, refused } from '../../primitives/refusal.ts';
import type { ControlOutcome } from '../../promotion/control.ts';
import { predictSet, survives } from '../../promotion/predict.ts';
import type { Carry } from '../../promotion/server-profile.ts';
import { waitCountForAnyMaster } from '../../promotion/write-rule.ts';
import { type Command, checkLevel } from '../../state/command.ts';
import { checkCommand } from '../../state/command-codec.ts';
import { checkGroupAdd, checkGroupTake } from '../../state/groups/declare.ts';
import { refuseWatchOnly } from '../../state/groups/group-changes.ts';
import { settingsOf } from '../../state/groups/settings.ts';
import { findGroup, findReplica, isBeingRestored } from '../../state/queries.ts';
import { type BrokerGroup, CAPABILITIES, type MetadataState } from '../../state/state.ts';
import {
  type ComparisonTerms,
  carriesOf,
  compareInspected,
  firstNotes,
  type Inspected,
  isNeverPromoted,
  withChanges,
} from './alignment/preflight.ts';
import { barOnFailover, overrulesPriority } from './alignment/succession.ts';
import { fence, reachableReads } from './detection/suspicion.ts';
import { checkLoss, checkNotRepeated } from './forced-failover.ts';
import { readerCommands, withReaders } from './maintenance/reader-plan.ts';
import { openMove, openMovePlan, planMove } from './planned-move.ts';
import { accountsForPreflight, leftBehind, proveFilesInTurn, withRecords } from './server-files.ts';
import { withFirstUsers } from './users-watch.ts';

/**
 * Turns a plan in which preflight found problems into a refusal. The first problem gives the code and the field, and
 * the message lists all problems.
 */
export function refusalOfPlan(
  declaration: GroupDeclaration,
  { problems }: GroupPlan,
  changed = 'Nothing was changed',
) {
  const [first] = problems;
  const where = declaration.replicas.findIndex(({ id }) => id === first?.replica);
  const found = problems.map(({ replica, message }) => `${replica ?? declaration.name}: ${message}`);
  return refused(
    codeOf(first?.code),
    `${found.join('; ')}. ${changed}; check again with --plan.`,
    where < 0
      ? { field: 'replicas' }
      : { field: `replicas.${where}.endpoints.client`, expected: 'a server that preflight finds fit' },
  );
}

function codeOf(finding: string | undefined): RefusalCode {
  switch (finding) {
    case 'unreachable':
      return 'brokerUnreachable';
    case 'busy':
    case 'notLeader':
    case 'brokerRefused':
    case 'replicaInOtherGroup':
      return finding;
    default:
      return 'preflightFailed';
  }
}

/**
 * Preflight: decides from the servers' inspections whether the declared group can be adopted, and returns the plan that
 * the operator reads. The function is pure. No server may be changed until the plan is `fit`.
 */
type Problem = GroupPlan['problems'][number];

export function planGroup(
  state: MetadataState,
  declaration: GroupDeclaration,
  outcomes: ReadonlyMap<ReplicaId, ControlOutcome>,
  seenIncarnation: (group: GroupKey, replica: ReplicaId) => Incarnation | null,
  terms: ComparisonTerms,
): GroupPlan {
  const servers = declaration.replicas.map((replica): GroupPlan['servers'][number] => {
    const outcome = outcomes.get(replica.id);
    return {
      replica: replica.id,
      site: replica.site,
      address: replica.endpoints.client,
      inspection: outcome?.kind === 'inspected' ? outcome.inspection : null,
      error: outcome === undefined ? null : outcome.kind === 'failed' ? outcome.detail : null,
    };
  });
  const inspected = servers.flatMap(({ replica, inspection }) =>
    inspection === null ? [] : [{ replica, inspection }],
  );
  const master = firstMaster(declaration, inspected);
  const compared = compareInspected(inspected, master.replica, terms);
  const problems: Problem[] = [
    // Listed first because it causes other problems: a server of another group refuses this group's logins.
    ...managedElsewhere(state, declaration, outcomes, seenIncarnation),
    ...servers.flatMap(({ replica, address }) => failedLook(replica, address, outcomes.get(replica))),
    ...inspected.flatMap(({ replica, inspection }) =>
      inspection.problems.map((problem) => ({ replica, ...problem })),
    ),
    ...master.problems,
    ...(master.replica === null ? [] : foreignData(inspected, master.replica)),
    ...sameServerTwice(inspected),
    ...compared.problems,
  ];
  return {
    fit: problems.length === 0,
    master: master.replica,
    servers: withChanges(servers, compared.changes),
    problems,
    warnings: [
      ...leftBehind(state, declaration),
      ...inspected.flatMap(({ replica, inspection }) =>
        (inspection.warnings ?? []).map((warning) => ({ replica, ...warning })),
      ),
      ...compared.warnings,
    ],
    survives: survives(
      {
        nodeSites: [...state.members.values()].map(({ site }) => site),
        replicas: declaration.replicas.map(({ id, site }) => ({ replica: id, site })),
        master:
          master.replica ?? must(declaration.replicas[0], 'a declaration names at least one replica').id,
        barred: compared.barred,
      },
      declaration.policy,
      declaration.onShortage,
    ),
    waitCount: waitCountForAnyMaster({ policy: declaration.policy, replicas: declaration.replicas }),
  };
}

/** Explains a failed inspection. A server that refuses pollux is reported differently from one that is unreachable. */
function failedLook(replica: ReplicaId, address: string, outcome: ControlOutcome | undefined): Problem[] {
  if (outcome?.kind !== 'failed') return [];
  if (outcome.reason === 'superseded')
    return [
      { replica, code: 'notLeader', message: `${outcome.detail} while ${address} was inspected; try again` },
    ];
  if (outcome.detail === SERVER_IS_BUSY)
    return [{ replica, code: 'busy', message: `${address} was not inspected: ${outcome.detail}` }];
  if (/^(badAddress|certificate):/.test(outcome.detail))
    return [{ replica, code: 'unreachable', message: `${address} cannot be asked: ${outcome.detail}` }];
  return outcome.reason === 'unreachable'
    ? [{ replica, code: 'unreachable', message: `${address} does not answer: ${outcome.detail}` }]
    : [{ replica, code: 'brokerRefused', message: `${address} cannot be inspected: ${outcome.detail}` }];
}

const holdsData = ({ inspection }: Inspected): boolean => inspection.keys > 0n;

/**
 * The server whose data the group keeps: the one that the operator named, or else the only master or the only server
 * with data.
 */
function firstMaster(
  declaration: GroupDeclaration,
  inspected: readonly Inspected[],
): { replica: ReplicaId | null; problems: Problem[] } {
  if (declaration.preferredMaster !== null) return { replica: declaration.preferredMaster, problems: [] };
  const followed = inspected.filter(
    ({ inspection }) =>
      inspection.report.role === 'master' && (inspection.keys > 0n || inspection.report.connectedSlaves > 0),
  );
  const [only, second] = followed.length > 0 ? followed : inspected.filter(holdsData);
  if (second !== undefined && only !== undefined) {
    // Several slaves of one master all hold its data. pollux does not silently pick the most advanced of them.
    const message = `${only.replica} and ${second.replica} both hold data: name the one whose data is kept with --preferred-master`;
    return { replica: null, problems: [{ replica: null, code: 'severalMasters', message }] };
  }
  const willing = inspected.find(({ inspection }) => !isNeverPromoted(inspection.profile));
  return { replica: only?.replica ?? willing?.replica ?? declaration.replicas[0]?.id ?? null, problems: [] };
}

/**
 * Reports each server that holds data under another replication id than the first master's: a resync would erase it.
 */
function foreignData(inspected: readonly Inspected[], master: ReplicaId): Problem[] {
  const lineage = inspected.find(({ replica }) => replica === master)?.inspection.report.lineage;
  return inspected
    .filter(
      (server) =>
        server.replica !== master && holdsData(server) && server.inspection.report.lineage !== lineage,
    )
    .map(({ replica, inspection }) => ({
      replica,
      code: 'holdsOtherData',
      message: `holds ${inspection.keys} keys that are not a copy of ${master}'s; they would be lost. Empty it first, or leave it out. A slave refuses FLUSHALL, so overwrite it by making it follow ${master} with REPLICAOF.`,
    }));
}

function sameServerTwice(inspected: readonly Inspected[]): Problem[] {
  const seen = new Map<string, ReplicaId>();
  return inspected.flatMap(({ replica, inspection }) => {
    const other = seen.get(inspection.report.incarnation);
    seen.set(inspection.report.incarnation, replica);
    if (other === undefined) return [];
    return [
      { replica, code: 'sameServer', message: `is the same server as ${other}, under another address` },
    ];
  });
}

function managedElsewhere(
  state: MetadataState,
  declaration: GroupDeclaration,
  outcomes: ReadonlyMap<ReplicaId, ControlOutcome>,
  seenIncarnation: (group: GroupKey, replica: ReplicaId) => Incarnation | null,
): Problem[] {
  const answering = [...outcomes].flatMap(([replica, outcome]) => {
    if (outcome.kind === 'inspected')
      return [{ replica, incarnation: outcome.inspection.report.incarnation }];
    return outcome.kind === 'failed' && outcome.incarnation !== undefined
      ? [{ replica, incarnation: outcome.incarnation }]
      : [];
  });
  const own: GroupKey = groupKey(declaration.cluster, declaration.name);
  return [...state.groups.values()].flatMap((group) =>
    group.key === own
      ? []
      : group.replicas.flatMap((other) => {
          // A server that has restarted, or is being adopted, is recognised by the process that answers at its address
          // now.
          const processes = [other.incarnation, seenIncarnation(group.key, other.id)];
          const match = answering.find(({ incarnation }) => processes.includes(incarnation));
          if (match === undefined) return [];
          return [
            {
              replica: match.replica,
              code: 'replicaInOtherGroup',
              message: `is ${other.id} of broker group ${group.key} already`,
            },
          ];
        }),
  );
}

type AddGroup = Extract<ClientRequest, { type: 'addGroup' }>;
type Failover = Extract<ClientRequest, { type: 'failover' }>;
type Switchover = Extract<ClientRequest, { type: 'switchover' }>;

/** Inspects every server, and then either returns the plan or proposes the group. */
export function addGroup(
  context: Context,
  requester: Requester,
  request: AddGroup,
  now: Instant,
  currentInstant: () => Instant,
): void {
  const { declaration } = request;
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  const commandOf = (master: ReplicaId | null, at: Instant) => groupAddCommand(context, request, master, at);
  const command = commandOf(declaration.preferredMaster, now);
  // A malformed command would crash the leader, so check it first. An id derived from a long name may be too long, for
  // example.
  const checks = [
    () => checkCommand(command),
    () => checkLevel(command, context.state().featureLevel),
    () => checkDetection(context, declaration.detectionMs),
    () => checkGroupAdd(context.state(), command),
  ];
  for (const check of checks) {
    const checked = check();
    if (checked.ok) continue;
    reply(checked);
    return;
  }
  if (declaration.watchOnly) {
    // A watch-only group has no preflight, which would touch its servers. Probes show whether the declaration is right.
    if (request.alignSettings === true)
      reply(refused('invalidRequest', NOTHING_ALIGNED, { field: 'alignSettings', expected: 'false' }));
    else if (request.planOnly)
      reply(refused('invalidRequest', PLAN_OF_NOTHING, { field: 'plan', expected: 'false' }));
    else context.emit({ kind: 'propose', requester, command });
    return;
  }
  const { planOnly, proveWritable = false, alignSettings = false } = request;
  lookAndCommit(
    context,
    { requester, declaration, planOnly, proveWritable, alignSettings, commandOf },
    now,
    currentInstant,
  );
}

const NOTHING_ALIGNED =
  'Watching changes nothing on any server; give --align-settings to `pollux group take`.';
const PLAN_OF_NOTHING =
  'Watching changes nothing on any server, so there is nothing to plan; `pollux group take --plan` shows what taking over would change.';

/** Adopts a group that was watch-only, with the same preflight as a new group. */
export function takeGroup(
  context: Context,
  requester: Requester,
  request: Extract<ClientRequest, { type: 'takeGroup' }>,
  now: Instant,
  currentInstant: () => Instant,
): void {
  const { group: key, terms, planOnly, proveWritable = false, alignSettings = false, by } = request;
  const commandOf = (preferredMaster: ReplicaId | null, at: Instant) =>
    ({
      type: 'group.take',
      key,
      ...(terms && { terms }),
      preferredMaster,
      recordId: context.newRecordId(),
      by,
      wallMs: at.wallMs,
    }) as const;
  const command = commandOf(request.preferredMaster, now);
  const ofTerms =
    terms === undefined ? [] : [checkCommand(command), checkDetection(context, terms.detectionMs)];
  const checked = ofTerms.find((one) => !one.ok) ?? checkGroupTake(context.state(), command);
  if (!checked.ok) {
    context.emit({ kind: 'reply', requester, reply: checked });
    return;
  }
  const group = checked.value;
  const preferredMaster = request.preferredMaster ?? group.master;
  const declaration = { ...group, preferredMaster };
  lookAndCommit(
    context,
    { requester, declaration, planOnly, proveWritable, alignSettings, commandOf },
    now,
    currentInstant,
  );
}

type Outcomes = ReadonlyMap<ReplicaId, ControlOutcome>;

type Adoption = {
  readonly requester: Requester;
  readonly declaration: GroupDeclaration;
  readonly planOnly: boolean;
  /**
   * With `planOnly`: also test that each server can rewrite its configuration file. The test is skipped if preflight
   * finds any problem other than a Sentinel that still watches the servers.
   */
  readonly proveWritable: boolean;
  /** Copy the master's settings to the other servers, once their configuration files have proven writable. */
  readonly alignSettings: boolean;
  readonly commandOf: (master: ReplicaId | null, at: Instant) => Command;
};

function commitPlan(
  context: Context,
  { requester, declaration, commandOf }: Adoption,
  plan: GroupPlan,
  now: Instant,
): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  if (!plan.fit) {
    reply(refusalOfPlan(declaration, plan));
    return;
  }
  const key = groupKey(declaration.cluster, declaration.name);
  const rival = claimServers(context, plan, key, now);
  if (rival !== null) {
    const why = `One of these servers is being added to ${rival}; nothing was changed.`;
    reply(refused('replicaInOtherGroup', why, { field: 'replicas' }));
    return;
  }
  const adoption = withFirstUsers(plan, withRecords(commandOf(plan.master, now), plan));
  context.emit({ kind: 'propose', requester, command: adoption });
  // Commit the differences between the servers now, because the master may die before the first periodic check.
  const notes = firstNotes(key, plan);
  if (notes !== null) context.emit({ kind: 'propose', requester: null, command: notes });
  for (const command of readerCommands(context.state(), declaration, plan, now.wallMs))
    context.emit({ kind: 'propose', requester: null, command });
}

/**
 * Runs preflight, and then returns the plan or proposes the group. Preflight has up to three rounds: inspect the
 * servers, test that their configuration files can be written, and copy the master's settings. A round runs only if the
 * one before found no problem.
 */
function lookAndCommit(
  context: Context,
  adoption: Adoption,
  now: Instant,
  currentInstant: () => Instant,
): void {
  const { requester, declaration, planOnly, proveWritable, alignSettings } = adoption;
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  if (!context.leads(now)) {
    reply(refused('noLeader', 'This leader cannot confirm its lease at the moment; try again shortly.'));
    return;
  }
  const planWith = (outcomes: Outcomes, willAlign = alignSettings): GroupPlan => {
    const state = context.state();
    const terms = { alignSettings: willAlign, tookMs: currentInstant().monotonicMs - now.monotonicMs };
    const seen = (group: GroupKey, id: ReplicaId) => context.seenIncarnation(group, id);
    return withReaders(state, declaration, planGroup(state, declaration, outcomes, seen, terms));
  };
  const finish = (plan: GroupPlan): void =>
    planOnly
      ? reply(accepted({ kind: 'plan', plan }))
      : commitPlan(context, adoption, plan, currentInstant());
  if (declaration.kind === 'http') {
    finish(planWith(new Map()));
    return;
  }
  const mayChange = (plan: GroupPlan): boolean =>
    planOnly ? proveWritable && isFitBesideSentinels(plan) : plan.fit;
  const aligned = (outcomes: Outcomes): void => {
    const plan = planWith(outcomes, false);
    if (mayChange(plan)) finish(plan);
    else reply(refusalOfPlan(declaration, plan, PARTLY_ALIGNED));
  };
  const proven = (outcomes: Outcomes): void => {
    const plan = planWith(outcomes);
    const carries = alignSettings && mayChange(plan) ? carriesOf(plan) : new Map();
    if (carries.size === 0) finish(plan);
    else inspectAll(context, declaration, { proveWritable: false, carries }, currentInstant, aligned);
  };
  const prove = (part: GroupDeclaration, done: (outcomes: Outcomes) => void): void =>
    inspectAll(context, part, { proveWritable: true, among: declaration.replicas }, currentInstant, done);
  inspectAll(context, declaration, { proveWritable: false }, currentInstant, (outcomes) => {
    const plan = planWith(outcomes);
    if (mayChange(plan)) proveFilesInTurn(declaration, { master: plan.master, outcomes }, prove, proven);
    else finish(plan);
  });
}

/** One round of inspections. */
type Round = {
  readonly proveWritable: boolean;
  readonly carries?: ReadonlyMap<ReplicaId, Carry>;
  /** All servers of the group, if this round inspects only some of them. */
  readonly among?: GroupDeclaration['replicas'];
};

const PARTLY_ALIGNED = 'The group was not declared, and some servers may be aligned in memory';

const isFitBesideSentinels = ({ problems }: GroupPlan): boolean =>
  problems.every(({ code }) => code === 'watchedBySentinel');

function claimServers(context: Context, plan: GroupPlan, key: GroupKey, now: Instant): GroupKey | null {
  const processes = plan.servers.flatMap(({ inspection }) => inspection?.report.incarnation ?? []);
  return context.claims.claim(key, processes, now.monotonicMs);
}

/** Inspects each server from this node, or else through the first other node that reaches it. */
export function inspectAll(
  context: Context,
  declaration: GroupDeclaration,
  { proveWritable, carries, among = declaration.replicas }: Round,
  currentInstant: () => Instant,
  finish: (outcomes: ReadonlyMap<ReplicaId, ControlOutcome>) => void,
): void {
  const key = groupKey(declaration.cluster, declaration.name);
  const { self, voters } = context.options;
  const outcomes = new Map<ReplicaId, ControlOutcome>();
  const note = (id: ReplicaId, outcome: ControlOutcome): void => {
    outcomes.set(id, outcome);
    if (outcomes.size === declaration.replicas.length) finish(outcomes);
  };
  const look = (id: ReplicaId, address: string, paths: readonly (NodeName | null)[]): void => {
    const [via = null, ...further] = paths;
    const now = currentInstant();
    const at = { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'undeclared' };
    const accounts = accountsForPreflight(context.state(), declaration, id);
    const where = { ref: { group: key, replica: id }, address, broker: declaration.kind, accounts };
    const carry = carries?.get(id);
    const servers = among.map(({ id: replica, endpoints: { client, replication } }) => ({
      replica,
      client,
      replication,
    }));
    const action = { kind: 'inspect', proveWritable, servers, ...(carry && { carry }) } as const;
    const next = (outcome: ControlOutcome): void => {
      const unreachable = outcome.kind === 'failed' && outcome.reason === 'unreachable';
      if (unreachable && further.length > 0) look(id, address, further);
      else note(id, outcome);
    };
    const effect = context.leads(now) ? context.dispatcher.issue(where, action, at, next) : null;
    if (effect !== null) context.emit(effect);
    else {
      note(id, { kind: 'failed', reason: 'refused', detail: SERVER_IS_BUSY });
    }
  };
  const others = voters
    .map(({ node }) => node)
    .filter((node) => node !== self && context.hears(node, currentInstant()));
  for (const { id, endpoints } of declaration.replicas) {
    // Files are written one server at a time, so begin with the node that last reached this server. Trying a node that
    // cannot reach the servers would cost a timeout for each of them.
    const first = proveWritable ? context.dispatcher.lastVia({ group: key, replica: id }) : null;
    look(id, endpoints.client, [...new Set([first, null, ...others])]);
  }
}

function groupAddCommand(
  context: Context,
  { declaration, by }: AddGroup,
  preferredMaster: ReplicaId | null,
  now: Instant,
): Extract<Command, { type: 'group.add' }> {
  const { cluster, name, kind, watchOnly, replicas, owner, labels, fromSentinels, access } = declaration;
  return {
    type: 'group.add',
    key: groupKey(cluster, name),
    cluster,
    name,
    kind,
    watchOnly,
    capabilities: CAPABILITIES,
    replicas,
    preferredMaster,
    ...settingsOf(declaration),
    owner,
    labels,
    ...(fromSentinels && { fromSentinels }),
    ...(access && { access }),
    recordId: context.newRecordId(),
    by,
    wallMs: now.wallMs,
  };
}

/**
 * Refuses a request for a group that is already failing over. If the group is stalled, the refusal repeats its alert.
 */
function refuseUnderWay(context: Context, group: BrokerGroup): ClientReply {
  const stands = context.alerts.find('unprovable', aboutGroup(group.key));
  if (stands !== null) return refused('unprovable', `Nothing was done: ${stands.message}`);
  const to = isBeingRestored(group) && 'SERVER';
  const force = commandFor(group, 'group failover', { unsafe: true, to, reason: 'why the loss is accepted' });
  return refused(
    'busy',
    `${group.key} is ${group.phase.kind} already. If it is stalled, force the failover with: ${force}`,
  );
}

/** An operator's failover. It is refused unless it can be proven lossless, or the operator accepts the loss. */
export function failover(context: Context, requester: Requester, request: Failover, now: Instant): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  const group = findGroup(context.state(), request.group);
  if (group === null) {
    reply(refused('unknownGroup', `No broker group ${request.group} is declared.`, { field: 'group' }));
    return;
  }
  if (group.watchOnly) {
    reply(refuseWatchOnly(group));
    return;
  }
  if (request.to !== null && findReplica(group, request.to) === null) {
    reply(
      refused('unknownReplica', `${group.key} has no replica ${request.to}.`, {
        field: 'to',
        expected: group.replicas.map(({ id }) => id).join(', '),
      }),
    );
    return;
  }
  const run = context.run(group.key, now);
  if (context.awaitsProposal(run, now) || run.move !== null) {
    reply(refused('busy', `Another move of ${group.key} is under way.`));
    return;
  }
  // Offsets cannot be compared across the epochs since pollux's backup, so the operator must name the new master.
  const needsName = isBeingRestored(group) && request.to === null;
  if (
    group.phase.kind !== 'active' &&
    (!(request.unsafe || overrulesPriority(context, group, request, now)) || needsName)
  ) {
    reply(refuseUnderWay(context, group));
    return;
  }
  const isNew = checkNotRepeated(context, group, request, now);
  const loss = isNew.ok ? checkLoss(context, group, run, request, now) : isNew;
  if (!loss.ok) {
    reply(loss);
    return;
  }
  const prediction = predictSet(group, reachableReads(context, group, run, now, null));
  const barred = prediction.provable ? barOnFailover(context, group, request, prediction.members, now) : null;
  if (barred !== null) {
    reply(refused('unprovable', `Nothing was done: ${barred}`));
    return;
  }
  const { to: preferred, unsafe, by, note } = request;
  const recordId = fence(
    context,
    group,
    run,
    { reason: 'operatorFailover', preferred, unsafe, by, note, evidence: [] },
    now,
  );
  context.moveRequesters.set(recordId, requester);
}

/** Opens a planned move, which `driveMove` then carries out. */
export function switchover(context: Context, requester: Requester, request: Switchover, now: Instant): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  const group = findGroup(context.state(), request.group);
  if (group === null) {
    reply(refused('unknownGroup', `No broker group ${request.group} is declared.`, { field: 'group' }));
    return;
  }
  const run = context.run(group.key, now);
  if (request.planOnly && run.move !== null) {
    reply(accepted(openMovePlan(context, group, run.move, now)));
    return;
  }
  // A member is committed before it is attached, so an operator may name one that is still connecting. The move then
  // waits for its link.
  const atOnce = planMove(context, group, { to: request.to, into: null }, now);
  const awaitsLink = !atOnce.ok;
  const plan = awaitsLink
    ? planMove(context, group, { to: request.to, into: null, awaitsLink }, now)
    : atOnce;
  if (!plan.ok) {
    reply(plan);
    return;
  }
  const { from, to, lagBytes, why } = plan.value;
  if (request.planOnly) {
    const steps = [
      `choose ${to.id}: ${why}`,
      ...(awaitsLink ? [`wait until ${to.id} has connected to ${from.id}`] : []),
      `hold writes back on ${from.id} once ${to.id} has nearly caught up, and let it send its pending replies`,
      `wait until ${to.id} has all of it (${lagBytes} bytes behind now)`,
      `commit epoch ${group.epoch + 1}, fence ${group.replicas.map(({ id }) => id).join(', ')}`,
      `promote ${to.id}, publish the route`,
      `${from.id} follows ${to.id}`,
    ];
    reply(accepted({ kind: 'movePlan', from: from.id, to: to.id, lagBytes, steps }));
    return;
  }
  if (context.awaitsProposal(run, now) || run.move !== null) {
    reply(refused('busy', `Another move of ${group.key} is under way.`));
    return;
  }
  run.move = openMove({ to: to.id, by: request.by, requester, awaitsLink }, now);
}
