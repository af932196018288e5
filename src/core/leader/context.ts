/**
 * Everything that the coordinator's rules work with: the replicated state, the evidence from probes, the dispatcher of
 * actions on servers, and the list of effects. Each node has one context, and the rules are functions over it.
 */

import { AlertBoard, type AlertChange } from '../alerts/board.ts';
import { releasedName } from '../alerts/released.ts';
import type { Voter } from '../detection/confirmation.ts';
import { type ProbeOutcome, type ReplicaRef, replicaKey, type ServerReport } from '../detection/evidence.ts';
import { EvidenceStore } from '../detection/evidence-store.ts';
import { isInSync } from '../detection/group-in-sync.ts';
import { Lateness } from '../detection/lateness.ts';
import { LostSites } from '../detection/lost-sites.ts';
import type { MasterProgress } from '../detection/master-progress.ts';
import { ObserverReports, PEER_SILENT_MS } from '../detection/observer-reports.ts';
import { WriteRates } from '../detection/write-rates.ts';
import { BoundedMap } from '../primitives/bounded-map.ts';
import type {
  GroupKey,
  Incarnation,
  NodeName,
  ReplicaId,
  SiteName,
  Term,
} from '../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { RateLimit } from '../primitives/rate-limit.ts';
import { refused } from '../primitives/refusal.ts';
import type { ControlAction } from '../promotion/control.ts';
import type { Command } from '../state/command.ts';
import { accountsOf } from '../state/groups/accounts.ts';
import { findGroup, findReplica } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import type { TierBootstrap } from '../state/tier/tier.ts';
import { FailoverSlots, Resyncs } from './admission.ts';
import { CloseWatch } from './close-watch.ts';
import { type ControlDispatcher, createControlDispatcher } from './control-dispatcher.ts';
import type { CoordinatorEffect, LogLevel, Requester } from './effects.ts';
import { type GroupRun, newGroupRun, type PlannedMove } from './group-run.ts';
import type { CoordinatorMessage } from './messages.ts';
import { RefusedCommands } from './refused-commands.ts';
import { Replacement } from './replacement.ts';

export type CoordinatorOptions = {
  readonly self: NodeName;
  readonly site: SiteName;
  /** All voters with their sites. Once the tier is founded, they and `site` follow the replicated state. */
  readonly voters: readonly Voter[];
  /** The content of the tier's first command. This node proposes it if it becomes the leader of an empty tier. */
  readonly bootstrap: Omit<TierBootstrap, 'type'>;
  /** Prefix of record ids; random for each process, so that ids never repeat. */
  readonly idPrefix: string;
  readonly probeIntervalMs: number;
  /** The longest time between two route requests of a RocketMQ producer. If unset, drills do not wait for producers. */
  readonly clientPollMs?: number;
  /** Whether the nodes write probe messages during a drill's moves. If unset, drills do not wait for their reports. */
  readonly probesMoves?: boolean;
};

/** Leadership as the coordinator sees it. `leading` becomes true only once an entry of the current term is applied. */
export type LeadershipView = {
  readonly term: Term;
  readonly leader: NodeName | null;
  readonly leading: boolean;
  readonly leaseUntilMs: number;
};

/** If a proposed command is not applied within this time, the group's rules run again, and may propose it again. */
const PROPOSAL_TIMEOUT_MS = 2_000;
/**
 * Exponential backoff before a failed action on a server is retried, so that a thousand unreachable servers cost the
 * leader very little.
 */
const CONTROL_RETRY_MS = { first: 200, longest: 3_200 } as const;

/**
 * Limits on control actions that the leader has just begun, for each urgency. An action beyond its limit is put off
 * until the next pass. `urgent`: writers are waiting for it. `routine`: it normally changes nothing, like a periodic
 * check, or a new leader's first grant in a steady group.
 */
const ACTIONS_AT_ONCE = { urgent: 4 * LIMITS.failoversAtOnce, usual: 16, routine: 10 } as const;

