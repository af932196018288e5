/** What a real node says of itself in its metrics and its log. */
import { readFileSync } from 'node:fs';
import type { TierNode } from './tier.ts';

export const metricsOf = async ({ httpUrl }: TierNode): Promise<readonly string[]> =>
  (await (await fetch(`${httpUrl}/metrics`)).text()).split('\n');

/** `series` is a name with its labels. NaN if the page does not have it. */
export async function metricOf(node: TierNode, series: string): Promise<number> {
  const line = (await metricsOf(node)).find((one) => one.startsWith(`${series} `));
  return Number(line?.slice(series.length));
}

export const logLinesOf = ({ logFile }: TierNode, wanted: RegExp): readonly string[] =>
  readFileSync(logFile, 'utf8')
    .split('\n')
    .filter((line) => wanted.test(line));
