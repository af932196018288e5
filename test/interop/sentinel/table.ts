/** The result of each client under each fault, as a table for the terminal. */
import Table from 'cli-table3';
import type { Cell } from './attempt.ts';
import type { Client, Found } from './client.ts';
import { FAULTS } from './faults.ts';

export type ClientRow = {
  readonly client: Client;
  readonly found: Found;
  readonly cells: readonly Cell[];
};

/** What clients were tried at. */
export type Listeners = 'nodes' | 'Sentinels';

const headings: readonly string[] = [
  'client',
  'version',
  'beside its defaults',
  ...FAULTS.map(({ name }) => name),
];

function cellText(cell: Cell | undefined, listeners: Listeners): string {
  if (cell === undefined) return 'not tried';
  const stood = `${cell.stalledMs} ms`;
  if (cell.verdict === 'red' && listeners === 'nodes') return `**red**, ${stood}`;
  const late = cell.afterRepairing ? ', after repairing' : '';
  const verdict = listeners === 'nodes' ? 'green, ' : '';
  return `${verdict}${stood}${late}${cell.lost > 0 ? `, ${cell.lost} lost` : ''}`;
}

function wordsOf({ client, found, cells }: ClientRow, listeners: Listeners): readonly string[] {
  const version = found.kind === 'found' ? found.version : 'not here';
  const texts = FAULTS.map(({ name }) =>
    found.kind === 'missing'
      ? found.why
      : cellText(
          cells.find(({ fault }) => fault === name),
          listeners,
        ),
  );
  return [client.name, version, client.options, ...texts];
}

export function tableOf(rows: readonly ClientRow[], listeners: Listeners): string {
  const table = new Table({ head: [...headings], style: { head: [], border: [] } });
  for (const row of rows) table.push([...wordsOf(row, listeners)]);
  return table.toString();
}
