/** What a run found, and its tables. */
import { setTimeout as sleep } from 'node:timers/promises';
import Table from 'cli-table3';
import type { Kind } from './brokers.ts';

/** A row or a check is green if `wrong` is empty. */
export type Check = {
  readonly what: string;
  readonly wrong: readonly string[];
  /** Figures or a plot, which are printed below the tables. */
  readonly shown?: string;
};

export type Row = {
  readonly kind: Kind;
  readonly alert: string | null;
  readonly provoked: string;
  readonly named: string | null;
  /** From the moment at which the bound was passed. */
  readonly alertmanagerS: number | null;
  readonly webhookS: number | null;
  readonly message: string | null;
  readonly wrong: readonly string[];
};

export type Results = { readonly rows: readonly Row[]; readonly checks: readonly Check[] };

const LOOK_EVERY_MS = 250;

/** Whether the condition came true in time. Unlike `eventually`, it looks seldom enough for dozens of waits at once. */
export async function within(ms: number, isTrue: () => boolean | Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + ms;
  while (!(await isTrue())) {
    if (performance.now() > endMs) return false;
    await sleep(LOOK_EVERY_MS);
  }
  return true;
}

export function textOf({ rows, checks }: Results): string {
  const style = { head: [], border: [], compact: true };
  const verdict = ({ wrong }: Row | Check): string => (wrong.length === 0 ? 'green' : 'RED');
  const seconds = (value: number | null): string => (value === null ? '-' : `${value} s`);
  const head = ['kind', 'alert', 'provoked cause', 'named cause', 'Alertmanager', 'webhook', 'verdict'];
  const ofRows = new Table({ head, style });
  for (const row of rows) {
    const times = [row.alertmanagerS, row.webhookS].map(seconds);
    ofRows.push([row.kind, row.alert ?? '(none)', row.provoked, row.named ?? '-', ...times, verdict(row)]);
  }
  const ofChecks = new Table({ head: ['check', 'verdict'], style });
  for (const check of checks) ofChecks.push([check.what, verdict(check)]);
  const problems = [
    ...rows.flatMap(({ kind, alert, provoked, wrong }) =>
      wrong.map((one) => `! ${kind}, ${alert ?? 'no alert'}, ${provoked}: ${one}`),
    ),
    ...checks.flatMap(({ what, wrong }) => wrong.map((one) => `! ${what}: ${one}`)),
  ];
  return [
    ...(rows.length > 0 ? [ofRows.toString()] : []),
    ofChecks.toString(),
    ...checks.flatMap(({ what, shown }) => (shown === undefined ? [] : `\n${what}\n${shown}`)),
    ...problems,
  ].join('\n');
}
