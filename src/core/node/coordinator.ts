/**
 * Connects the rules that detect failures and decide over the replicated state. Of consensus it knows only proposals,
 * commits and leadership. Every entry point runs to completion and returns its effects. Nothing here awaits or reads a
 * clock, so there is a single writer.
 */

import type { Alert } from '../alerts/board.ts';
import type { EvidenceRow, Observation } from '../detection/evidence.ts';
import type { Lateness } from '../detection/lateness.ts';
import { SITE_NODES_SILENT_MS } from '../detection/lost-sites.ts';
import { Relay } from '../detection/observer-reports.ts';
import { onActiveControlDone, superviseActive } from '../failover/redis/active.ts';
import { ServerConfirmations } from '../failover/redis/detection/confirmation.ts';
import { alertOnImpossibleReports } from '../failover/redis/detection/impossible-reports.ts';
import { superviseUnableMaster } from '../failover/redis/detection/unable-master.ts';
import { driveFencing, onFencingControlDone } from '../failover/redis/fencing.ts';
import { noteDispute, watchIdentities } from '../failover/redis/identity/identity-watch.ts';
import { forgetAbsences } from '../failover/redis/maintenance/absences.ts';
import { watchObstacles } from '../failover/redis/maintenance/obstacles.ts';
import { drivePromoting, onPromotingControlDone } from '../failover/redis/promoting.ts';
import { forgetRemoved } from '../failover/redis/server-changes/stages.ts';
import { noteBoot, noticeLostGrants, restoreUsersAfterRestart } from '../failover/redis/server-files.ts';
import { noticeChanges } from '../failover/redis/settings-watch.ts';
import { superviseWatched } from '../failover/redis/watch-only/watch-only.ts';
import type { BrokerSets } from '../failover/rocketmq/broker-sets.ts';
import type { BrokerHeard, BrokerPulse } from '../failover/rocketmq/evidence.ts';
import { Context, type CoordinatorOptions, type LeadershipView } from '../leader/context.ts';
import type { ControlDone } from '../leader/control-dispatcher.ts';
import type { CoordinatorEffect, GroupPace, Requester } from '../leader/effects.ts';
import { enterPhase, type GroupRun, noteResync } from '../leader/group-run.ts';
import { type BrokerRef, type CoordinatorMessage, isBrokerSetMessage } from '../leader/messages.ts';
import type { Replacement } from '../leader/replacement.ts';
import type { RocketmqProbeAnswer } from '../leader/rocketmq-port.ts';
import { GroupSweep } from '../leader/rules.ts';
import { unreachable } from '../primitives/assert.ts';
import { type GroupKey, type GroupName, type NodeName, term } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { ControlRequest, ControlResult } from '../promotion/control.ts';
import type { SessionRegistry } from '../sessions/registry.ts';
import type { AppliedCommand } from '../state/apply.ts';
import { type Command, type CommandType, groupOf } from '../state/command.ts';
import { findGroup, isLostToOtherTier } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import { isBelowBaseLevel } from '../state/tier/upgrade.ts';
import { AlertSharing } from './alert-sharing.ts';
import { auditApproval } from './approval-audit.ts';
import { type CoordinatorRequest, handleRequest } from './client-requests.ts';
import { Discovery } from './discovery.ts';
import { DiskPace } from './disk-pace.ts';
import { EvidenceSharing, SHARE_INTERVAL_MS } from './evidence-sharing.ts';
import { IdcPartitionWatch } from './idc-partition.ts';
import { createLeaderFeatures, type LeaderFeatures } from './leader-features.ts';
import { LostIdcWatch } from './lost-idcs.ts';
import type { NodeComparison } from './node-comparison.ts';
import { type NodesView, NodeWatch } from './node-health.ts';
import { preferredSuccessor } from './preferred-leader.ts';
import { type GroupFigures, type ServerHealth, ServerHealthWatch } from './server-health.ts';
import { successorOfUnfitLeader } from './unfit-leader.ts';
import {
  announceGroup,
  awaitsFirstProbes,
  evidenceRows,
  noteFirstProbe,
  successorAcrossCut,
  successorWithBrokerAccess,
  targetsOf,
  watchTargets,
} from './watching.ts';

/** An action on a server that this node carries out for the leader. */
type RelayedAction = Pick<ControlRequest, 'term'>;

