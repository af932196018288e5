/**
 * Predicts, before anything is fenced, whether a promotion could be proven to lose no acknowledged write: for a running
 * group now, and for a declared layout of servers under various failures.
 */

import { epoch, incarnation, type ReplicaId, type SiteName } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { BrokerGroup, HistoryCandidate, SyncSet, WritePolicy } from '../state/state.ts';
import type { OnShortage } from '../state/state-parts.ts';
import { candidateRows } from './candidates.ts';
import { isSilent, type WhyUnread } from './choice.ts';
import {
  coverageOf,
  covers,
  describeUncovered,
  neededReads,
  promisesNothing,
  type ServerRead,
} from './coverage.ts';
import { comparePlaces } from './history-place.ts';
import { type PlacedReplica, ruleFor, type WriteRule } from './write-rule.ts';

type Prediction =
  | {
      readonly provable: true;
      /** The servers that would count for the proof, the one with the most data first. */
      readonly members: readonly ReplicaId[];
      /** No sync set in force requires a slave's acknowledgement (policy `async`), so a promotion may lose writes. */
      readonly nothingPromised: boolean;
      /** Those of `members` whose data reaches furthest. One of them is going to be promoted. */
      readonly furthest: readonly ReplicaId[];
      readonly candidates: readonly HistoryCandidate[];
    }
  | {
      readonly provable: false;
      readonly missing: readonly ReplicaId[];
      readonly detail: string;
      /** The offset of the best server that a forced failover could promote; null if none counts. */
      readonly bestOffset: bigint | null;
      readonly candidates: readonly HistoryCandidate[];
    };

/**
 * Whether a promotion could be proven with the servers that answer now. If not, the group is left alone: its master may
 * come back by itself, but could no longer take writes once it is fenced.
 *
 * `reachable` has the newest report of every server that answered some node within the detection time. It leaves out
 * the suspected master, unless that answers as another process. The highest acknowledged offset (`floor`) is not
 * checked, because offsets may still grow.
 */
export function predictSet(
  group: BrokerGroup,
  reachable: readonly ServerRead[],
  whyUnread: WhyUnread = isSilent,
): Prediction {
  const nothingPromised = group.syncSets.every(promisesNothing);
  const coverage = coverageOf(group, reachable);
  const candidates = candidateRows(group, reachable, coverage, null);
  if (group.reigns.length === 0) {
    const missing = group.replicas
      .map((replica) => replica.id)
      .filter((id) => !reachable.some((read) => read.replica === id));
    if (missing.length > 0) {
      return {
        provable: false,
        missing,
        detail: `all servers must answer before the first master is chosen; missing: ${missing.join(', ')}`,
        bestOffset: null,
        candidates,
      };
    }
    const members = reachable.map((read) => read.replica);
    return { provable: true, members, nothingPromised, furthest: members, candidates };
  }
  const [uncovered] = coverage.uncovered;
  if (uncovered === undefined && coverage.counted.length > 0) {
    const [best] = coverage.counted;
    const furthest = coverage.counted
      .filter((read) => best !== undefined && comparePlaces(read.place, best.place) === 0)
      .map((read) => read.replica);
    const members = coverage.counted.map((read) => read.replica);
    return { provable: true, members, nothingPromised, furthest, candidates };
  }
  const excluded = coverage.excluded.map((one) => `${one.replica}: ${one.why}`);
  const silent = group.replicas
    .filter(({ id }) => !reachable.some((read) => read.replica === id))
    .map(({ id }) => `${id}: ${whyUnread(id)}`);
  const shortfall =
    uncovered === undefined ? 'no server counts for a proof' : describeUncovered(uncovered, coverage);
  const missing = group.replicas
    .map((replica) => replica.id)
    .filter((id) => !coverage.counted.some((read) => read.replica === id));
  return {
    provable: false,
    missing,
    detail: [shortfall, ...excluded, ...silent].join('; '),
    bestOffset: coverage.counted[0]?.place.offset ?? null,
    candidates,
  };
}

export type SurvivalRow = {
  /** The name of the failure: `master`, `master and one slave`, `IDC idc-a`, `IDC idc-b`, ... */
  readonly failure: string;
  /**
   * `zeroLoss`: a promotion can be proven lossless. `stop`: it cannot, so an operator decides. `loss`: acknowledged
   * writes may be lost.
   */
  readonly outcome: 'zeroLoss' | 'writesGoOn' | 'shortage' | 'stop' | 'loss';
  /** Whether no write is acknowledged after the failure, until servers return or an operator acts. */
  readonly writesStop: boolean;
  /** One sentence that explains the outcome, and says whether writes are still acknowledged afterwards. */
  readonly detail: string;
};

