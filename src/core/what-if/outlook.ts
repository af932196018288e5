/**
 * The forecast for one group (its outlook), and how several possible courses of events are merged into one.
 */

import type { ServerView } from './present.ts';

/** The possible outcomes for a group, best first. `docs/guides/drills.md#predict-a-failure` says what each means. */
export const OUTCOMES = ['unaffected', 'goesOn', 'failsOver', 'unknown', 'blocked', 'staysDown'] as const;
export type ForecastOutcome = (typeof OUTCOMES)[number];

export type ForecastLoss = { readonly kind: 'none' | 'possible' | 'ifForced'; readonly bytes: number | null };
export const NO_LOSS: ForecastLoss = { kind: 'none', bytes: 0 };

export const UNKNOWN_LOSS: ForecastLoss = { kind: 'possible', bytes: null };

export type Outlook = {
  readonly outcome: ForecastOutcome;
  readonly cause: string;
  readonly detail: string;
  readonly nextMaster: ServerView | null;
  readonly otherCandidates: readonly ServerView[];
  readonly pauseMs: number | null;
  readonly degraded: boolean;
  readonly loss: ForecastLoss;
  readonly command: string | null;
  readonly race: { readonly detail: string; readonly otherOutcomes: readonly ForecastOutcome[] } | null;
};

export const takesWrites = (outcome: ForecastOutcome): boolean =>
  OUTCOMES.indexOf(outcome) <= OUTCOMES.indexOf('failsOver');

export const outlook = (
  outcome: ForecastOutcome,
  cause: string,
  detail: string,
  rest: Partial<Outlook> = {},
): Outlook => ({
  outcome,
  cause,
  detail,
  nextMaster: null,
  otherCandidates: [],
  pauseMs: outcome === 'unaffected' ? 0 : null,
  degraded: false,
  loss: NO_LOSS,
  command: null,
  race: null,
  ...rest,
});

export const UNTOUCHED = 'untouched';

export const untouched = (master: ServerView | null, degraded: boolean): Outlook =>
  outlook('unaffected', UNTOUCHED, 'The failure does not affect it.', { nextMaster: master, degraded });

export const NO_MAJORITY = 'The remaining nodes are not a majority';

/** Joins words into an English list: `a`, `a and b`, `a, b and c`. */
export function listText(words: readonly string[], joint = 'and'): string {
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} ${joint} ${words.at(-1)}`;
}

export const idsText = (servers: readonly ServerView[]): string => listText(servers.map(({ id }) => id));

const OUTCOME_WORDS: Readonly<Record<ForecastOutcome, string>> = {
  unaffected: 'writes go on',
  goesOn: 'writes go on after a pause',
  failsOver: 'it fails over',
  unknown: 'the outcome is unknown',
  blocked: 'writes are blocked',
  staysDown: 'it stays down',
};

/** One possible course of events. `condition` is worded to follow "If". */
export type ConditionalOutlook = { readonly condition: string; readonly outlook: Outlook };

/**
 * Returns the worst course, or the first of equally bad ones. The masters of the other courses become its
 * `otherCandidates`. If the outcomes differ, `race` says what they depend on.
 */
export function worstOf(first: ConditionalOutlook, others: readonly ConditionalOutlook[]): Outlook {
  if (others.length === 0) return first.outlook;
  const courses = [first, ...others];
  const rank = (course: ConditionalOutlook): number => OUTCOMES.indexOf(course.outlook.outcome);
  const worst = courses.reduce((one, other) => (rank(other) > rank(one) ? other : one));
  const own = worst.outlook;
  const outlooks = courses.map((course) => course.outlook);
  const masters = new Set(outlooks.flatMap((one) => [one.nextMaster ?? [], one.otherCandidates].flat()));
  const alike = outlooks.filter(({ outcome }) => outcome === own.outcome);
  const outcomes = new Set(outlooks.flatMap((one) => [one.outcome, ...(one.race?.otherOutcomes ?? [])]));
  outcomes.delete(own.outcome);
  const sentences = courses.flatMap(({ condition, outlook: { outcome, race } }) => [
    ...(alike.length < courses.length ? [`If ${condition}, ${OUTCOME_WORDS[outcome]}.`] : []),
    ...(race === null ? [] : [race.detail]),
  ]);
  return {
    ...own,
    otherCandidates: [...masters].filter((master) => master !== own.nextMaster),
    degraded: alike.some(({ degraded }) => degraded),
    race:
      outcomes.size === 0
        ? null
        : { detail: [...new Set(sentences)].join(' '), otherOutcomes: [...outcomes] },
  };
}
