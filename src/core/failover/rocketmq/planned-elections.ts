/**
 * Elections that move a healthy master during a drill, such as the evacuation of an IDC. They follow the rules of an
 * operator's election without `unsafe`. The running master must answer too, because a drill never replaces a master
 * that may be in trouble.
 */

import type { ElectionTarget, ElectionWish, PlannedElections } from '../../leader/planned-elections.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { findingsText, unreadinessOf } from '../../state/rocketmq/readiness.ts';
import { knownObstacle } from './broker-access.ts';
import { offsetsCopiedAtMs, withStaleOffsets } from './choose-master.ts';
import { type JudgeParts, judgeSet } from './judge-set.ts';
import { beginPlannedSearch } from './master-closure.ts';
import { heardGapsOf, heardObjection } from './objections.ts';
import type { SetContext } from './set-context.ts';

/**
 * A broker counts as in contact for at least this long after its last sign of life, even if the detection time is
 * shorter.
 */
const HEARD_WITHIN_MS = 3_000;

function isHeard(sets: SetContext, set: BrokerSet, broker: Broker, now: Instant): boolean {
  const ref = sets.refOf(set, broker);
  const withinMs = Math.max(HEARD_WITHIN_MS, set.detectionMs, sets.masterSilenceMs(set, ref));
  return sets.isAlive(ref, now) && now.monotonicMs - sets.heardAtMs(ref) < withinMs;
}

const heartbeatOf = (sets: SetContext, set: BrokerSet, broker: Broker | null) =>
  broker && (sets.evidenceStore.of(sets.refOf(set, broker))?.heartbeat ?? null);

function lagBytes(sets: SetContext, set: BrokerSet, broker: Broker): bigint {
  const master = heartbeatOf(sets, set, masterBrokerOf(set))?.maxOffset;
  const slave = heartbeatOf(sets, set, broker)?.maxOffset;
  return master === undefined || slave === undefined || master < slave ? 0n : master - slave;
}

function whyNotWell(sets: SetContext, set: BrokerSet, brokers: readonly Broker[], now: Instant) {
  for (const broker of brokers) {
    if (!isHeard(sets, set, broker, now)) return `broker ${broker.id} is not heard`;
    const objection = heardObjection(sets, set, broker);
    if (objection !== null) return `broker ${broker.id} cannot be elected, because ${objection}`;
    if (!set.syncStateSet.includes(broker.id)) return `broker ${broker.id} is not in the sync state set`;
  }
  return null;
}

function plan(sets: SetContext, set: BrokerSet, wish: ElectionWish, now: Instant): Result<ElectionTarget> {
  const master = masterBrokerOf(set);
  if (master === null) return refused('notActive', `Broker set ${set.name} has no master.`);
  if (!isHeard(sets, set, master, now))
    return refused('brokerNotAlive', `Master ${master.id} of broker set ${set.name} is not heard.`);
  const placed = [...set.brokers.values()].flatMap(({ site, ...broker }) =>
    site !== null && broker.id !== master.id && (wish.to === null ? wish.isFit(site) : broker.id === wish.to)
      ? [{ ...broker, site }]
      : [],
  );
  if (placed.length === 0)
    return refused('notPlaced', `Broker set ${set.name} has no slave in an IDC that its master could go to.`);
  const priorityOf = (broker: Broker): number =>
    heartbeatOf(sets, set, broker)?.priority ?? Number.MAX_SAFE_INTEGER;
  const fit = placed.filter((broker) => whyNotWell(sets, set, [broker], now) === null);
  const stale = withStaleOffsets(
    fit.map((broker) => ({
      id: broker.id,
      offsetsCopiedAtMs: offsetsCopiedAtMs(sets.plugInReportOf(sets.refOf(set, broker))),
    })),
  );
  const unreadiness = (broker: Broker): number => unreadinessOf(heardGapsOf(sets, set, broker));
  const [best, next] = fit.sort(
    (one, other) =>
      unreadiness(one) - unreadiness(other) ||
      Number(stale.has(one.id)) - Number(stale.has(other.id)) ||
      priorityOf(one) - priorityOf(other) ||
      one.id - other.id,
  );
  if (best === undefined) {
    const why = whyNotWell(sets, set, placed, now);
    return refused('notInSyncStateSet', `No slave of broker set ${set.name} can take over: ${why}.`);
  }
  for (const { id } of [master, best]) {
    const obstacle = knownObstacle(sets.run(set, now), id);
    if (obstacle === null) continue;
    const why = `The nodes cannot ask broker ${id} of broker set ${set.name} (${obstacle.detail}), so the broker would learn of its new role too late. See the set's alert.`;
    return refused('brokerUnreachable', why);
  }
  const orderBefore = (other: Broker): string => {
    if (unreadiness(other) > unreadiness(best))
      return `because that broker ${findingsText(heardGapsOf(sets, set, other))}`;
    return stale.has(other.id) ? 'because its consumer offsets are newer' : 'by election priority and id';
  };
  const why =
    next === undefined
      ? `broker ${best.id} is the only one that can take over`
      : `broker ${best.id} goes before broker ${next.id} ${orderBefore(next)}`;
  return accepted({ to: best, lagBytes: lagBytes(sets, set, best), why });
}

