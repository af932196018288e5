/** The results of the faults as a table for the terminal. */
import Table from 'cli-table3';
import type { Row } from './attempt.ts';

const HEADINGS = [
  'fault',
  'layout',
  'policy',
  'acknowledged',
  'lost',
  'gap idc-a',
  'gap idc-b',
  'epochs',
  'whole after',
  'verdict',
] as const;

const cellsOf = (row: Row): string[] => [
  row.fault,
  row.layout,
  row.policy,
  String(row.acknowledged),
  String(row.lost),
  `${row.longestGapMs['idc-a'] ?? '-'} ms`,
  `${row.longestGapMs['idc-b'] ?? '-'} ms`,
  String(row.reigns),
  row.wholeAfterMs === null ? 'never' : `${row.wholeAfterMs} ms`,
  row.verdict,
];

export function tableOf(rows: readonly Row[]): string {
  const table = new Table({ head: [...HEADINGS], style: { head: [], border: [] } });
  for (const row of rows) table.push(cellsOf(row));
  return table.toString();
}
