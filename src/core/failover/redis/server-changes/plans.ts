/**
 * Handles operators' requests to add, replace, remove, drain or resume a server. Each has a plan, and is refused before
 * anything changes.
 */

import type { Context } from '../../../leader/context.ts';
import type { Requester } from '../../../leader/effects.ts';
import type {
  ClientReply,
  ClientRequest,
  GroupDeclaration,
  GroupPlan,
  PlanFinding,
} from '../../../leader/requests.ts';
import { proposeForClient } from '../../../leader/rules.ts';
import { must } from '../../../primitives/assert.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { GroupKey, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { accepted, type Result, refused } from '../../../primitives/refusal.ts';
import type { ControlOutcome, ServerInspection } from '../../../promotion/control.ts';
import { isSetAside, whyNeeded } from '../../../promotion/draining.ts';
import { survives } from '../../../promotion/predict.ts';
import { publishedWaitCount, ruleOfMembers, waitCountForAnyMaster } from '../../../promotion/write-rule.ts';
import { checkCommand } from '../../../state/command-codec.ts';
import { accessAfter } from '../../../state/groups/access-state.ts';
import { addressesOf } from '../../../state/groups/declare.ts';
import { refuseWatchOnly, requireGroup } from '../../../state/groups/group-changes.ts';
import {
  afterAdd,
  afterOrder,
  type ReplicaAdd,
  type ReplicaOrder,
} from '../../../state/groups/server-changes.ts';
import { activeSyncSet, findReplica, masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { carriesOf } from '../alignment/preflight.ts';
import { inspectAll, planGroup, refusalOfPlan } from '../declare.ts';

type AddReplica = Extract<ClientRequest, { type: 'addReplica' }>;
type OrderReplica = Extract<ClientRequest, { type: 'orderReplica' }>;
type Outcomes = ReadonlyMap<ReplicaId, ControlOutcome>;

function requireManaged(context: Context, key: GroupKey): Result<BrokerGroup> {
  const found = requireGroup(context.state(), key);
  if (!found.ok) return found;
  if (found.value.watchOnly) return refuseWatchOnly(found.value);
  return found.value.master === null
    ? refused('busy', `${key} is being adopted. Try again when it has a master.`)
    : found;
}

const masterIn = (group: BrokerGroup): Replica =>
  must(masterOf(group), 'only a group with a master is changed');

const finding = (code: string, message: string): PlanFinding => ({ replica: null, code, message });

const degradedWarning = (
  { policy }: BrokerGroup,
  slaves: readonly { readonly replica: ReplicaId }[],
): PlanFinding =>
  finding(
    'degraded',
    `${policy} will not be met: writes are acknowledged by the master ${slaves.length === 0 ? 'alone, and no failover is automatic' : `and ${slaves.map(({ replica }) => replica).join(', ')}`}`,
  );

/**
 * The plan for the group once it consists of `replicas`: its policy, its `WAIT` count and the failures it survives. The
 * plan has a problem only if the server `removed` is still needed.
 */
function planLayout(
  context: Context,
  group: BrokerGroup,
  replicas: readonly Replica[],
  removed: Replica | null,
): GroupPlan {
  const master = masterIn(group);
  const after = {
    ...group,
    replicas: replicas.filter(({ id, leaving }) => id === master.id || (id !== removed?.id && !leaving)),
  };
  const placed = after.replicas.map(({ id, site }) => ({ replica: id, site }));
  const slaves = placed.filter(({ replica }) => replica !== master.id);
  const why = removed === null ? null : whyNeeded(after, removed, slaves);
  const before = waitCountForAnyMaster(group);
  const waitCount = waitCountForAnyMaster(after);
  const warnings: PlanFinding[] = [];
  if (ruleOfMembers(after, master.site, slaves).degraded) warnings.push(degradedWarning(group, slaves));
  if (waitCount !== before)
    warnings.push(
      finding(
        'waitCountChanges',
        `${group.policy} will ask for up to ${waitCount} acknowledgements instead of ${before}. Programs that send WAIT themselves need the new count`,
      ),
    );
  const nodeSites = [...context.state().members.values()].map(({ site }) => site);
  return {
    fit: why === null,
    master: master.id,
    servers: [],
    problems:
      why === null
        ? []
        : [
            finding(
              'stillNeeded',
              `${why}. To keep all copies, replace it by a server in ${removed?.site}: ${commandFor(group, 'server replace', removed?.id ?? '', `HOST:PORT@${removed?.site}`)}`,
            ),
          ],
    warnings,
    survives: survives({ nodeSites, replicas: placed, master: master.id }, group.policy, group.onShortage),
    waitCount,
  };
}

/** The plan for removing, draining or resuming a server. `ordered` is the group as it would be after that request. */
function planOrder(
  context: Context,
  group: BrokerGroup,
  ordered: BrokerGroup,
  { replica: id, order }: ReplicaOrder,
): GroupPlan {
  const replica = findReplica(group, id);
  const layout = planLayout(context, group, group.replicas, order === 'remove' ? replica : null);
  const plan = order === 'remove' ? layout : { ...layout, survives: [], warnings: [] };
  const members = activeSyncSet(group)?.members ?? [];
  if (!plan.fit || replica === null || order === 'resume' || members.every((one) => one.replica !== id))
    return plan;
  const rest = members.filter((member) => !isSetAside(ordered, member));
  const why = whyNeeded(ordered, replica, rest);
  if (why !== null) return { ...plan, fit: false, problems: [finding('stillNeeded', why)] };
  const warnings = plan.warnings.filter(({ code }) => code !== 'degraded');
  if (ruleOfMembers(ordered, masterIn(group).site, rest).degraded)
    warnings.push(degradedWarning(group, rest));
  if (order === 'drain' && rest.length < publishedWaitCount(group))
    warnings.push(
      finding(
        'waitCountNotMet',
        `programs that send WAIT ${publishedWaitCount(group)} themselves get only ${rest.length} until ${id} is back`,
      ),
    );
  return { ...plan, warnings };
}

export function orderReplica(
  context: Context,
  requester: Requester,
  request: OrderReplica,
  now: Instant,
): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  const { group: key, replica, order, by } = request;
  const command = { type: 'replica.order', key, replica, order, by, wallMs: now.wallMs } as const;
  const found = requireManaged(context, key);
  const ordered = found.ok ? afterOrder(found.value, command) : found;
  if (!ordered.ok) reply(ordered);
  if (!ordered.ok || !found.ok) return;
  const plan = planOrder(context, found.value, ordered.value, command);
  const [problem] = plan.problems;
  if (request.planOnly) reply(accepted({ kind: 'plan', plan }));
  else if (problem === undefined) proposeForClient(context, requester, command);
  else reply(refused('preflightFailed', `Nothing was changed: ${problem.message}`, { field: 'replica' }));
}

