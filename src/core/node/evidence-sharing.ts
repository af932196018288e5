/**
 * Exchanges probe results with the other nodes. A result is sent if it is new and would age, or if it shows a change. A
 * result that holds is only repeated now and then, so the traffic follows change and not the number of servers.
 *
 * Followers share with each other too: a node that has never reached a broker can then still say whether it hears the
 * broker's site, which a verdict needs (`core/detection`).
 */

import { changeOf, isSameOutcome } from '../detection/changes.ts';
import {
  isFlowing,
  isHostGone,
  type Observation,
  type ProbeOutcome,
  type ReplicaEvidence,
  ReplicaMap,
  type ReplicaRef,
} from '../detection/evidence.ts';
import { PEER_SILENT_MS } from '../detection/observer-reports.ts';
import type { Context } from '../leader/context.ts';
import type { CoordinatorMessage, NodeReport, SharedObservation } from '../leader/messages.ts';
import type { GroupKey, NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { findGroup, findReplica } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import { isDeclared } from './watching.ts';

/** The interval at which a node sends its probe results to the other nodes. */
export const SHARE_INTERVAL_MS = 500;
/** The most new and repeated results in one message. Further ones follow in the next messages. */
export const SHARED_AT_ONCE = { news: 500, repeats: 100 } as const;
/**
 * How often a result that holds is repeated, in case a message was lost. A node that does not reach the server gets it
 * more often, because it has no other source of the offsets.
 */
const REPEAT_MS = { usual: 60_000, unreached: 900 } as const;

type EvidenceMessage = Extract<CoordinatorMessage, { type: 'evidence' }>;
type Shared = { readonly ref: ReplicaRef; sentMs: number };

const HOST_IS_GONE = { kind: 'silent', waitedMs: 0, host: 'gone' } as const;

/**
 * The probe result to send to other nodes. It says so if the host is gone, even if the newest probe is an older answer:
 * the TCP check of a host ends before the probe that triggered it.
 */
function sharedOutcome(evidence: ReplicaEvidence): ProbeOutcome {
  const { outcome } = evidence.newest;
  if (!isHostGone(evidence)) return outcome;
  return outcome.kind === 'silent' ? { ...HOST_IS_GONE, ...outcome } : HOST_IS_GONE;
}

const sharedForm = (ref: ReplicaRef, evidence: ReplicaEvidence, now: Instant): SharedObservation => ({
  observation: { ref, fresh: false, outcome: sharedOutcome(evidence) },
  ageMs: now.monotonicMs - evidence.newest.atMs,
  ...(evidence.holds && { holds: true }),
  ...(isFlowing(evidence.flow) && { isFlowing: true }),
});

export class EvidenceSharing {
  readonly #context: Context;
  readonly #report: (now: Instant) => NodeReport;
  readonly #shared = new ReplicaMap<Shared>();
  /** The servers whose results wait to be sent, oldest first. Each set has a server at most once. */
  readonly #news = new Set<Shared>();
  readonly #repeats = new Set<Shared>();

  constructor(context: Context, report: (now: Instant) => NodeReport) {
    this.#context = context;
    this.#report = report;
  }

  /** Records one of this node's probe results. Returns whether it shows a change, which puts the group under close watch. */
  record(group: BrokerGroup, observation: Observation, now: Instant): boolean {
    const { evidenceStore, closeWatch, lostSites } = this.#context;
    const { ref } = observation;
    const before = evidenceStore.of(ref);
    evidenceStore.record(observation, now);
    const after = evidenceStore.of(ref);
    if (after === null) return false;
    const site = group.kind === 'redis' ? findReplica(group, ref.replica)?.site : undefined;
    if (site !== undefined) lostSites.note(site, observation);
    const change = changeOf(before, after, !group.watchOnly);
    if (change !== 'none') closeWatch.doubt(group.key, now, change);
    const shared = this.#sharedOf(ref);
    const isRepeat =
      change === 'none' &&
      before?.holds === true &&
      after.holds &&
      isFlowing(before.flow) === isFlowing(after.flow);
    if (!isRepeat) this.#news.add(shared);
    else if (this.#isDueAgain(shared, after, now)) this.#repeats.add(shared);
    if (ref.replica !== group.master) this.#tellOfLostHost(observation, now);
    return change !== 'none';
  }

  /** Records another node's message, and returns its results about declared servers. */
  received(from: NodeName, message: EvidenceMessage, now: Instant): readonly SharedObservation[] {
    const context = this.#context;
    const silentMs = context.observerReports.silentForMs(from, now.monotonicMs);
    // A node that was silent, or has restarted since its last message, needs all results again.
    if (silentMs >= Math.min(PEER_SILENT_MS, message.sender.restartedMsAgo ?? Infinity))
      for (const shared of this.#shared.values()) this.#repeats.add(shared);
    const declared = message.observations.filter(({ observation }) => isDeclared(context, observation.ref));
    if (context.leadership.leading)
      for (const { observation } of declared) this.#compare(from, observation, now);
    const told = declared.map(({ observation: { ref, outcome }, ...rest }) => ({
      ref,
      said: outcome,
      ...rest,
    }));
    context.observerReports.record(from, told, now);
    if (from === context.leadership.leader)
      for (const group of message.closeWatch ?? []) context.closeWatch.doubt(group, now, 'told');
    return declared;
  }

  /** Sends the waiting results to all other nodes. The leader adds the groups that they have to watch closely. */
  share(now: Instant): void {
    const { closeWatch, leadership } = this.#context;
    const observations = [
      ...this.#take(this.#news, SHARED_AT_ONCE.news, now),
      ...this.#take(this.#repeats, SHARED_AT_ONCE.repeats, now),
    ];
    this.#send(observations, leadership.leading ? closeWatch.groupsToTell(now) : [], now);
  }

  /** The leader tells the others of a new doubt at once, so that their evidence is ready when it asks for a verdict. */
  shareDoubts(groups: readonly GroupKey[], now: Instant): void {
    this.#send(this.#take(this.#news, SHARED_AT_ONCE.repeats, now), groups, now);
  }

  forgetUndeclared(): void {
    for (const { ref } of this.#shared.values())
      if (!isDeclared(this.#context, ref)) this.#shared.delete(ref);
  }

  #sharedOf(ref: ReplicaRef): Shared {
    const known = this.#shared.get(ref.group, ref.replica);
    if (known !== undefined) return known;
    const shared = { ref, sentMs: Number.NEGATIVE_INFINITY };
    this.#shared.add(shared);
    return shared;
  }

  #isDueAgain({ ref, sentMs }: Shared, { newest }: ReplicaEvidence, now: Instant): boolean {
    const sinceMs = now.monotonicMs - sentMs;
    if (sinceMs >= REPEAT_MS.usual) return true;
    if (sinceMs < REPEAT_MS.unreached) return false;
    const { observerReports, options } = this.#context;
    const alike = observerReports.of(ref).filter(({ said }) => said.kind === newest.outcome.kind);
    return alike.length < options.voters.length - 1;
  }

  /** A change that only another node has seen is a doubt too: that node may be the only one to reach the server. */
  #compare(from: NodeName, { ref, outcome }: Observation, now: Instant): void {
    const { observerReports, closeWatch, state } = this.#context;
    const before = observerReports.of(ref).find(({ node }) => node === from);
    const isPinged = findGroup(state(), ref.group)?.watchOnly === false;
    if (before !== undefined && !isSameOutcome(before.said, outcome, isPinged))
      closeWatch.doubt(ref.group, now, 'changed');
  }

  /** Tells the leader at once that a slave's host is gone, because writers may be waiting for that slave. */
  #tellOfLostHost({ ref, fresh, outcome }: Observation, now: Instant): void {
    const context = this.#context;
    const { leader, leading } = context.leadership;
    if (outcome.kind !== 'silent' || outcome.host !== 'gone') return;
    if (leader === null || leading || !isHostGone(context.evidenceStore.of(ref))) return;
    const observations = [{ observation: { ref, fresh, outcome }, ageMs: 0 }];
    const message = { type: 'evidence', sender: this.#report(now), observations } as const;
    context.emit({ kind: 'send', to: leader, message });
  }

  #take(waiting: Set<Shared>, atMost: number, now: Instant): SharedObservation[] {
    const taken: SharedObservation[] = [];
    for (const shared of waiting) {
      if (taken.length >= atMost) break;
      this.#news.delete(shared);
      this.#repeats.delete(shared);
      shared.sentMs = now.monotonicMs;
      const evidence = this.#context.evidenceStore.of(shared.ref);
      if (evidence !== null) taken.push(sharedForm(shared.ref, evidence, now));
    }
    return taken;
  }

  #send(observations: readonly SharedObservation[], closeWatch: readonly GroupKey[], now: Instant): void {
    const sender = this.#report(now);
    const message = {
      type: 'evidence',
      sender,
      observations,
      ...(closeWatch.length > 0 && { closeWatch }),
    } as const;
    this.#context.sendToOthers(message);
  }
}