export class Context {
  options: CoordinatorOptions;
  /** The nodes that are catching up. They receive everything that voters do, but count for no quorum. */
  learners: readonly Voter[] = [];
  readonly state: () => MetadataState;
  readonly evidenceStore: EvidenceStore;
  readonly closeWatch: CloseWatch;
  readonly replacement: Replacement;
  /** The probe results that the other nodes have shared. */
  readonly observerReports = new ObserverReports<ReplicaRef, ProbeOutcome>({
    keyOf: replicaKey,
    reaches: ({ kind }) => kind === 'answered',
    serversKept: LIMITS.groups * LIMITS.replicasPerGroup,
  });
  readonly writeRates = new WriteRates();
  readonly progress = new Map<GroupKey, MasterProgress>();
  readonly lateness = new Lateness();
  readonly lostSites = new LostSites();
  readonly dispatcher: ControlDispatcher;
  readonly alerts = new AlertBoard((change) => this.#alertChanged(change));
  readonly claims = createPreflightClaims();
  readonly refusedCommands = new RefusedCommands();
  readonly resyncs = new Resyncs();
  readonly failovers = new FailoverSlots(this.lateness.elapsed);
  readonly runs = new Map<GroupKey, GroupRun>();
  /** The requesters who wait for the fence of their move to be committed, by the id of its history record. */
  readonly moveRequesters = new Map<string, Requester>();
  leadership: LeadershipView;
  /** When this process last recovered from a stall or a clock jump. It must not suspect any server soon afterwards. */
  stalledUntilMs: number | null = null;
  leadingSinceMs = Number.NEGATIVE_INFINITY;
  /** When this leader last tried to transfer its leadership. */
  handedOverMs = Number.NEGATIVE_INFINITY;
  /** When this leader last checked whether it should transfer its leadership. */
  lookedForSuccessorMs = Number.NEGATIVE_INFINITY;
  /** Since when this node has been probing each group without interruption. After a start, that may be in the future. */
  readonly watchingSinceMs = new Map<GroupKey, number>();
  /** When this node last got its first probe result about some server. */
  firstProbedMs = Number.NEGATIVE_INFINITY;
  readonly #notes = new RateLimit(LIMITS.notesPerSecond);
  /** Limits the periodic checks of servers. The window is short, so that they do not all fall into one turn of the loop. */
  readonly checks = new RateLimit(LIMITS.checksPerSecond / 5, 200);
  /** When the last message of any kind arrived from each peer. */
  readonly peerHeardMs = new Map<NodeName, number>();
  #out: CoordinatorEffect[] = [];
  #nextId = 1;

  constructor(options: CoordinatorOptions, state: () => MetadataState, leadership: LeadershipView) {
    this.options = options;
    this.state = state;
    this.evidenceStore = new EvidenceStore(options.probeIntervalMs);
    this.replacement = new Replacement(state);
    this.closeWatch = new CloseWatch(state, (group) =>
      isInSync(group, {
        evidenceOf: (replica) => this.evidenceStore.of({ group: group.key, replica }),
        isLost: (site) => this.lostSites.has(site),
      }),
    );
    this.dispatcher = createControlDispatcher({
      takeId: () => this.takeId(),
      elapsed: this.lateness.elapsed,
      isWatchOnly: (group) => findGroup(state(), group)?.watchOnly === true,
      accountsOf: ({ group, replica }) => accountsOf(state(), findGroup(state(), group), replica),
    });
    this.leadership = leadership;
  }

  /** Takes the voters and learners from the applied state, if the tier is founded. */
  adoptMembers(): void {
    const { members } = this.state();
    if (members.size === 0) return;
    const nodes = (areLearners: boolean): Voter[] =>
      [...members.values()].flatMap(({ name, site, isLearner = false }) =>
        isLearner === areLearners ? { node: name, site } : [],
      );
    const { site } = members.get(this.options.self) ?? this.options;
    this.options = { ...this.options, site, voters: nodes(false) };
    this.learners = nodes(true);
    for (const node of this.peerHeardMs.keys()) if (!members.has(node)) this.peerHeardMs.delete(node);
  }

  takeId(): number {
    const id = this.#nextId;
    this.#nextId += 1;
    return id;
  }

  /** Whether this node is the leader and holds a valid lease. Only then may it act on servers. */
  leads(now: Instant): boolean {
    return this.leadership.leading && now.monotonicMs < this.leadership.leaseUntilMs;
  }

  /** A rule's own proposal is dropped while that command is in its backoff. To the rule it is a lost proposal. */
  emit(effect: CoordinatorEffect): void {
    const isOwnProposal = effect.kind === 'propose' && effect.requester === null;
    if (isOwnProposal && !this.refusedCommands.admits(effect.command)) return;
    this.#out.push(effect);
  }

  sendToOthers(message: CoordinatorMessage): void {
    for (const { node } of [...this.options.voters, ...this.learners])
      if (node !== this.options.self) this.emit({ kind: 'send', to: node, message });
  }

  takeEffects(): CoordinatorEffect[] {
    const effects = this.#out;
    this.#out = [];
    return effects;
  }

  log(level: LogLevel, event: string, fields: Readonly<Record<string, unknown>>): void {
    this.emit({ kind: 'log', level, event, fields });
  }

  run(group: GroupKey, now: Instant): GroupRun {
    let run = this.runs.get(group);
    if (run === undefined) {
      run = newGroupRun(now.monotonicMs);
      this.runs.set(group, run);
    }
    return run;
  }

  /**
   * Proposes a command for a group. The group's rules then wait until it is applied, or until the proposal times out.
   * Returns false if the command is in its backoff. Nothing waits then, so an operator can step in.
   */
  propose(run: GroupRun, command: Command, now: Instant, requester: Requester | null = null): boolean {
    if (requester === null && !this.refusedCommands.admits(command)) return false;
    run.proposedAtMs = now.monotonicMs;
    run.proposedType = command.type;
    this.emit({ kind: 'propose', command, requester });
    return true;
  }

  awaitsProposal(run: GroupRun, now: Instant): boolean {
    return (
      run.proposedAtMs !== null &&
      this.lateness.elapsed(run.proposedAtMs, now.monotonicMs) < PROPOSAL_TIMEOUT_MS
    );
  }

  /**
   * Issues one action on one server of a group, through a node that can reach it. Returns false if nothing was issued:
   * the lease has expired, another action on that server is in flight, the server is in its retry backoff, its whole
   * site is unreachable, or too many actions have just begun.
   */
  control(group: BrokerGroup, run: GroupRun, id: ReplicaId, action: ControlAction, now: Instant): boolean {
    const replica = findReplica(group, id);
    if (replica === null || !this.leads(now)) return false;
    if ((run.retryAtMs.get(id) ?? 0) > now.monotonicMs) return false;
    if (this.lostSites.has(replica.site) && this.viaFor(group, id, now) === null) return false;
    const urgency = this.#urgencyOf(group, run, action);
    if (urgency === 'routine' && this.failovers.areUnderWay(now.monotonicMs)) return false;
    if (this.dispatcher.justBegun(now.monotonicMs) >= ACTIONS_AT_ONCE[urgency]) {
      // The sweep visits only groups under close watch.
      if (urgency !== 'routine') this.closeWatch.doubt(group.key, now);
      return false;
    }
    const ref = { group: group.key, replica: id };
    const effect = this.dispatcher.issue(
      { ref, address: replica.endpoints.client, broker: group.kind },
      action,
      {
        term: this.leadership.term,
        nowMs: now.monotonicMs,
        via: action.kind === 'keepTail' ? this.#viaInIdc(group, id, now) : this.viaFor(group, id, now),
        phaseKey: run.phaseKey,
      },
    );
    if (effect === null) return false;
    this.emit(effect);
    // Probes have to show what the action has changed.
    if (urgency !== 'routine') this.closeWatch.doubt(group.key, now, 'changed');
    return true;
  }

  #urgencyOf(group: BrokerGroup, run: GroupRun, action: ControlAction): keyof typeof ACTIONS_AT_ONCE {
    if (group.phase.kind !== 'active' || run.move !== null || action.kind === 'attach') return 'urgent';
    if (action.kind === 'check') return action.writeFile ? 'usual' : 'routine';
    const isFirstGrant = action.kind === 'grant' && run.granted === null;
    return isFirstGrant && !this.closeWatch.has(group.key) ? 'routine' : 'usual';
  }