type Layout = {
  readonly replicas: readonly PlacedReplica[];
  readonly master: ReplicaId;
  /** Slaves that acknowledge writes, but may not be promoted. */
  readonly barred?: ReadonlySet<ReplicaId>;
  /** The site of each pollux node. If it is left out, the nodes are assumed to keep their majority in every failure. */
  readonly nodeSites?: readonly SiteName[];
};

type Case = { readonly layout: Layout; readonly policy: WritePolicy; readonly onShortage: OnShortage };
/**
 * The predicted outcome of one failure. `isUnimpaired` is true if the write policy is still met afterwards, and no
 * surviving slave is barred from promotion.
 */
type Judged = Pick<SurvivalRow, 'outcome' | 'detail'> & {
  readonly isUnimpaired?: boolean;
  /** The group has a master afterwards, but `block` lets it acknowledge nothing. */
  readonly isBlocked?: boolean;
  /** The master survives with enough slaves for its present rule, so its writes need no help from the nodes. */
  readonly goesOnUnaided?: boolean;
};

/** The outcomes, ordered from the mildest to the worst. */
const SEVERITY: readonly SurvivalRow['outcome'][] = ['writesGoOn', 'zeroLoss', 'shortage', 'stop', 'loss'];

const siteOf = (layout: Layout, replica: ReplicaId): SiteName | undefined =>
  layout.replicas.find((one) => one.replica === replica)?.site;

function ruleUnder(given: Case, masterSite: SiteName, members: readonly PlacedReplica[]): WriteRule {
  const { policy, onShortage, layout } = given;
  return ruleFor({ policy, onShortage, masterSite, declaredSlaves: layout.replicas.length - 1, members });
}

const blocks = ({ onShortage }: Case, rule: WriteRule): boolean => rule.short && onShortage === 'block';

function afterwards(given: Case, rule: WriteRule, members: number): string {
  if (!rule.short) return 'the policy is still met';
  if (blocks(given, rule))
    return 'the policy cannot be met then: nothing is acknowledged until members return';
  const held = members === 0 ? 'the master alone' : `the master and ${members} more`;
  return `the policy cannot be met then: acknowledged by ${held} until members return`;
}

const names = (replicas: readonly PlacedReplica[]): string =>
  replicas.length === 0 ? 'nobody' : replicas.map((one) => one.replica).join(', ');

function judgePromotion(
  given: Case,
  set: SyncSet,
  slaves: readonly PlacedReplica[],
  left: readonly PlacedReplica[],
): Judged {
  const [candidate] = left;
  if (candidate === undefined) return { outcome: 'stop', detail: 'no replica is left' };
  if (promisesNothing(set)) {
    return { outcome: 'loss', detail: 'acknowledged writes that no slave received go with the master' };
  }
  const read = left.map((one) => ({ replica: one.replica, incarnation: incarnation(one.replica) }));
  const needed = `${neededReads(set)} of ${slaves.length} slaves must be read`;
  if (!covers(set, read)) {
    return { outcome: 'stop', detail: `${needed}, ${names(left)} can be: unprovable, an operator decides` };
  }
  // Assume the best case: a candidate with which the remaining members meet the policy, if there is one.
  const rules = left.map((next) => {
    const members = left.filter((one) => one.replica !== next.replica);
    return { members, rule: ruleUnder(given, next.site, members) };
  });
  const best = rules.find((one) => !one.rule.short) ?? rules[0];
  const next = best === undefined ? '' : `; ${afterwards(given, best.rule, best.members.length)}`;
  const detail = `${needed}, ${names(left)} can be: one of them is promoted${next}`;
  const isBlocked = best !== undefined && blocks(given, best.rule);
  return { outcome: 'zeroLoss', detail, isUnimpaired: best?.rule.short === false, isBlocked };
}

/**
 * Like `judgePromotion`, but allows for slaves that must not be promoted. Such a slave may be ahead of all others, so
 * the proof must hold without it.
 */
function judgeWithBars(
  given: Case,
  set: SyncSet,
  slaves: readonly PlacedReplica[],
  left: readonly PlacedReplica[],
): Judged {
  const judged = judgePromotion(given, set, slaves, left);
  const barred = left.filter(({ replica }) => given.layout.barred?.has(replica));
  if (barred.length === 0 || judged.outcome === 'stop') return judged;
  const eligible = left.filter((one) => !barred.includes(one));
  const bar = `${names(barred)} may not be promoted`;
  if (judgePromotion(given, set, slaves, eligible).outcome !== 'stop')
    return { ...judged, detail: `${judged.detail}; ${bar}`, isUnimpaired: false };
  const unless = eligible.length === 0 ? '' : `, unless ${names(eligible)} got as far`;
  return { outcome: 'stop', detail: `${bar}: an operator decides${unless}` };
}

