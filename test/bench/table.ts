/** The rows of a result as a table for a terminal. The headings are the field names that `--json` prints. */
import Table from 'cli-table3';

type Cell = string | number;

/** Smaller numbers are printed with three significant digits. */
const WHOLE_NUMBERS_FROM = 100;

function textOf(cell: Cell): string {
  if (typeof cell === 'string') return cell;
  if (Number.isNaN(cell)) return '-';
  return String(Math.abs(cell) >= WHOLE_NUMBERS_FROM ? Math.round(cell) : Number(cell.toPrecision(3)));
}

export function tableOf(rows: readonly Readonly<Record<string, Cell>>[]): string {
  const head = Object.keys(rows[0] ?? {});
  const table = new Table({
    head,
    colAligns: head.map(() => 'right'),
    style: { head: [], border: [], compact: true },
  });
  for (const row of rows) table.push(Object.values(row).map(textOf));
  return table.toString();
}