const inspectionOf = ({ servers }: GroupPlan, id: ReplicaId): ServerInspection | null =>
  servers.find(({ replica }) => replica === id)?.inspection ?? null;

/**
 * Whether the server is a former slave of this group, and so holds no data of its own. It may have been cut off several
 * epochs ago.
 */
function isCopyOf({ replicas, reigns }: BrokerGroup, inspection: ServerInspection | null): boolean {
  const followed = inspection?.report.follows?.address.toLowerCase();
  if (followed === undefined) return false;
  return (
    reigns.some(({ lineage }) => lineage === inspection?.report.lineage) ||
    replicas.some(({ endpoints }) => addressesOf(endpoints).includes(followed))
  );
}

/**
 * The plan for adding a server. `pair` is the preflight of the master together with the new server. Problems of the
 * master count only if it could not be read.
 */
function planAdd(
  context: Context,
  group: BrokerGroup,
  { server, replaces }: AddReplica,
  pair: GroupPlan,
): GroupPlan {
  const replicas = [...group.replicas, { ...server, incarnation: null }];
  const layout = planLayout(
    context,
    group,
    replicas,
    replaces === null ? null : findReplica(group, replaces),
  );
  const isCopy = isCopyOf(group, inspectionOf(pair, server.id));
  const isMasterRead = inspectionOf(pair, masterIn(group).id) !== null;
  const problems = pair.problems
    .filter(({ replica }) => replica !== group.master || !isMasterRead)
    .filter(({ code }) => code !== 'holdsOtherData' || !isCopy)
    .concat(layout.problems);
  return {
    ...layout,
    fit: problems.length === 0,
    servers: pair.servers.filter(({ replica }) => replica === server.id),
    problems,
    warnings: pair.warnings.filter(({ replica }) => replica === server.id).concat(layout.warnings),
  };
}

