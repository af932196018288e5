/**
 * Plans an operator's failover: what each server holds, which would be chosen, and what each choice would lose. It
 * changes nothing.
 */
import { aboutGroup } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { ClientReply, ClientRequest, FailoverPlan } from '../../leader/requests.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { ServerRead } from '../../promotion/coverage.ts';
import { chooseEligible } from '../../promotion/eligibility.ts';
import {
  checkpointOf,
  doubtAboutDisk,
  isAtRest,
  isEmpty,
  keysOf,
  leadOf,
  mayHoldMoreThan,
  membershipOf,
} from '../../promotion/holdings.ts';
import { predictSet } from '../../promotion/predict.ts';
import { judgeRestart } from '../../promotion/restart.ts';
import { ruleFor } from '../../promotion/write-rule.ts';
import { abortedWith } from '../../state/groups/failover.ts';
import { refuseUnknownReplica, refuseWatchOnly, requireGroup } from '../../state/groups/group-changes.ts';
import { retainedOf } from '../../state/groups/restarts.ts';
import { findReplica, highestEpoch, isBeingRestored } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { eligibilityNow } from './alignment/succession.ts';
import { asLastSeen } from './checkpoints.ts';
import { recordOfFailover } from './detection/records.ts';
import { shortfallText, whyToName, whyUnread } from './detection/shortfall.ts';
import { reachableReads } from './detection/suspicion.ts';
import { refuseMasterAsTarget } from './planned-move.ts';

type Wish = Pick<Extract<ClientRequest, { type: 'failover' }>, 'to' | 'unsafe'>;

/** Whether the process that the current epoch has promoted still answers, and has not been demoted since. */
function isServing(context: Context, group: BrokerGroup, now: Instant): boolean {
  const report = group.master === null ? null : context.freshReport(group, group.master, now);
  const promoted = group.reigns.at(-1);
  if (report === null || report.incarnation !== promoted?.incarnation) return false;
  // For a moment after a failover, the latest probe still shows the new master as it was before its promotion.
  const isFromBefore = report.lineage !== promoted.lineage && report.offset <= promoted.cut;
  return report.role === 'master' || isFromBefore;
}

/** Whether an operator's failover has begun this epoch at a loss, and the group needs no further one. */
const hasAcceptedLoss = (context: Context, group: BrokerGroup): boolean =>
  retainedOf(group).length > 0 &&
  recordOfFailover(context, group)?.reason === 'operatorFailover' &&
  context.alerts.find('unprovable', aboutGroup(group.key)) === null;

/**
 * Refuses a failover that has been made already, as when the command is repeated. It would interrupt the group's writes
 * for nothing, or promote another server than the wanted one. A master that has restarted or was fenced may be named,
 * because only a promotion lets it take writes again.
 */
export function checkNotRepeated(
  context: Context,
  group: BrokerGroup,
  { to, unsafe }: Wish,
  now: Instant,
): Result<null> {
  const { key, phase, master } = group;
  const field = { field: 'to' };
  if (phase.kind === 'promoting' && phase.candidate === to) {
    const { incarnation } = context.freshReport(group, to, now) ?? phase;
    if (incarnation === phase.incarnation)
      return refused('busy', `${to} is being promoted to the master of ${key} already.`, field);
  }
  if (phase.kind !== 'active') return accepted(null);
  if (to === null) {
    const message = `A forced failover has made ${master} the master of ${key} already. To replace it, name another server.`;
    const isRepeated = unsafe && hasAcceptedLoss(context, group) && isServing(context, group, now);
    return isRepeated ? refused('duplicateName', message, field) : accepted(null);
  }
  if (to !== master) return accepted(null);
  if (isServing(context, group, now)) return refuseMasterAsTarget(group);
  if (context.freshReport(group, to, now) !== null) return accepted(null);
  const why = whyUnread(context, group, to, now);
  const message = `Nothing was done: ${to} is the master of ${key}, and ${why}. Name the server that is to replace it.`;
  return refused('brokerUnreachable', message, field);
}

/** Refuses a move that may lose writes, unless the operator accepts that and the choice is clear. */
export function checkLoss(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { to, unsafe }: Wish,
  now: Instant,
): Result<null> {
  const reads = reachableReads(context, group, run, now, null);
  const prediction = predictSet(group, reads, (id) => whyUnread(context, group, id, now));
  const seen = asLastSeen(group, run);
  const isNamedAway = to !== null && !reads.some((read) => read.replica === to);
  // Otherwise the group would be fenced, and would then wait for the unreachable server.
  if (unsafe && isNamedAway && (!prediction.provable || retainedOf(group).includes(to)))
    return refused('brokerUnreachable', `Nothing was done: ${to} ${whyUnread(context, group, to, now)}.`, {
      field: 'to',
    });
  if (prediction.provable || judgeRestart(seen, reads)?.kind === 'resume') return accepted(null);
  const needsName = to === null && whyToName(seen, reads) !== null;
  if (unsafe && !needsName) return accepted(null);
  const named = needsName ? { field: 'to', expected: reads.map(({ replica }) => replica).join(', ') } : {};
  return refused(
    'unprovable',
    `Nothing was done: ${shortfallText(context, group, run, prediction, reads)}`,
    named,
  );
}