  retryLater(run: GroupRun, id: ReplicaId, now: Instant): void {
    const failures = (run.failures.get(id) ?? 0) + 1;
    run.failures.set(id, failures);
    run.retryAtMs.set(id, now.monotonicMs + pauseMs(CONTROL_RETRY_MS, failures));
  }

  /**
   * The node that should relay actions to this server, or null for this node. A relay is used if only other nodes reach
   * the server.
   */
  viaFor(group: BrokerGroup, id: ReplicaId, now: Instant): NodeName | null {
    const ref = { group: group.key, replica: id };
    const heardAtMs = this.evidenceStore.of(ref)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
    const isShutOut = this.evidenceStore.of(ref)?.newest.outcome.obstacle?.cannotSteer === true;
    if (now.monotonicMs - heardAtMs < group.detectionMs && !isShutOut) return null;
    return this.nodesThatReach(ref, now).at(0) ?? null;
  }

  /**
   * Like `viaFor`, for an action that reads what applications wrote, which must not leave the IDCs. A node at the witness
   * refuses such an action.
   */
  #viaInIdc(group: BrokerGroup, id: ReplicaId, now: Instant): NodeName | null {
    const { members, sites } = this.state();
    const siteOf = (node: NodeName | null) => (node === null ? this.options.site : members.get(node)?.site);
    const heard = [...members.keys()].filter((node) => this.hears(node, now));
    // The server may have come back so recently that only this node has reported it.
    const beside = heard.filter((node) => siteOf(node) === findReplica(group, id)?.site);
    const usual = this.viaFor(group, id, now);
    const all = [usual, ...this.nodesThatReach({ group: group.key, replica: id }, now), ...beside, ...heard];
    const inIdc = all.find((node) => sites.get(siteOf(node) ?? this.options.site)?.kind === 'idc');
    return inIdc === undefined ? usual : inIdc;
  }

  /** The other nodes that the server has answered recently, the most recent first. */
  nodesThatReach(ref: ReplicaRef, now: Instant): NodeName[] {
    const reaching = this.observerReports.reaching(ref, now.monotonicMs - PEER_SILENT_MS);
    const unhindered = reaching.filter(({ said }) => said.obstacle?.cannotSteer !== true);
    return (unhindered.length > 0 ? unhindered : reaching).map(({ node }) => node);
  }

  /** The server's report from within the detection time. This node's own probe is preferred over another node's. */
  freshReport(group: BrokerGroup, replica: ReplicaId, now: Instant): ServerReport | null {
    const ref = { group: group.key, replica };
    const sinceMs = now.monotonicMs - group.detectionMs;
    const own = this.evidenceStore.of(ref);
    if (own?.answered != null && (own.reportAtMs ?? sinceMs) > sinceMs) return own.answered.report;
    const told = this.observerReports.reaching(ref, sinceMs).at(0)?.said;
    return told?.kind === 'answered' ? told.report : null;
  }

  /**
   * Publishes an alert's change to this node's subscribers. Only the leader also logs it, so that it is logged once.
   */
  #alertChanged(change: AlertChange): void {
    const { alert } = change;
    const fields = { id: alert.id, group: alert.subject.group, ...releasedName(alert) };
    if (this.leadership.leading && change.type === 'alertRaised')
      this.log('warn', 'alert.raised', { ...fields, message: alert.message });
    else if (this.leadership.leading) this.log('info', 'alert.lowered', fields);
    this.emit({ kind: 'publish', event: { ...change, index: this.state().appliedIndex } });
  }

  /** Tells the requester of a planned move that it was aborted before its fence was proposed. */
  answerMove(move: PlannedMove | null, why: string): void {
    if (move === null || move.requester === null) return;
    this.emit({
      kind: 'reply',
      requester: move.requester,
      reply: refused('busy', `The move was aborted: ${why}.`),
    });
  }

  forgetGroup(group: GroupKey): void {
    this.answerMove(this.runs.get(group)?.move ?? null, `${group} was removed`);
    this.runs.delete(group);
    this.claims.release(group);
    this.alerts.clearWhere(({ subject }) => subject.group === group && subject.kind !== 'brokerSet');
    this.observerReports.keepOnly((ref) => ref.group !== group);
    this.watchingSinceMs.delete(group);
  }

  /** Whether the rate limit allows another history note about a suspicion. If so, the note is counted. */
  mayNote(now: Instant): boolean {
    return this.#notes.take(now);
  }

  newRecordId(): string {
    return `${this.options.idPrefix}-${this.takeId()}`;
  }

  /** Records and logs that this leader hands over to `successor`, which it returns. */
  handOver(successor: NodeName, level: LogLevel, why: string, now: Instant): NodeName {
    this.handedOverMs = now.monotonicMs;
    this.log(level, 'leadership.givenAway', { successor, why });
    return successor;
  }

  /** Whether a message from that node has arrived recently. */
  hears(node: NodeName, now: Instant, withinMs = PEER_SILENT_MS): boolean {
    const heardMs = this.peerHeardMs.get(node) ?? Number.NEGATIVE_INFINITY;
    return this.lateness.elapsed(heardMs, now.monotonicMs) < withinMs;
  }

  /** Whether any other node at that site is reachable. Null if the site has no other node. */
  hearsSite(site: SiteName, now: Instant, withinMs = PEER_SILENT_MS): boolean | null {
    const { self, voters } = this.options;
    const others = voters.filter((voter) => voter.site === site && voter.node !== self);
    return others.length === 0 ? null : others.some(({ node }) => this.hears(node, now, withinMs));
  }

  /** The run id (incarnation) in the replica's last answer to this node. Null if it has never answered this node. */
  seenIncarnation(group: GroupKey, replica: ReplicaId): Incarnation | null {
    return this.evidenceStore.of({ group, replica })?.answered?.report.incarnation ?? null;
  }
}

