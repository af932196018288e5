/** The results of the rows as a table for the terminal. */
import Table from 'cli-table3';
import type { RowResult } from './row.ts';

const figuresText = ({ figures }: Pick<RowResult, 'figures'>): string =>
  figures
    .map(({ name, value, unit }) => `${name} ${value}${unit === undefined ? '' : ` ${unit}`}`)
    .join(', ');

/** The lines of progress have all of a sentence. Wrapping a JVM's whole output takes the table minutes. */
const SHOWN_CHARACTERS = 300;

export function tableOf(rows: readonly RowResult[]): string {
  const table = new Table({
    head: ['row', 'verdict', 'figures', 'took'],
    style: { head: [], border: [] },
    colWidths: [26, 9, 70, 10],
    wordWrap: true,
  });
  for (const result of rows) {
    const wrong = result.wrong.map((sentence) => `\n! ${sentence.slice(0, SHOWN_CHARACTERS)}`).join('');
    table.push([result.row, result.verdict, `${figuresText(result)}${wrong}`, `${result.tookMs} ms`]);
  }
  return table.toString();
}
