/**
 * Confirms the death of a group's server: the messages that ask other nodes about it, and the fresh probe from which
 * this node gives its own result. The rounds and the quorum are in `core/detection`.
 */

import { type ConfirmationRound, Confirmations } from '../../../detection/confirmation.ts';
import {
  CONFIRMATION_PROBE_MS,
  type Observation,
  type ProbeResult,
  type ReplicaEvidence,
  type ReplicaRef,
} from '../../../detection/evidence.ts';
import { PEER_SILENT_MS } from '../../../detection/observer-reports.ts';
import { withoutOutrun } from '../../../detection/outrun.ts';
import { reportProbe } from '../../../detection/probe-result.ts';
import { isGone, lostByMs, type ObserverInput, silentLinkForMs } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import type { Suspect } from '../../../leader/group-run.ts';
import { BoundedMap } from '../../../primitives/bounded-map.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import { busyTimeoutOf } from '../../../state/groups/settings.ts';
import { findGroup, findReplica } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';

type OnObservation = (observation: Observation, now: Instant) => void;

type Say = (testimony: ProbeResult, now: Instant) => void;

/** A confirmation about a server at a lost site, to which this node has not given its result yet. */
type Deferred = { readonly suspect: Suspect; readonly say: Say; readonly untilMs: number };

export class ServerConfirmations extends Confirmations<Suspect> {
  /** The callbacks of the confirmation probes in flight, by probe id. */
  readonly #probes = new BoundedMap<number, OnObservation>(LIMITS.confirmationProbes);
  /** At most `LIMITS.confirmationProbes`, each for as long as its probe would have taken. */
  readonly #deferred = new Set<Deferred>();
  readonly #context: Context;

  constructor(context: Context, onProbeResult: (round: ConfirmationRound<Suspect>, now: Instant) => void) {
    super({
      node: context,
      roundsAtOnce: LIMITS.groups,
      ask: (to, { term, confirmId, subject: { ref, incarnation } }) =>
        context.emit({ kind: 'send', to, message: { type: 'confirm', term, confirmId, ref, incarnation } }),
      reply: (to, { term, confirmId, subject: { ref } }, testimony) =>
        context.emit({
          kind: 'send',
          to,
          message: { type: 'confirmReply', term, confirmId, ref, testimony },
        }),
      reportProbe: (suspect, now, say) => this.#report(suspect, now, say),
      onProbeResult,
    });
    this.#context = context;
  }

  /** Handles the result of a fresh probe. Probes that no confirmation has asked for are ignored. */
  probed(probeId: number, observation: Observation, now: Instant): void {
    const onObservation = this.#probes.get(probeId);
    this.#probes.delete(probeId);
    onObservation?.(observation, now);
  }