function judgeFailure(given: Case, lost: ReadonlySet<ReplicaId>): Judged {
  const { layout } = given;
  const masterSite = siteOf(layout, layout.master);
  if (masterSite === undefined)
    return { outcome: 'stop', detail: `${layout.master} is not a replica of the group` };
  const slaves = layout.replicas.filter((one) => one.replica !== layout.master);
  const left = slaves.filter((one) => !lost.has(one.replica));
  const rule = ruleUnder(given, masterSite, slaves);
  const set: SyncSet = {
    version: 1,
    epoch: epoch(1),
    author: 'pollux',
    members: slaves.map((one) => ({
      replica: one.replica,
      incarnation: incarnation(one.replica),
      caughtUp: true,
    })),
    rule: rule.rule,
    degraded: rule.degraded,
  };
  if (acknowledgingCount(set) > slaves.length) {
    return {
      outcome: 'shortage',
      detail: 'the declared layout cannot meet the policy: nothing is ever acknowledged',
      isBlocked: true,
    };
  }
  if (lost.has(layout.master)) return judgeWithBars(given, set, slaves, left);
  const kept = ruleUnder(given, masterSite, left);
  const detail = `the master and ${names(left)} are left; ${afterwards(given, kept, left.length)}`;
  return {
    outcome: kept.short ? 'shortage' : 'writesGoOn',
    detail,
    isUnimpaired: !kept.short,
    isBlocked: blocks(given, kept),
    goesOnUnaided: acknowledgingCount(set) <= left.length,
  };
}

function worst(cases: readonly Judged[]): Judged | undefined {
  const severity = ({ outcome, isUnimpaired, isBlocked }: Judged): number =>
    3 * SEVERITY.indexOf(outcome) + Number(!isUnimpaired) + Number(isBlocked === true);
  return [...cases].sort((one, other) => severity(other) - severity(one))[0];
}

/**
 * Turns the outcome into `stop` if pollux itself could not act, even though enough servers survive. It needs a majority
 * of its nodes, and nodes at two sites to confirm a death.
 */
function withTier({ nodeSites }: Layout, judged: Judged, lostSite: SiteName | null = null): Judged {
  if (nodeSites === undefined || judged.outcome === 'stop' || judged.outcome === 'loss') return judged;
  const left = nodeSites.filter((site) => site !== lostSite);
  if (left.length * 2 <= nodeSites.length) {
    const detail = `${left.length} of ${nodeSites.length} nodes of pollux are left, which is no majority: nobody is promoted, and the sync set cannot change`;
    return { outcome: 'stop', detail, goesOnUnaided: judged.goesOnUnaided === true };
  }
  if (judged.outcome !== 'zeroLoss' || new Set(left).size > 1) return judged;
  return {
    outcome: 'stop',
    detail: 'the nodes of one site cannot confirm a death; `pollux group failover` promotes without loss',
  };
}

/**
 * Which failures a declared layout survives under a policy: a row for the master, for the master and the worst of its slaves,
 * and for each IDC that hosts a replica. The arithmetic is that of a real failover, so the table shown before a group is
 * adopted cannot promise what a failover would refuse.
 */
export function survives(layout: Layout, policy: WritePolicy, onShortage: OnShortage): SurvivalRow[] {
  const given: Case = { layout, policy, onShortage };
  const slaves = layout.replicas.filter((one) => one.replica !== layout.master);
  const row = (failure: string, { outcome, detail, isBlocked, goesOnUnaided }: Judged): SurvivalRow => ({
    failure,
    outcome,
    writesStop: outcome === 'stop' ? goesOnUnaided !== true : isBlocked === true,
    detail,
  });
  const rows = [row('master', withTier(layout, judgeFailure(given, new Set([layout.master]))))];
  const pairs = slaves.map((slave) => judgeFailure(given, new Set([layout.master, slave.replica])));
  const pair = worst(pairs);
  if (pair !== undefined) rows.push(row('master and one slave', withTier(layout, pair)));
  for (const site of [...new Set(layout.replicas.map((one) => one.site))].sort()) {
    const lost = new Set(layout.replicas.filter((one) => one.site === site).map((one) => one.replica));
    rows.push(row(`IDC ${site}`, withTier(layout, judgeFailure(given, lost), site)));
  }
  return rows;
}
