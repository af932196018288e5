/**
 * Decides which servers may be promoted, apart from how much they hold, and which is preferred among equals.
 *
 * A server is barred from promotion by `replica-priority 0`, a fast clock or missing data. It still counts for the
 * proof if an eligible server holds as much. If the barred one is ahead, the eligible ones alone must be enough to
 * prove that no acknowledged write is lost. Otherwise the group waits, because Redis lets no server catch up from a
 * slave that has no master.
 */
import type { ServerReport } from '../detection/evidence.ts';
import { commandFor } from '../primitives/command-line.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import { findReplica } from '../state/queries.ts';
import type { BrokerGroup, Replica } from '../state/state.ts';
import { chooseCandidate } from './candidates.ts';
import type { CandidateInput, Eligibility, PromotionChoice } from './choice.ts';
import { releaseOrder } from './server-profile.ts';

/** A server whose clock differs this much from the master's is reported, and loses ties. */
export const CLOCK_NAMED_MS = 1_000;
/** A server whose clock is this far ahead is not promoted, because it would expire keys too early. */
export const CLOCK_BARRED_MS = 5_000;
export const DEFAULT_PRIORITY = 100;

export function clockText(aheadMs: number): string {
  const seconds = Math.round(Math.abs(aheadMs) / 1_000);
  const [side, effect] = aheadMs > 0 ? ['ahead of', 'early'] : ['behind', 'late'];
  return `its clock is ${seconds} s ${side} the master's: as a master it would expire keys that much too ${effect}`;
}

/**
 * How far the server's clock is ahead of the master's. A dead master's clock cannot be read again, so the node's wall
 * clock is used to detect whether the server's clock was set back since the difference was noted. That correction can
 * make a server eligible again, but never ineligible.
 */
function clockAheadMs({ notes }: Replica, { traits }: ServerReport, wallMs: number): number {
  if (notes?.clock === undefined || traits === undefined) return 0;
  const setBackMs = notes.clock.aheadOfNodeMs - (traits.clockMs - wallMs);
  return notes.clock.aheadMs - (setBackMs < CLOCK_NAMED_MS ? 0 : setBackMs);
}

function barOf(replica: Replica, report: ServerReport, wallMs: number): Eligibility['bar'] {
  const gap = replica.notes?.gap;
  if (gap?.incarnation === report.incarnation) return { why: gap.why, losesData: true };
  const aheadMs = clockAheadMs(replica, report, wallMs);
  if (aheadMs >= CLOCK_BARRED_MS && report.traits?.hasExpiringKeys === true)
    return { why: clockText(aheadMs), losesData: true };
  return report.traits?.priority === 0 ? { why: 'it has replica-priority 0', losesData: false } : null;
}

/**
 * Whether a server may be promoted, and how it ranks among equals. The last master always may. `wallMs` is this node's
 * wall clock at the time of the report.
 */
export function eligibilityOf(
  group: BrokerGroup,
  replica: Replica,
  report: ServerReport,
  wallMs: number,
): Eligibility {
  const { drift, clock } = replica.notes ?? {};
  const isDrifted = drift !== undefined || clock !== undefined;
  return {
    bar: replica.id === group.master ? null : barOf(replica, report, wallMs),
    drift: drift === 'data' ? 2 : Number(isDrifted),
    release: report.traits === undefined ? 0 : releaseOrder(report.traits.version),
    priority: report.traits?.priority ?? DEFAULT_PRIORITY,
  };
}

type Promotion = Extract<PromotionChoice, { kind: 'promote' }>;
type Bar = NonNullable<Eligibility['bar']>;

/** The outcome when a lossless promotion is provable only for a server that must not be promoted automatically. */
type Barred = Omit<Exclude<PromotionChoice, Promotion>, 'kind'> & { readonly kind: 'barred' };

export const overrulingText = (group: BrokerGroup, id: ReplicaId, { losesData }: Bar): string =>
  losesData
    ? `accept that loss: ${commandFor(group, 'group failover', { to: id, unsafe: true, reason: 'why' })}`
    : `promote it without loss: ${commandFor(group, 'group failover', { to: id })}`;

export const barredText = (group: BrokerGroup, id: ReplicaId, bar: Bar): string =>
  `No eligible slave is proven to hold every acknowledged write. ${id} (${findReplica(group, id)?.endpoints.client}) ` +
  `is not promoted, because ${bar.why}. Change that, or ${overrulingText(group, id, bar)}`;

/**
 * Makes the server that an operator has named eligible, even with `replica-priority 0`. If it is ineligible because its
 * promotion would lose data, `--unsafe` is needed too.
 */
function withOperatorsWord(input: CandidateInput): CandidateInput {
  const { phase } = input.group;
  if (phase.kind !== 'fencing' || phase.reason !== 'operatorFailover' || phase.preferred === null)
    return input;
  const named = input.eligibility?.get(phase.preferred);
  if (named === undefined || (named.bar?.losesData === true && !phase.unsafe)) return input;
  return { ...input, eligibility: new Map(input.eligibility).set(phase.preferred, { ...named, bar: null }) };
}

/**
 * Like `chooseCandidate`, but skips servers that must not be promoted because of their priority, clock or missing data.
 */
export function chooseEligible(given: CandidateInput): PromotionChoice | Barred {
  const input = withOperatorsWord(given);
  const { group } = input;
  const first = chooseCandidate(input);
  if (first.kind !== 'promote' || group.reigns.length === 0 || group.phase.kind !== 'fencing') return first;
  const barOn = (id: ReplicaId): Bar | null => input.eligibility?.get(id)?.bar ?? null;
  const rowsWith = (chosen: ReplicaId | null) =>
    first.candidates.map((row) => {
      const bar = barOn(row.replica);
      const detail = bar === null ? row.detail : `${row.detail}; ${bar.why}`;
      return { ...row, detail, chosen: row.replica === chosen };
    });
  const bar = barOn(first.candidate);
  if (bar === null) return { ...first, candidates: rowsWith(first.candidate) };
  // Try the proof without the barred server, just as if it had not answered.
  const next = chooseEligible({
    ...input,
    reads: input.reads.filter(({ replica }) => replica !== first.candidate),
  });
  if (next.kind === 'wait' || next.kind === 'closed') return next;
  if (next.kind === 'promote') {
    // Under `--unsafe`, an intact copy that is behind loses less than one that lacks keys of any age.
    const isWanted = next.candidate === group.phase.preferred || (bar.losesData && next.cutEpoch !== null);
    if (next.ground !== 'unsafe' || isWanted) return { ...next, candidates: rowsWith(next.candidate) };
  }
  if (group.phase.unsafe) {
    const ground = bar.losesData ? 'unsafe' : first.ground;
    return { ...first, ground, candidates: rowsWith(first.candidate) };
  }
  const detail = barredText(group, first.candidate, bar);
  return { kind: 'barred', missing: [], bestOffset: first.cut, detail, candidates: rowsWith(null) };
}
