/** Synthetic weeks of a tier's metrics, and checks of what `forecasts.yml` makes of them. Day 0 begins on a Monday. */
import { type InputSeries, passesPromtool } from '../support/promtool.ts';

/** A metric's value at a time in days, or null while it has no series. */
export type Curve = (day: number) => number | null;

type Labels = Readonly<Record<string, string>>;

/** On `day`, the query gives one value, one value within a range, or with null no series. */
type Check = readonly [day: number, query: string, expected: number | readonly [number, number] | null];

export const HOUR = 1 / 24;
/** The interval of the shipped rule groups. */
export const RULE_INTERVAL = '15m';

const MINUTES_PER_DAY = 1_440;
const SAMPLE_MINUTES = 5;
const DAYS = 23;

/** Rises from 0.1 at midnight to 1 at noon. A weekend has a third of that. */
export function rhythm(day: number): number {
  const daily = 0.55 - 0.45 * Math.cos(2 * Math.PI * day);
  return day % 7 < 5 ? daily : daily / 3;
}

/** Replaces a part of a curve with a constant, or with a hole. */
export const during =
  (fromDay: number, toDay: number, value: number | null, curve: Curve): Curve =>
  (day) =>
    day >= fromDay && day < toDay ? value : curve(day);

export function series(name: string, labels: Labels, curve: Curve): InputSeries {
  const pairs = Object.entries({ job: 'pollux', ...labels }).map(([label, value]) => `${label}="${value}"`);
  const values = Array.from({ length: (DAYS * MINUTES_PER_DAY) / SAMPLE_MINUTES }, (_, index) =>
    curve((index * SAMPLE_MINUTES) / MINUTES_PER_DAY),
  );
  // Prometheus writes one staleness marker when a series ends, and nothing afterwards.
  const words = values.map((value, index) => value ?? (values[index - 1] === null ? '_' : 'stale'));
  return { series: `${name}{${pairs.join(',')}}`, values: words.join(' ') };
}

/** A metric of the leader. pollux-b leads from day 9 to 11:20 on day 15, and pollux-a at all other times. */
export function ofLeader(name: string, labels: Labels, curve: Curve): InputSeries[] {
  const leaderOn = (day: number): string => (day >= 9 && day < 15 + 11.3 * HOUR ? 'pollux-b' : 'pollux-a');
  return ['pollux-a', 'pollux-b'].map((instance) =>
    series(name, { ...labels, instance }, (day) => (leaderOn(day) === instance ? curve(day) : null)),
  );
}

/** A value outside its range is an unexpected sample, so that promtool prints it. */
function expressionTests([day, query, expected]: Check): object[] {
  const time = { eval_time: `${Math.round(day * MINUTES_PER_DAY)}m` };
  if (expected === null) return [{ ...time, expr: query, exp_samples: [] }];
  const [least, most] = typeof expected === 'number' ? [expected - 1e-6, expected + 1e-6] : expected;
  return [
    { ...time, expr: `count(${query})`, exp_samples: [{ labels: '{}', value: 1 }] },
    { ...time, expr: `${query} unless ${query} >= ${least} <= ${most}`, exp_samples: [] },
  ];
}

export function assertForecasts(history: readonly InputSeries[], checks: readonly Check[]): void {
  const unitTest = {
    interval: `${SAMPLE_MINUTES}m`,
    input_series: history,
    promql_expr_test: checks.flatMap(expressionTests),
  };
  passesPromtool('forecasts.yml', unitTest, RULE_INTERVAL);
}