  /** Gives each deferred result that is `dead` by now, or whose time is up. If the site is back, the server is probed. */
  reviewDeferred(now: Instant): void {
    for (const deferred of [...this.#deferred]) {
      const { suspect, say, untilMs } = deferred;
      const result = resultAtLostSite(this.#context, suspect, now);
      if (result !== null && result.verdict !== 'dead' && now.monotonicMs < untilMs) continue;
      this.#deferred.delete(deferred);
      if (result === null) probeAndReport(this.#context, this.#probes, suspect, now, say);
      else say(result, now);
    }
  }

  /**
   * The leader asks shortly before the slaves can prove that their master has missed a ping. At a lost site a new probe
   * would only pass that time, so the result is deferred without one.
   */
  #report(suspect: Suspect, now: Instant, say: Say): void {
    const result = resultAtLostSite(this.#context, suspect, now);
    if (result === null) probeAndReport(this.#context, this.#probes, suspect, now, say);
    else if (result.verdict === 'dead' || this.#deferred.size >= LIMITS.confirmationProbes) say(result, now);
    else {
      this.#deferred.add({ suspect, say, untilMs: now.monotonicMs + CONFIRMATION_PROBE_MS });
      probeSlowSlaves(this.#context, suspect);
    }
  }
}

/** The result depends on the slaves' reports. With many groups in doubt, their next periodic probes may be seconds away. */
function probeSlowSlaves(context: Context, suspect: Suspect): void {
  for (const { id } of findServer(context, suspect)?.group.replicas ?? []) {
    const ref = { group: suspect.ref.group, replica: id };
    if (awaitedIntervalMs(context.evidenceStore.of(ref)) > context.options.probeIntervalMs)
      context.emit({ kind: 'probeEarly', ref });
  }
}

function probeAndReport(
  context: Context,
  probes: Map<number, OnObservation>,
  suspect: Suspect,
  now: Instant,
  say: Say,
  probedMs = 0,
): void {
  const { ref } = suspect;
  const { site } = context.options;
  const known = findServer(context, suspect);
  if (known === null) {
    say({ site, verdict: 'neverReached', detail: 'unknown here' }, now);
    return;
  }
  const { group, replica } = known;
  const observer = observerOf(context, group, suspect, now);
  const timeoutMs = probeTimeMs(observer);
  const isLast = probedMs + timeoutMs >= Math.min(CONFIRMATION_PROBE_MS, group.detectionMs);
  const probeId = context.takeId();
  probes.set(probeId, (freshProbe, at) => {
    // The group may have been removed since.
    const probed = findServer(context, suspect);
    if (probed === null) return;
    const brokerSiteHeard = context.hearsSite(probed.replica.site, at);
    const testimony = reportProbe({
      ...observerOf(context, probed.group, suspect, at),
      site,
      freshProbe,
      brokerSiteHeard,
    });
    if (isLast || testimony.verdict === 'dead' || freshProbe.outcome.kind !== 'silent') say(testimony, at);
    else probeAndReport(context, probes, suspect, at, say, probedMs + timeoutMs);
  });
  context.emit({
    kind: 'probe',
    broker: group.kind,
    probeId,
    target: { ...ref, address: replica.endpoints.client },
    timeoutMs,
  });
}

/**
 * This node's result without a new probe, if the server's whole site is lost and its last periodic probe got no answer.
 * A new connection would only show once more that the site accepts none. Null in any other case.
 */
function resultAtLostSite(context: Context, suspect: Suspect, now: Instant): ProbeResult | null {
  const known = findServer(context, suspect);
  if (known === null || !context.lostSites.has(known.replica.site)) return null;
  const { ref } = suspect;
  const { site } = known.replica;
  const observer = observerOf(context, known.group, suspect, now);
  const outcome = observer.master?.newest.outcome;
  if (outcome?.kind !== 'silent') return null;
  const result = reportProbe({
    ...observer,
    site: context.options.site,
    freshProbe: { ref, fresh: false, outcome },
    brokerSiteHeard: context.hearsSite(site, now),
  });
  return result.verdict === 'dead'
    ? { ...result, detail: `${result.detail}; all of ${site} is unreachable` }
    : result;
}

/** The timeout of a short probe is this time plus three round trips: to connect, to log in and to ask. */
const SHORT_PROBE_MS = 30;

/**
 * The timeout of a confirmation probe. While the host may be gone, probes are short and repeated, so that the node can
 * report as soon as its check of the host has ended.
 */
function probeTimeMs(observer: ObserverInput): number {
  const { master, timeLimit, detectionMs, now } = observer;
  const fullMs = Math.min(CONFIRMATION_PROBE_MS, detectionMs);
  if (timeLimit?.hurriesWhenGone !== true || master?.link !== 'up' || master.host === 'there') return fullMs;
  const isEarly =
    now.monotonicMs > lostByMs(observer) && now.monotonicMs + fullMs < (master.heardAtMs ?? 0) + detectionMs;
  const shortMs = Math.round(SHORT_PROBE_MS + 3 * (master.answerMs ?? 0));
  return isEarly || isGone(observer) ? Math.min(shortMs, fullMs) : fullMs;
}

function findServer(context: Context, { ref }: Suspect) {
  const group = findGroup(context.state(), ref.group);
  const replica = group === null ? null : findReplica(group, ref.replica);
  return group === null || replica === null ? null : { group, replica };
}

/** This node's own view of a suspected server, in the form that the rules of detection ask for. */
export function observerOf(
  context: Context,
  group: BrokerGroup,
  { ref, incarnation }: Suspect,
  now: Instant,
): ObserverInput {
  const master = findReplica(group, ref.replica);
  const reigns = group.kind === 'redis' && group.phase.kind === 'active' && group.master === ref.replica;
  const evidence = context.evidenceStore.of(ref);
  const others = group.replicas
    .filter((replica) => replica.id !== ref.replica)
    .map(({ id }) => ({
      replica: id,
      evidence: context.evidenceStore.of({ group: group.key, replica: id }),
    }));
  // An adapter of another broker may report a wrong offset, which must not silence the other slaves.
  const followers = group.kind === 'redis' ? withoutOutrun(evidence, others) : others;
  const intervalsMs = followers.map((follower) => awaitedIntervalMs(follower.evidence));
  return {
    master: evidence,
    othersSawFlow: evidence?.host === 'gone' && othersSawFlow(context, ref, evidence),
    incarnation,
    masterAddress: followedAddress(context, group, master?.endpoints.replication ?? ''),
    followers,
    detectionMs: group.detectionMs,
    ...(reigns && { timeLimit: busyTimeoutOf(group) }),
    probeIntervalMs: Math.max(context.options.probeIntervalMs, ...intervalsMs),
    now,
    watchingSinceMs: context.watchingSinceMs.get(group.key) ?? now.monotonicMs,
    stalledUntilMs: context.stalledUntilMs,
    elapsed: context.lateness.elapsed,
  };
}

/**
 * The interval of a slave's probes, if they may still prove that its master is alive. A slave that reports a silent link
 * has given its answer, and one that does not answer will give none, so a slow pace is no reason to wait for them.
 */
function awaitedIntervalMs(evidence: ReplicaEvidence | null): number {
  const outcome = evidence?.newest.outcome;
  const isAwaited = outcome?.kind === 'answered' && silentLinkForMs(outcome.report) === 0;
  return isAwaited ? (evidence?.pace?.intervalMs ?? 0) : 0;
}

/**
 * Whether another node saw a steady flow of writes at the master until about the time when this node lost it. Only the
 * leader samples the offset of a steady group's master, and it may have been lost together with the master.
 */
const othersSawFlow = ({ observerReports }: Context, ref: ReplicaRef, own: ReplicaEvidence): boolean =>
  observerReports
    .of(ref)
    .some(
      (seen) => seen.isFlowing && (own.heardAtMs ?? 0) - observerReports.confirmedMs(seen) < PEER_SILENT_MS,
    );

/**
 * The address from which the slaves replicate. In a watch-only group it may differ from the master's declared address.
 * The slaves' replication id then shows that it is the same server.
 */
function followedAddress({ evidenceStore }: Context, group: BrokerGroup, declared: string): string {
  if (!group.watchOnly) return declared;
  const followed = group.replicas.flatMap(({ id }) => {
    const report = evidenceStore.of({ group: group.key, replica: id })?.answered?.report;
    return report?.lineage === group.reigns.at(-1)?.lineage ? (report?.follows?.address ?? []) : [];
  });
  const isUndeclared = (address: string): boolean =>
    !group.replicas.some(({ endpoints }) => endpoints.replication === address);
  return followed.includes(declared) ? declared : (followed.find(isUndeclared) ?? declared);
}