/**
 * How long a server stays reserved for a group: longer than it takes to commit the declaration and probe its servers.
 */
const CLAIMED_FOR_MS = 5_000;

/**
 * Reserves server processes for a group between preflight and the commit of its declaration. Two concurrent
 * declarations may name one server under two addresses, and preflight would pass both, because it knows only committed
 * groups. Only the leader keeps the claims. Once a group is declared, its probes show which process answers at each
 * address.
 */
export function createPreflightClaims() {
  const claims = new BoundedMap<Incarnation, { readonly group: GroupKey; readonly untilMs: number }>(
    LIMITS.preflightClaims,
  );
  return {
    /**
     * Claims these processes for a group. If another group has claimed one of them, returns that group and claims
     * nothing.
     */
    claim(group: GroupKey, processes: readonly Incarnation[], nowMs: number): GroupKey | null {
      for (const [process, { untilMs }] of claims) if (untilMs <= nowMs) claims.delete(process);
      for (const process of processes) {
        const other = claims.get(process);
        if (other !== undefined && other.group !== group) return other.group;
      }
      for (const process of processes) claims.set(process, { group, untilMs: nowMs + CLAIMED_FOR_MS });
      return null;
    },
    release(group: GroupKey): void {
      for (const [process, claim] of claims) if (claim.group === group) claims.delete(process);
    },
    clear: (): void => claims.clear(),
  };
}
