/**
 * The explanation for operators when no promotion can be proven lossless. Alerts, refusals and the history share it. It
 * says why servers do not count, what each holds, the worst-case loss, and which command accepts that loss.
 */

import { LOCKED_OUT, wasNotAsked } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { isSilent } from '../../../promotion/choice.ts';
import type { ServerRead } from '../../../promotion/coverage.ts';
import { isAtRest, keysOf, leastLoss, membershipOf, reasonToName } from '../../../promotion/holdings.ts';
import { judgeRestart } from '../../../promotion/restart.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { asLastSeen } from '../checkpoints.ts';
import { answersWithError } from './master-texts.ts';

/** Why there is no report of this server, as a phrase that follows the server's name. */
export function whyUnread(context: Context, group: BrokerGroup, replica: ReplicaId, now: Instant): string {
  const outcome = context.evidenceStore.of({ group: group.key, replica })?.newest.outcome;
  if (outcome?.kind === 'answeredError') return 'answers probes with an error';
  if (wasNotAsked(outcome)) return `cannot be asked (${outcome.obstacle.cause})`;
  if (outcome?.kind === 'refused' && outcome.error.startsWith(LOCKED_OUT))
    return `answers, but ${LOCKED_OUT}`;
  const report =
    outcome?.kind === 'refused' || outcome?.kind === 'disconnected'
      ? null
      : context.freshReport(group, replica, now);
  if (report === null) return isSilent(replica);
  return report.loading ? 'is loading its data' : 'answers, but is not fenced yet';
}

/**
 * How many bytes the best candidate may lack. It is measured against the highest known offset: the highest acknowledged
 * one (the floor), or the master's last seen one. Null if there is no candidate.
 */
export function worstCaseBytes(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  bestOffset: bigint | null,
): bigint | null {
  if (bestOffset === null) return null;
  const epochRecord = group.reigns.at(-1);
  const evidence = epochRecord && context.evidenceStore.of({ group: group.key, replica: epochRecord.master });
  const seen = evidence?.answered?.report;
  const isCurrentMaster =
    seen?.incarnation === epochRecord?.incarnation && seen?.lineage === epochRecord?.lineage;
  const known = [
    group.floor,
    run.floor,
    seen !== undefined && isCurrentMaster ? (evidence?.sampledOffset ?? seen.offset) : 0n,
  ];
  const furthest = known.reduce((one, other) => (one > other ? one : other));
  return furthest > bestOffset ? furthest - bestOffset : 0n;
}

type Shortfall = {
  /** Why no promotion can be proven lossless, including why any server that answers does not count for the proof. */
  readonly detail: string;
  readonly missing: readonly ReplicaId[];
  /** The offset of the best server that counts for the proof. Null if none does. */
  readonly bestOffset: bigint | null;
};

/** Why an operator who accepts the loss has to name the new master. Null if the choice is clear. */
export function whyToName(group: BrokerGroup, reads: readonly ServerRead[]): string | null {
  const best = leastLoss(group, reads);
  return best === null ? null : reasonToName(group, best, reads);
}

/** Describes one server's data, to help an operator choose. */
function holdingsText(group: BrokerGroup, read: ServerRead): string {
  const { replica, report } = read;
  const server = `${replica} (${membershipOf(group, replica)})`;
  const keys = keysOf(read);
  if (report.loading) return `${server} is still loading its data`;
  if (report.impossible !== undefined) return `${server} claims a log of ${report.offset} bytes`;
  if (group.kind === 'http') return `${server} has a log of ${report.offset} bytes`;
  if (keys === null) return `${server} does not say how many keys it holds`;
  if (report.holds === undefined) return `${server} holds ${keys} keys`;
  const { lastSave } = report.holds;
  return `${server} holds ${keys} keys, ${lastSave === null ? 'not saved since its start' : `last saved ${lastSave}`}`;
}

function restartText(group: BrokerGroup, reads: readonly ServerRead[]): string[] {
  const restart = judgeRestart(group, reads);
  if (restart?.kind === 'doubt')
    return [`The data on the disks does not prove which server is complete: ${restart.detail}.`];
  if (restart?.kind !== 'wait') return [];
  return [`The group recovers by itself once it finds all data on ${restart.awaited.join(' and ')}.`];
}

const WAITING_IS_USELESS =
  'all servers run and have loaded their data, so waiting will not help. Choose the master with the command at the end. The reason:';

/** The full explanation, ending with the operator's next step. `reads` are the reports of the servers that answer. */
export function shortfallText(
  context: Context,
  committed: BrokerGroup,
  run: GroupRun,
  shortfall: Shortfall,
  reads: readonly ServerRead[],
): string {
  const group = asLastSeen(committed, run);
  const worstBytes = worstCaseBytes(context, group, run, shortfall.bestOffset);
  const worst =
    worstBytes === null
      ? 'unknown, as no server has an offset that can be compared'
      : `${worstBytes} bytes as of the last probe, plus any later writes`;
  const silent = shortfall.missing.filter((id) => !reads.some(({ replica }) => replica === id));
  const unread =
    group.phase.kind === 'fencing' ? shortfall.missing.filter((id) => !run.reads.has(id)) : silent;
  const isWaitingUseless = unread.length === 0 && reads.filter(isAtRest).length === group.replicas.length;
  const known = [
    ...(isWaitingUseless ? [WAITING_IS_USELESS] : []),
    `${shortfall.detail}.`,
    ...(unread.length > 0 ? [`Missing: ${unread.join(', ')}.`] : []),
    `Worst-case loss: ${worst}.`,
    ...restartText(group, reads),
  ].join(' ');
  const force = (to?: string): string =>
    commandFor(group, 'group failover', { unsafe: true, to, reason: 'why the loss is accepted' });
  const held = reads.map((read) => holdingsText(group, read)).join('; ');
  const loading = reads.filter(({ report }) => report.loading).map(({ replica }) => replica);
  if (loading.length > 0)
    return `${known} Wait: ${loading.join(' and ')} may hold everything, which shows once the data is loaded. '${commandFor(group, 'group failover', { plan: true })}' shows the choices meanwhile`;
  const why = whyToName(group, reads);
  if (why !== null)
    return `${known} ${why}: ${held}. Wait for that, or name the new master: ${force('SERVER')}`;
  const plan = commandFor(group, 'group failover', { unsafe: true, plan: true });
  const choices = reads.length > 0 ? ` ${held}. '${plan}' compares them.` : '';
  const failing = silent.filter((id) => answersWithError(context, group, id));
  const gone = silent.filter((id) => !failing.includes(id));
  const remedies = [
    failing.length === 0 ? '' : `Fix the error that 'pollux status' shows for ${failing.join(' and ')}. `,
    gone.length === 0 ? '' : `Bring ${gone.join(' or ')} back. `,
  ].join('');
  const accept =
    remedies === '' ? 'To accept the loss' : `${remedies}Only if that cannot be done, accept the loss`;
  return `${known}${choices} ${accept}: ${force()}`;
}