const relayKey = ({ term, steerId }: Pick<ControlRequest, 'term' | 'steerId'>): string =>
  `${term}#${steerId}`;

/**
 * The interval of the round-robin sweep over the groups under close watch. A group is also supervised whenever there is
 * new evidence about it.
 */
const SWEEP_INTERVAL_MS = 20;
/** With hundreds of groups in doubt, a larger turn of the sweep would take time from their failovers. */
const SWEPT_AT_ONCE = 12;
/** With more groups in doubt than that, a group in which nothing has changed is supervised at most this often. */
const CROWDED_INTERVAL_MS = 200;
/** Stalls that follow each other within this time are overload. Abstaining after each would stop all failovers. */
const STALLS_APART_MS = 5_000;

/** Commands that remove no server. They come once for each group of a fleet, so they renew only that group's targets. */
const KEEPS_SERVERS: readonly CommandType[] = [
  'group.add',
  'group.promote',
  'group.noteAccounts',
  'group.noteAddresses',
  'group.noteServers',
  'group.noteCheckpoint',
];

export class Coordinator {
  readonly discovery: Discovery;
  readonly disk = new DiskPace();
  readonly sessions: SessionRegistry;
  readonly lateness: Lateness;
  readonly replacement: Replacement;
  readonly #context: Context;
  readonly #confirmations: ServerConfirmations;
  readonly #relay: Relay<string, RelayedAction>;
  readonly #features: LeaderFeatures;
  readonly #alerts: AlertSharing;
  readonly #nodes: NodeWatch;
  readonly #servers: ServerHealthWatch;
  readonly #lostIdcs: LostIdcWatch;
  readonly #partition: IdcPartitionWatch;
  readonly #sharing: EvidenceSharing;
  readonly #sweep = new GroupSweep<GroupKey, { readonly group: GroupKey }>();
  #lastSweepMs = Number.NEGATIVE_INFINITY;
  #lastShareMs = Number.NEGATIVE_INFINITY;
  #doubtedAllMs = Number.NEGATIVE_INFINITY;
  #leaderHeardMs = Number.NEGATIVE_INFINITY;
  #stalledMs = Number.NEGATIVE_INFINITY;
  #watched = false;
  /** Whether the drivers were last given no targets, because this node manages nothing. */
  #watchesNothing = false;
  /** The Redis groups whose servers or logins the driver has yet to learn. */
  readonly #toRenew = new Set<GroupKey>();
  #now: Instant = { monotonicMs: 0, wallMs: 0 };

