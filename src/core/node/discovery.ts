/**
 * Decides which master of a group this node may name to clients. A node whose replicated state is up to date
 * ("current") uses that state, as soon as a new master accepts writes. Any other node relies on what the servers' own
 * reports prove (`core/promotion/epoch-proof.ts`).
 */

import type { Observation, ServerReport } from '../detection/evidence.ts';
import type { Context } from '../leader/context.ts';
import { GroupSweep } from '../leader/rules.ts';
import type { GroupKey, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { awaitsSlaves, type EpochProof, proveEpoch } from '../promotion/epoch-proof.ts';
import { findGroup, findReplica } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';

export type MasterStanding =
  /** This node's state is up to date, so the master in it is the right one. */
  | { readonly kind: 'committed' }
  /** This node's state is up to date, but the master is new, and refuses writes until its slaves have attached. */
  | { readonly kind: 'awaitsSlaves' }
  /** This node's state may be stale, but the servers' reports prove that this server is the master. */
  | { readonly kind: 'proven'; readonly master: ReplicaId }
  | { readonly kind: 'unproven' };

const COMMITTED: MasterStanding = { kind: 'committed' };
const UNPROVEN: MasterStanding = { kind: 'unproven' };

/** A server's report counts as proof for one probe interval plus this time, from when the probe was sent. */
const REPORT_SLACK_MS = 400;
/**
 * The schedule for reading which version of the sync set a master has. That needs a new connection, so it is done less
 * often than probing.
 */
const GRANT_READS = { everyMs: 700, validMs: 2_000, groupsPerTick: 10 } as const;
/**
 * How long a new master is hidden from clients while its slaves attach. After this time it is named anyway, so that
 * clients can at least read.
 */
export const SLAVES_AWAITED_MS = 5_000;

type GrantRead = { readonly probeId: number; readonly askedMs: number };
type Grant = { readonly master: ReplicaId; readonly version: number; readonly askedMs: number };

export class Discovery {
  readonly #context: Context;
  readonly #sweep = new GroupSweep();
  /** Since when new masters await their slaves. This map and the next two have at most one entry a group. */
  readonly #awaitingSinceMs = new Map<GroupKey, number>();
  readonly #reads = new Map<GroupKey, GrantRead>();
  readonly #grants = new Map<GroupKey, Grant>();

  constructor(context: Context) {
    this.#context = context;
  }

  standingOf(key: GroupKey, isCurrent: boolean, now: Instant): MasterStanding {
    if (isCurrent) return this.#isAwaiting(key, now) ? { kind: 'awaitsSlaves' } : COMMITTED;
    const group = findGroup(this.#context.state(), key);
    const proof = group === null ? null : this.#proofOf(group, now);
    if (proof === null || proof.kind === 'none') return UNPROVEN;
    if (proof.kind === 'enoughFollow' && !this.#isGranted(key, proof, now)) return UNPROVEN;
    return { kind: 'proven', master: proof.master };
  }

  activated(key: GroupKey, now: Instant): void {
    this.#awaitingSinceMs.set(key, now.monotonicMs);
  }

  /** Whether some new master still refuses writes because its slaves have not attached. */
  awaitsAnySlaves(): boolean {
    return this.#awaitingSinceMs.size > 0;
  }

  /** `isLed`: this node's state is up to date, or will be in a moment. It then needs no proofs of its own. */
  tick(isLed: boolean, now: Instant): void {
    for (const key of this.#awaitingSinceMs.keys())
      if (!this.#isAwaiting(key, now)) this.#awaitingSinceMs.delete(key);
    if (!isLed) {
      for (const group of this.#sweep.next(this.#context.state().groups, GRANT_READS.groupsPerTick))
        this.#readGrantIfDue(group, now);
    } else if (this.#reads.size > 0) {
      this.#reads.clear();
      this.#grants.clear();
    }
  }

  grantRead(probeId: number, { ref, grantedVersion: version = null }: Observation): void {
    const read = this.#reads.get(ref.group);
    if (read?.probeId === probeId && version !== null)
      this.#grants.set(ref.group, { master: ref.replica, version, askedMs: read.askedMs });
  }

  #isAwaiting(key: GroupKey, now: Instant): boolean {
    const sinceMs = this.#awaitingSinceMs.get(key);
    if (sinceMs === undefined || now.monotonicMs - sinceMs >= SLAVES_AWAITED_MS) return false;
    const { state, evidenceStore, observerReports } = this.#context;
    const group = findGroup(state(), key);
    if (group?.phase.kind !== 'active' || group.master === null) return false;
    const ref = { group: key, replica: group.master };
    const outcomes = [
      evidenceStore.of(ref)?.newest.outcome,
      ...observerReports.of(ref).map(({ said }) => said),
    ];
    const reports = outcomes.flatMap((outcome) => (outcome?.kind === 'answered' ? [outcome.report] : []));
    return awaitsSlaves(group, reports);
  }

  #proofOf(group: BrokerGroup, now: Instant): EpochProof {
    if (group.kind !== 'redis') return { kind: 'none' };
    const { evidenceStore, options } = this.#context;
    const reports = new Map<ReplicaId, ServerReport>();
    for (const { id } of group.replicas) {
      const { newest, pace } = evidenceStore.of({ group: group.key, replica: id }) ?? {};
      const intervalMs = pace?.isClose === true ? pace.intervalMs : options.probeIntervalMs;
      const sinceMs = now.monotonicMs - intervalMs - REPORT_SLACK_MS;
      if (newest?.outcome.kind === 'answered' && newest.atMs - newest.outcome.answerMs > sinceMs)
        reports.set(id, newest.outcome.report);
    }
    return proveEpoch(group, reports);
  }

  #isGranted(key: GroupKey, proof: Extract<EpochProof, { kind: 'enoughFollow' }>, now: Instant): boolean {
    const grant = this.#grants.get(key);
    if (grant?.master !== proof.master || now.monotonicMs - grant.askedMs >= GRANT_READS.validMs)
      return false;
    return proof.versions.includes(grant.version);
  }

  #readGrantIfDue(group: BrokerGroup, now: Instant): void {
    const last = this.#reads.get(group.key);
    if (last !== undefined && now.monotonicMs - last.askedMs < GRANT_READS.everyMs) return;
    const proof = this.#proofOf(group, now);
    const master = proof.kind === 'enoughFollow' ? findReplica(group, proof.master) : null;
    if (master === null) return;
    const probeId = this.#context.takeId();
    this.#reads.set(group.key, { probeId, askedMs: now.monotonicMs });
    this.#context.emit({
      kind: 'probe',
      broker: group.kind,
      probeId,
      target: { group: group.key, replica: master.id, address: master.endpoints.client, readsGrant: true },
      timeoutMs: GRANT_READS.everyMs,
    });
  }
}