/**
 * Waits until the slave has copied its master's topics, groups and offsets, then starts the election. Slaves copy those
 * separately from messages, so being in the sync state set does not prove that they have them.
 */
function begin(
  parts: JudgeParts,
  set: BrokerSet,
  { to, by }: { readonly to: number; readonly by: string },
  now: Instant,
): void {
  const { sets } = parts;
  const run = sets.run(set, now);
  const copyWait = {};
  run.abortedMove = null;
  const ask = { kind: 'awaitCopy', masterAddress: masterBrokerOf(set)?.address ?? '' } as const;
  const question = { address: set.brokers.get(to)?.address ?? '', ask, timeoutMs: LIMITS.slaveCopyMs };
  const isAsked = sets.asks.ask(question, null, now, (answer, at) => {
    const current = sets.setOf(set.name);
    if (current === null || sets.run(current, at).copyWait !== copyWait) return;
    run.copyWait = null;
    if (answer.kind === 'answeredError') run.abortedMove = answer.remark;
    // A failover that has started in the meantime takes precedence.
    if (run.abortedMove !== null || run.search !== null || sets.awaitsProposal(run, at)) return;
    const search = { reason: 'drill', candidates: [to], wanted: to, unsafe: false, evidence: [] } as const;
    const unchecked =
      answer.kind === 'acknowledged' ? '' : '; its topics, groups and offsets could not be compared';
    const detail = `broker ${to} takes over as planned${unchecked}`;
    beginPlannedSearch(sets, current, { ...search, by, detail }, at, (again, then) =>
      judgeSet(parts, again, then),
    );
  });
  if (isAsked) run.copyWait = copyWait;
}

export function plannedElections(parts: JudgeParts): PlannedElections {
  const { sets } = parts;
  return {
    plan: (set, wish, now) => plan(sets, set, wish, now),
    begin: (set, to, by, now) => begin(parts, set, { to, by }, now),
    isUnderWay(set, now) {
      const run = sets.run(set, now);
      return (
        run.search !== null || run.copyWait !== null || run.closure !== null || sets.awaitsProposal(run, now)
      );
    },
    cancel(set, now) {
      const run = sets.run(set, now);
      run.copyWait = null;
      if (run.closure !== null) run.closure.isCancelled = true;
      if (run.search?.reason === 'drill') run.search = null;
    },
    closedSinceMs: (set, now) => sets.run(set, now).closure?.sinceMs ?? null,
    failureOf: (set, now) => sets.run(set, now).abortedMove,
    whyNotWell: (set, counts, now) => whyNotWell(sets, set, [...set.brokers.values()].filter(counts), now),
    lagBytes: (set, broker) => lagBytes(sets, set, broker),
  };
}
