/** The words in which `pollux what-if` and the console's page "What if" describe a group's forecast. */
import type { GroupForecastAnswer } from '../contract/what-if.ts';
import { runsText } from '../core/primitives/figure-text.ts';
import { sizeText } from '../core/primitives/size-text.ts';
import { openTable } from '../core/primitives/unknown-values.ts';
import type { Cell } from './content.ts';

type Outcome = GroupForecastAnswer['outcome'];

export const FORECAST_OUTCOMES = openTable(
  {
    unaffected: { text: 'unaffected', tone: 'good' },
    goesOn: { text: 'writes go on', tone: 'good' },
    failsOver: { text: 'fails over', tone: 'good' },
    unknown: { text: 'unknown', tone: 'warning' },
    blocked: { text: 'blocked', tone: 'bad' },
    staysDown: { text: 'stays down', tone: 'bad' },
  } satisfies Record<Outcome, Cell>,
  (text) => ({ text, tone: 'warning' }),
);

/** Whether the group could lose writes although no operator forces a failover. */
export const mayLose = ({ kind }: GroupForecastAnswer['loss']): boolean =>
  kind !== 'none' && kind !== 'ifForced';

/** The most that the group could lose. `ifForced`: pollux stops instead, unless an operator forces the failover. */
export function forecastLossText({ kind, bytes }: GroupForecastAnswer['loss']): string {
  if (kind === 'none') return 'nothing';
  const amount = bytes === null ? 'an unknown amount' : `about ${sizeText(bytes)}`;
  return kind === 'ifForced' ? `${amount}, only if forced` : amount;
}

/** Some of a Kafka topic's partitions, such as `0-2 of 6`. */
export const partitionsText = (some: readonly number[], all: number): string =>
  some.length === 0
    ? ''
    : some.length === all
      ? `all ${all}`
      : `${some.length} of ${all} (no. ${runsText(some)})`;