  constructor(options: CoordinatorOptions, state: () => MetadataState, restartedMs: number | null = null) {
    this.#context = new Context(options, state, {
      term: term(0),
      leader: null,
      leading: false,
      leaseUntilMs: 0,
    });
    this.#context.adoptMembers();
    this.replacement = this.#context.replacement;
    this.lateness = this.#context.lateness;
    this.#confirmations = new ServerConfirmations(this.#context, ({ subject }, now) =>
      this.#reconcileKey(subject.ref.group, now),
    );
    this.#alerts = new AlertSharing(this.#context);
    this.#nodes = new NodeWatch(this.#context, restartedMs, this.disk);
    this.#servers = new ServerHealthWatch(this.#context);
    this.#lostIdcs = new LostIdcWatch(this.#context, this, (alert) => this.#partition.causeOf(alert));
    this.#partition = new IdcPartitionWatch(this.#context, this);
    this.#sharing = new EvidenceSharing(this.#context, (now) => this.#nodes.nextReport(now));
    this.discovery = new Discovery(this.#context);
    this.#relay = new Relay(this.#context);
    this.#features = createLeaderFeatures(this.#context);
    this.sessions = this.#features.sessions;
  }

  leads(now: Instant): boolean {
    return this.#context.leads(now);
  }

  isReplaced(): boolean {
    return this.replacement.successor() !== null;
  }

  /** Whether this node neither probes nor controls any server, and names no master. */
  managesNothing(): boolean {
    return this.isReplaced() || isBelowBaseLevel(this.#context.state());
  }

  hasDoubts(): boolean {
    return this.#context.closeWatch.groups().size > 0;
  }

  /** The node that leadership should be transferred to, or null. A successor is returned once, not on every call. */
  successor(now: Instant, comparison: Pick<NodeComparison, 'outvotedBy'>): NodeName | null {
    const context = this.#context;
    const { brokerSets } = this.#features;
    const successor = successorWithBrokerAccess(context, brokerSets, now);
    if (successor !== null || context.lookedForSuccessorMs !== now.monotonicMs) return successor;
    const view = this.#nodes.view(now);
    const outvotedBy = (node: NodeName) => comparison.outvotedBy(node, now.monotonicMs);
    const { discovery } = this;
    const backoff = this.#nodes.handoverBackoff;
    return (
      successorOfUnfitLeader(context, outvotedBy(view.self), now) ??
      successorAcrossCut(context, view, brokerSets, now) ??
      preferredSuccessor({ context, view, brokers: brokerSets, discovery, backoff, outvotedBy }, now)
    );
  }

  /** This node's name and site. */
  place(): Pick<CoordinatorOptions, 'self' | 'site'> {
    return this.#context.options;
  }

  alerts(): readonly Alert[] {
    return this.isReplaced() ? [] : this.#alerts.shown(this.#now);
  }

  evidenceRows(group: GroupKey, now: Instant): readonly EvidenceRow[] {
    return evidenceRows(this.#context, group, now);
  }

  brokerEvidence(refs: readonly BrokerRef[], now: Instant): ReturnType<BrokerSets['evidenceRows']> {
    return this.#features.brokerSets.evidenceRows(refs, now);
  }

  canHandOver(set: GroupName, now: Instant): boolean {
    return this.#features.brokerSets.canHandOver(set, now);
  }

  nodeHealth(now: Instant): NodesView {
    const successor = this.replacement.successor();
    return { ...this.#nodes.view(now), ...(successor && { successor }) };
  }

  serverHealth(now: Instant): readonly ServerHealth[] {
    const moment = { now, listenedMs: this.#nodes.listenedMs(now) };
    return this.#servers.rows(moment, (ref) => this.brokerEvidence([ref], now));
  }

  figures(now: Instant): GroupFigures {
    const moment = { now, listenedMs: this.#nodes.listenedMs(now) };
    return this.#servers.figures(moment, (ref) => this.brokerEvidence([ref], now));
  }

  tick(now: Instant, isCurrent = this.leads(now)): CoordinatorEffect[] {
    this.#now = now;
    this.#nodes.tick(now);
    if (!this.#watched || this.#watchesNothing !== this.managesNothing()) this.#watchAll(now);
    else if (this.#toRenew.size > 0 && !this.#watchesNothing) this.#renewTargets(now);
    this.#updateLostSites(now);
    this.#partition.tick(now);
    this.#lostIdcs.tick(now);
    for (const done of this.#context.dispatcher.expire(now.monotonicMs)) this.#onControlDone(done, now);
    for (const feature of this.#features.all) feature.tick?.(now, isCurrent);
    if (now.monotonicMs - this.#lastSweepMs >= SWEEP_INTERVAL_MS) {
      this.#lastSweepMs = now.monotonicMs;
      this.#confirmations.reviewDeferred(now);
      this.#sweepOn(now);
    }
    this.#beginQueuedFailovers(now);
    this.#beginCloseWatch(now);
    if (now.monotonicMs - this.#lastShareMs >= SHARE_INTERVAL_MS) {
      this.#lastShareMs = now.monotonicMs;
      this.#endLapsedDoubts(now);
      this.#sharing.share(now);
      const alerts = this.#alerts.nextMessage(now);
      if (alerts !== null) this.#context.sendToOthers(alerts);
    }
    for (const feature of this.#features.all) feature.endTick?.(now);
    return this.#context.takeEffects();
  }

  /** Runs no rule. The nodes only tell each other that they are up. */
  tickBelowBaseLevel(now: Instant): CoordinatorEffect[] {
    this.#now = now;
    this.#nodes.tick(now);
    if (!this.#watchesNothing) this.#watchAll(now);
    if (now.monotonicMs - this.#lastShareMs >= SHARE_INTERVAL_MS) {
      this.#lastShareMs = now.monotonicMs;
      this.#sharing.share(now);
    }
    return this.#context.takeEffects();
  }

  /**
   * While this node does not hear a leader, nobody would tell it of a doubt. It may have to name masters from its own
   * probes, or to lead in a moment.
   */
  noteLeader(isHeard: boolean, now: Instant): void {
    if (isHeard) this.#leaderHeardMs = now.monotonicMs;
    if (isHeard || now.monotonicMs - this.#doubtedAllMs < SHARE_INTERVAL_MS) return;
    this.#doubtedAllMs = now.monotonicMs;
    this.#context.closeWatch.leaderSilent(now.monotonicMs - this.#leaderHeardMs, now);
  }

  leadership(next: LeadershipView, now: Instant): CoordinatorEffect[] {
    const context = this.#context;
    const before = context.leadership;
    context.leadership = next;
    if (before.leading === next.leading && before.term === next.term) return [];
    // All work of the previous term is void. The next leader starts from the committed phase and from probe results.
    context.dispatcher.abandonAll('leadership moved');
    this.#relay.clear();
    this.#confirmations.clear();
    for (const feature of this.#features.all) feature.leadershipChanged?.();
    for (const [key, { move }] of context.runs)
      if (move?.requester != null) context.moveRequesters.set(`pausing ${key}`, move.requester);
    context.runs.clear();
    context.claims.clear();
    context.resyncs.clear();
    context.failovers.clear();
    const reply = refused(
      'notLeader',
      'Leadership moved while the request was under way. To see whether the master was moved, run: pollux history list',
    );
    for (const requester of context.moveRequesters.values())
      context.emit({ kind: 'reply', requester, reply });
    context.moveRequesters.clear();
    // The pace of a steady group depends on whether this node leads.
    if (before.leading || next.leading)
      this.#setPaces(context.closeWatch.leadershipChanged(next.leading, now));
    if (next.leading) {
      context.leadingSinceMs = now.monotonicMs;
      context.log('info', 'leadership.taken', { term: next.term });
      context.alerts.inherit(now, context.state().groups.size);
      if (context.state().tierId === null) {
        context.emit({
          kind: 'propose',
          command: { type: 'tier.bootstrap', ...context.options.bootstrap },
          requester: null,
        });
      }
      this.#sweepOn(now);
    }
    return context.takeEffects();
  }

  applied(applied: AppliedCommand, index: number, now: Instant): CoordinatorEffect[] {
    const { command, result, removed } = applied;
    const context = this.#context;
    // This comes first, because the rules below may propose the same command again.
    context.refusedCommands.applied(command, result, now);
    this.#answerMove(command, result);
    auditApproval(context, applied, index);
    if (command.type === 'replica.note') this.#watched = false;
    if (command.type === 'tier.bootstrap' || command.type === 'member.change') context.adoptMembers();
    if (command.type === 'tier.resume' && result.ok) this.replacement.forgetMeeting();
    const key = groupOf(command);
    if (key !== null) {
      const run = context.runs.get(key);
      if (run?.proposedType === command.type) run.proposedAtMs = null;
      const group = findGroup(context.state(), key);
      if (command.type !== 'group.noteCheckpoint') context.closeWatch.doubt(key, now, 'changed');
      if (removed !== null) for (const feature of this.#features.all) feature.groupRemoved?.(removed, now);
      if (result.ok && command.type === 'replica.note' && group !== null)
        forgetRemoved(context, group, command.replica);
      if (result.ok && command.type === 'group.activate') this.discovery.activated(key, now);
      if (result.ok) this.#announce(command.type, key, group, index);
      if (group !== null) this.#reconcile(group, now);
    }
    for (const feature of this.#features.all) feature.applied?.(applied, index, now);
    return context.takeEffects();
  }

  /** The whole state was replaced by a snapshot. */
  restored(now: Instant): CoordinatorEffect[] {
    // The snapshot may cover a `tier.resume`.
    this.replacement.forgetMeeting();
    this.#context.adoptMembers();
    this.#context.runs.clear();
    this.#context.closeWatch.doubtAll(now);
    for (const feature of this.#features.all) feature.restored?.();
    this.#watchAll(now);
    return this.#context.takeEffects();
  }

  /** Consensus did not take these commands: leadership was lost, or is being transferred. */
  proposalsRefused(proposals: readonly { readonly command: Command }[], _now: Instant): CoordinatorEffect[] {
    for (const run of this.#context.runs.values()) run.proposedAtMs = null;
    for (const feature of this.#features.all) feature.proposalsRefused?.();
    for (const { command } of proposals) {
      const why = 'Leadership moved before the command was accepted; nothing was changed.';
      this.#answerMove(command, refused('notLeader', why));
    }
    return this.#context.takeEffects();
  }

  observed(observation: Observation, now: Instant): CoordinatorEffect[] {
    const context = this.#context;
    const group = findGroup(context.state(), observation.ref.group);
    if (group === null) return [];
    const { outcome, ref } = observation;
    if (context.evidenceStore.of(ref) === null) noteFirstProbe(context, group, now);
    this.#servers.note(ref, outcome, now.monotonicMs);
    noticeLostGrants(context, group, observation);
    noticeChanges(context, observation);
    const isChange = this.#sharing.record(group, observation, now);
    if (outcome.kind === 'answered') {
      const run = context.runs.get(group.key);
      const { report } = outcome;
      // The server has restarted since it was fenced and read, so that report no longer proves anything.
      if ((run?.reads.get(ref.replica)?.incarnation ?? report.incarnation) !== report.incarnation)
        run?.reads.delete(ref.replica);
      if (run !== undefined) noteResync(run, ref.replica, report);
    }
    // The deadlines of a steady group are seconds away, so one pass for each probe of its master is enough.
    const isDue = context.closeWatch.has(group.key)
      ? isChange || this.#isDue(group.key, now)
      : ref.replica === group.master;
    // A planned move waits for offsets, which do not count as a change, and writes may be paused meanwhile.
    const isMoving = context.runs.get(group.key)?.move != null;
    if (isDue || isMoving) this.#reconcile(group, now);
    // When many groups come into doubt together, the next tick tells the other nodes of them in one message.
    if (!this.#isCrowded()) this.#beginCloseWatch(now);
    return context.takeEffects();
  }

  freshlyProbed(probeId: number, observation: Observation, now: Instant): CoordinatorEffect[] {
    if (observation.grantedVersion !== undefined) {
      this.discovery.grantRead(probeId, observation);
      return [];
    }
    const group = findGroup(this.#context.state(), observation.ref.group);
    if (group !== null) this.#sharing.record(group, observation, now);
    this.#confirmations.probed(probeId, observation, now);
    if (group !== null) this.#reconcile(group, now);
    return this.#context.takeEffects();
  }

  controlled(result: ControlResult, now: Instant): CoordinatorEffect[] {
    this.#now = now;
    const relayed = this.#relay.finish(relayKey(result));
    if (relayed !== null)
      this.#context.emit({ kind: 'send', to: relayed.from, message: { type: 'steered', result } });
    else if (result.term === this.#context.leadership.term) {
      const done = this.#context.dispatcher.take(result);
      if (done !== null) this.#onControlDone(done, now);
    }
    return this.#context.takeEffects();
  }

  brokerHeard(heard: BrokerHeard | BrokerPulse, now: Instant): CoordinatorEffect[] {
    if (!isBelowBaseLevel(this.#context.state())) this.#features.brokerSets.heard(heard, now);
    return this.#context.takeEffects();
  }

  brokerAnswered(askId: number, answer: RocketmqProbeAnswer, now: Instant): CoordinatorEffect[] {
    this.#features.brokerSets.answered(askId, answer, now);
    return this.#context.takeEffects();
  }

  stalled({ monotonicMs }: Instant): void {
    if (monotonicMs - this.#stalledMs >= STALLS_APART_MS) this.#context.stalledUntilMs = monotonicMs;
    this.#stalledMs = monotonicMs;
  }

  peerHeard(from: NodeName, now: Instant): void {
    this.#context.peerHeardMs.set(from, now.monotonicMs);
  }

  fromPeer(from: NodeName, message: CoordinatorMessage, now: Instant): CoordinatorEffect[] {
    const context = this.#context;
    if (isBelowBaseLevel(context.state()) && message.type !== 'evidence') return [];
    if (isBrokerSetMessage(message)) {
      this.#features.brokerSets.fromPeer(from, message, now);
      return context.takeEffects();
    }
    switch (message.type) {
      case 'confirm': {
        const { term, confirmId, ref, incarnation } = message;
        context.closeWatch.doubt(ref.group, now, 'changed');
        this.#confirmations.asked(from, { term, confirmId, subject: { ref, incarnation } }, now);
        break;
      }
      case 'confirmReply':
        this.#confirmations.replied(from, message, now);
        break;
      case 'evidence':
        for (const { observation, ageMs } of this.#sharing.received(from, message, now))
          this.#servers.noteTold(observation.ref, observation.outcome, now.monotonicMs - ageMs);
        this.#nodes.receive(from, message.sender, now);
        break;
      case 'alerts':
        this.#alerts.received(from, message, now);
        break;
      case 'steer':
        if (this.#relay.accept(from, relayKey(message.request), message.request))
          context.emit({ kind: 'steer', broker: message.broker, request: message.request });
        break;
      case 'steered':
        return this.controlled(message.result, now);
      default:
        unreachable(message);
    }
    this.#beginCloseWatch(now);
    return context.takeEffects();
  }

  /** A client's request, at the leader. */
  request(requester: Requester, request: CoordinatorRequest, now: Instant): CoordinatorEffect[] {
    const context = this.#context;
    this.#now = now;
    const reconcile = (group: BrokerGroup): void => this.#reconcile(group, now);
    const parts = { ...this.#features, context };
    handleRequest({ ...parts, reconcile, newest: () => this.#now }, requester, request, now);
    return context.takeEffects();
  }

  #sweepOn(now: Instant): void {
    const context = this.#context;
    if (!context.leads(now)) return;
    for (const { group: key } of this.#sweep.next(context.closeWatch.groups(), SWEPT_AT_ONCE))
      if (this.#isDue(key, now)) this.#reconcileKey(key, now);
  }

  #isCrowded(): boolean {
    return this.#context.closeWatch.groups().size > SWEPT_AT_ONCE;
  }

  /** Whether a group in doubt gets a pass of its rules although nothing has changed in it. */
  #isDue(key: GroupKey, { monotonicMs }: Instant): boolean {
    const { runs, failovers, lateness } = this.#context;
    if (!this.#isCrowded()) return true;
    const supervisedMs = runs.get(key)?.supervisedMs ?? Number.NEGATIVE_INFINITY;
    return !failovers.waits(key) && lateness.elapsed(supervisedMs, monotonicMs) >= CROWDED_INTERVAL_MS;
  }

  /** The leader ends a close watch only once the group's rules have run and found no reason to keep it. */
  #endLapsedDoubts(now: Instant): void {
    const { closeWatch, leadership, runs } = this.#context;
    const isSettled = (key: GroupKey, untilMs: number): boolean =>
      !leadership.leading || (runs.get(key)?.supervisedMs ?? Infinity) >= untilMs - CROWDED_INTERVAL_MS;
    this.#setPaces(closeWatch.endLapsed(now, leadership.leading, isSettled));
  }

  #beginQueuedFailovers(now: Instant): void {
    const { failovers } = this.#context;
    if (!this.leads(now)) return;
    for (let left = LIMITS.failoversAtOnce; left > 0; left -= 1) {
      const key = failovers.takeNext(now.monotonicMs);
      if (key === null) return;
      this.#reconcileKey(key, now);
    }
  }

  #updateLostSites(now: Instant): void {
    const context = this.#context;
    const sites = context.lostSites.update(
      (site) => site !== context.options.site && context.hearsSite(site, now, SITE_NODES_SILENT_MS) !== true,
    );
    if (sites === null) return;
    context.log(sites.length > 0 ? 'warn' : 'info', 'sites.unreachable', { sites });
    context.emit({ kind: 'lostSites', sites });
  }

  #reconcileKey(key: GroupKey, now: Instant): void {
    const group = findGroup(this.#context.state(), key);
    if (group !== null) this.#reconcile(group, now);
  }

  /** Tells the driver, and as the leader the other nodes too, which groups have come under close watch. */
  #beginCloseWatch(now: Instant): void {
    const context = this.#context;
    const begun = context.closeWatch.takeBegun();
    if (begun.length === 0) return;
    this.#setPaces(begun.map((group) => ({ group, steady: null })));
    if (context.leadership.leading) this.#sharing.shareDoubts(begun, now);
  }

  #setPaces(paces: readonly GroupPace[]): void {
    if (paces.length > 0) this.#context.emit({ kind: 'pace', paces });
  }

  #onControlDone(done: ControlDone, now: Instant): void {
    const context = this.#context;
    const group = findGroup(context.state(), done.ref.group);
    if (group === null) return;
    const run = this.#runOf(group, now);
    noteBoot(context, group, run, done, now);
    noteDispute(run, done);
    if (done.action.kind === 'restoreUsers') return;
    // A result from an earlier phase proves nothing in this one. The action is issued again if it is still needed.
    if (done.phaseKey !== run.phaseKey) {
      this.#reconcile(group, now);
      return;
    }
    if (done.outcome.kind === 'done') run.failures.delete(done.ref.replica);
    switch (group.phase.kind) {
      case 'active':
        onActiveControlDone(context, group, run, done, now);
        break;
      case 'fencing':
        onFencingControlDone(context, group, run, done, now);
        break;
      case 'promoting':
        onPromotingControlDone(context, group, group.phase, run, done, now);
        break;
      default:
        unreachable(group.phase);
    }
    this.#reconcile(group, now);
  }

  #reconcile(group: BrokerGroup, now: Instant): void {
    const context = this.#context;
    if (!context.leads(now)) return;
    const run = this.#runOf(group, now);
    run.supervisedMs = now.monotonicMs;
    // The probes of a steady group's master drive its rules, so a group without such probes stays in the sweep.
    const isProbed =
      group.master !== null && context.evidenceStore.of({ group: group.key, replica: group.master })?.pace;
    if (group.phase.kind !== 'active' || !isProbed) context.closeWatch.doubt(group.key, now, 'changed');
    if (awaitsFirstProbes(context, group, now)) return;
    watchObstacles(context, group, run, now);
    if (group.watchOnly) {
      superviseWatched(context, this.#confirmations, group, run, now);
      return;
    }
    restoreUsersAfterRestart(context, group, run, now);
    watchIdentities(context, group, run, now, () => this.#now);
    if (isLostToOtherTier(group)) return;
    alertOnImpossibleReports(context, group, run, now);
    superviseUnableMaster(context, group, run, now);
    if (group.phase.kind !== 'active') forgetAbsences(context, group, run);
    switch (group.phase.kind) {
      case 'active':
        superviseActive(context, this.#confirmations, group, run, now);
        return;
      case 'fencing':
        driveFencing(context, group, group.phase, run, now);
        return;
      case 'promoting':
        drivePromoting(context, this.#confirmations, group, group.phase, run, now);
        return;
      default:
        unreachable(group.phase);
    }
  }

  #runOf(group: BrokerGroup, now: Instant): GroupRun {
    const run = this.#context.run(group.key, now);
    const { move } = run;
    enterPhase(run, group, now.monotonicMs);
    if (run.move !== move) this.#context.answerMove(move, `${group.key} is ${group.phase.kind}`);
    return run;
  }

  #answerMove(command: Command, result: Result<null>): void {
    if (command.type !== 'group.fence') return;
    const requester = this.#context.moveRequesters.get(command.recordId);
    if (requester === undefined) return;
    this.#context.moveRequesters.delete(command.recordId);
    const { recordId, epoch } = command;
    const reply = result.ok ? accepted({ kind: 'moveStarted', recordId, epoch } as const) : result;
    this.#context.emit({ kind: 'reply', requester, reply });
  }

  /** Publishes the change that a group's command has made. Drivers get their new targets once, at the next tick. */
  #announce(type: CommandType, key: GroupKey, group: BrokerGroup | null, index: number): void {
    if (type === 'group.remove') this.#context.forgetGroup(key);
    // The logins that probes use change during an adoption and with a server's accounts, so renew the probe targets.
    // Probes also need the servers' IP addresses, to tell which server a slave follows.
    if (
      group === null ||
      group.master === null ||
      type === 'group.noteAccounts' ||
      type === 'group.noteAddresses' ||
      type === 'group.setAccess'
    ) {
      if (group?.kind === 'redis' && KEEPS_SERVERS.includes(type)) this.#toRenew.add(key);
      else this.#watched = false;
    }
    if (group !== null) announceGroup(this.#context, type, group, index);
  }

  #renewTargets(now: Instant): void {
    const groups = [...this.#toRenew].flatMap((key) => findGroup(this.#context.state(), key) ?? []);
    this.#toRenew.clear();
    this.#context.emit({ kind: 'watchMore', targets: targetsOf(this.#context, groups, now) });
  }

  #watchAll(now: Instant): void {
    this.#toRenew.clear();
    this.#watched = true;
    this.#servers.forgetUndeclared();
    this.#sharing.forgetUndeclared();
    // The successor takes over no group whose servers this node still probes.
    this.#watchesNothing = this.managesNothing();
    this.#context.emit({
      kind: 'watch',
      targets: this.#watchesNothing ? [] : watchTargets(this.#context, now),
    });
  }
}