/**
 * The command that adds the server. `pair` is the preflight of the master and the new server, or null before it ran.
 */
function addCommand(request: AddReplica, pair: GroupPlan | null, { wallMs }: Instant): ReplicaAdd {
  const { group: key, server, replaces, login, alignSettings, by } = request;
  const inspection = pair && inspectionOf(pair, server.id);
  const preparation = {
    kind: 'prepare',
    incarnation: inspection?.report.incarnation ?? null,
    asFound: inspection?.asFound ?? null,
    carry: alignSettings && pair !== null ? (carriesOf(pair).get(server.id) ?? null) : null,
    replaces,
    ...(login && { login }),
  } as const;
  return { type: 'replica.add', key, server, preparation, by, wallMs };
}

function checkAdd(context: Context, command: ReplicaAdd, now: Instant): Result<BrokerGroup> {
  const found = requireManaged(context, command.key);
  if (!found.ok) return found;
  for (const checked of [checkCommand(command), afterAdd(context.state(), found.value, command)])
    if (!checked.ok) return checked;
  // Refuse while the master is being reconfigured: inspecting it would delay a change that writers are waiting for.
  const { key } = command;
  const isControlled =
    context.dispatcher.isBusy({ group: key, replica: masterIn(found.value).id }) ||
    context.awaitsProposal(context.run(key, now), now);
  return isControlled
    ? refused('busy', `The master of ${key} is being reconfigured by pollux; nothing was changed. Try again.`)
    : found;
}

/** Preflight inspects the new server and the master, and then tests that the new server can write its file. */
export function addReplica(
  context: Context,
  requester: Requester,
  request: AddReplica,
  newest: () => Instant,
): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', requester, reply: answer });
  const began = newest();
  const checked = checkAdd(context, addCommand(request, null, began), began);
  if (!checked.ok) {
    reply(checked);
    return;
  }
  const group = checked.value;
  const { server, login, alignSettings } = request;
  const both: GroupDeclaration = {
    ...group,
    ...(login && { access: accessAfter(group.access, login) }),
    replicas: [masterIn(group), server],
    preferredMaster: group.master,
  };
  const judge = (outcomes: Outcomes, whenFit: (pair: GroupPlan) => void): void => {
    const terms = { alignSettings, tookMs: newest().monotonicMs - began.monotonicMs };
    const pair = planGroup(
      context.state(),
      both,
      outcomes,
      (key, id) => context.seenIncarnation(key, id),
      terms,
    );
    const plan = planAdd(context, group, request, pair);
    if (request.planOnly) reply(accepted({ kind: 'plan', plan }));
    else if (plan.fit) whenFit(pair);
    else reply({ ok: false, refusal: { ...refusalOfPlan(both, plan).refusal, field: 'server' } });
  };
  const commit = (pair: GroupPlan): void => {
    const command = addCommand(request, pair, newest());
    const { incarnation } = command.preparation;
    const rival = context.claims.claim(
      group.key,
      incarnation === null ? [] : [incarnation],
      newest().monotonicMs,
    );
    if (rival === null) proposeForClient(context, requester, command);
    else
      reply(
        refused('replicaInOtherGroup', `That server is being added to ${rival}; nothing was changed.`, {
          field: 'server',
        }),
      );
  };
  const prove = (looked: Outcomes): void =>
    inspectAll(context, { ...both, replicas: [server] }, { proveWritable: true }, newest, (proven) =>
      judge(new Map([...looked, ...proven]), commit),
    );
  if (group.kind === 'http') judge(new Map(), commit);
  else
    inspectAll(context, both, { proveWritable: false }, newest, (looked) =>
      judge(looked, () => prove(looked)),
    );
}