/** The candidate that a failover would choose if the servers in `reads` were fenced now. */
function foresee(
  context: Context,
  group: BrokerGroup,
  reads: readonly ServerRead[],
  { to, unsafe }: Wish,
  now: Instant,
): ReturnType<typeof chooseEligible> {
  const phase = {
    kind: 'fencing',
    epoch: highestEpoch(group),
    reason: 'operatorFailover',
    recordId: '',
    preferred: to,
    unsafe,
  } as const;
  return chooseEligible({
    eligibility: eligibilityNow(context, group, now, reads, now.monotonicMs),
    // Ignore the highest acknowledged offset (the floor): writes go on, so it may be newer than these reports.
    group: { ...group, phase, givenUp: abortedWith(group), floor: 0n },
    reads: reads.map((read) => ({ ...read, report: { ...read.report, role: 'slave' } })),
    avoided: new Set(context.state().idcStates.keys()),
    collectionOver: true,
  });
}

/** Describes the data that would be lost if this server became the master. */
function costOf(group: BrokerGroup, read: ServerRead, reads: readonly ServerRead[]): string {
  if (!isAtRest(read)) return 'cannot be chosen: it is loading its data';
  if (isEmpty(group, read)) return 'all data: it is empty';
  const doubt = checkpointOf(group) === undefined ? null : doubtAboutDisk(group, read, reads);
  const lacks = mayHoldMoreThan(group, read, reads).flatMap((id) => {
    const other = reads.find(({ replica }) => replica === id);
    const lead = other === undefined ? null : leadOf(group, other, read);
    if (lead === null) return [`whatever only ${id} holds`];
    return lead.bytes > 0 ? [`${lead.bytes} bytes that ${id} holds`] : [];
  });
  const cost = lacks.join(', ') || 'nothing that another server holds';
  return doubt === null ? cost : `${cost}; it ${doubt}`;
}

/** Whether too few slaves would be left to acknowledge a write. */
function wouldBlock(group: BrokerGroup, master: ReplicaId, followers: readonly ServerRead[]): boolean {
  const { policy, onShortage, replicas } = group;
  const masterSite = findReplica(group, master)?.site;
  if (onShortage !== 'block' || masterSite === undefined) return false;
  const members = replicas
    .filter(({ id }) => id !== master && followers.some(({ replica }) => replica === id))
    .map(({ id, site }) => ({ replica: id, site }));
  return ruleFor({ policy, onShortage, masterSite, declaredSlaves: replicas.length - 1, members }).short;
}

const LOSS = {
  proven: 'no acknowledged write is lost',
  unverified: 'the loss is unknown, because brokers of heartbeat protocol 1 report no truncation',
  async: 'the policy promises nothing: writes that only the master holds are lost',
  restarted: 'the servers are back with their disks; only writes that reached no disk are lost',
  unsafe: 'acknowledged writes may be lost',
} as const;

function outcomeOf(
  context: Context,
  group: BrokerGroup,
  reads: readonly ServerRead[],
  wish: Wish,
  now: Instant,
): Omit<FailoverPlan, 'kind' | 'servers'> {
  const nobody = (detail: string) => ({ chosen: null, detail, retained: [], blocked: false });
  if (isBeingRestored(group) && wish.to === null) return nobody('a restored group needs --unsafe and --to');
  const isNew = checkNotRepeated(context, group, wish, now);
  if (!isNew.ok) return nobody(isNew.refusal.message);
  const choice = foresee(context, group, reads, wish, now);
  if (choice.kind === 'promote') {
    const { candidate, ground, retained } = choice;
    const followers = reads.filter(({ replica }) => !retained.includes(replica));
    return {
      chosen: candidate,
      detail: LOSS[ground],
      retained: [...retained],
      blocked: wouldBlock(group, candidate, followers),
    };
  }
  if (choice.kind === 'barred') return nobody(choice.detail);
  if (!wish.unsafe) return nobody('no promotion can be proven lossless; --unsafe accepts the loss');
  if (wish.to !== null) return nobody(`${wish.to} cannot be chosen now`);
  const why = whyToName(group, reads);
  return nobody(why === null ? 'no server can be chosen now' : `${why}; name the new master with --to`);
}

export function planFailover(
  context: Context,
  request: Extract<ClientRequest, { type: 'failoverPlan' }>,
  now: Instant,
): ClientReply {
  const found = requireGroup(context.state(), request.group);
  if (!found.ok) return found;
  const run = context.run(request.group, now);
  const group = asLastSeen(found.value, run);
  if (group.watchOnly) return refuseWatchOnly(group);
  if (request.to !== null && findReplica(group, request.to) === null)
    return refuseUnknownReplica(group, request.to, 'to');
  const reads = reachableReads(context, group, run, now, null);
  const servers = group.replicas.map(({ id, site, incarnation }): FailoverPlan['servers'][number] => {
    const server = { replica: id, site, membership: membershipOf(group, id) };
    const read = reads.find(({ replica }) => replica === id);
    if (read === undefined)
      return { ...server, holds: null, cost: `cannot be chosen: it ${whyUnread(context, group, id, now)}` };
    const { report } = read;
    const holds = {
      restarted: incarnation !== null && report.incarnation !== incarnation,
      offset: String(report.offset),
      keys: keysOf(read),
      appendOnlyBytes: report.disk?.appendOnlyFile?.bytes ?? null,
      lastSave: report.holds?.lastSave ?? null,
    };
    return { ...server, holds, cost: costOf(group, read, reads) };
  });
  return accepted({ kind: 'failoverPlan', servers, ...outcomeOf(context, group, reads, request, now) });
}
