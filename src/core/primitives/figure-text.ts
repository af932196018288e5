/** Formats counts and durations for the command line, reports and messages. */

/** A count with its noun: `1 group`, `2 groups`. */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${count} ${count === 1 ? one : many}`;

export function durationText(durationMs: number): string {
  if (durationMs < 1_000) return `${Number(durationMs.toFixed(durationMs < 10 ? 2 : 0))} ms`;
  if (durationMs < 120_000) return `${(durationMs / 1_000).toFixed(1)} s`;
  if (durationMs < 7_200_000) return `${Math.round(durationMs / 60_000)} min`;
  return `${Number((durationMs / 3_600_000).toFixed(1))} h`;
}

/** Formats queue numbers as ranges, such as `0-3 7`. */
export function runsText(numbers: readonly number[]): string {
  const runs: { first: number; last: number }[] = [];
  for (const number of [...numbers].sort((left, right) => left - right)) {
    const run = runs.at(-1);
    if (run !== undefined && run.last === number - 1) run.last = number;
    else runs.push({ first: number, last: number });
  }
  return runs.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(' ');
}

/** Names RocketMQ brokers by their ids, such as `broker 2` or `brokers 2, 3`. */
export const brokersText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? 'broker' : 'brokers'} ${ids.join(', ')}`;
