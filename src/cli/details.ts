/** Prints what the option `--details` adds to a command. */
import type { TopicDetails } from '../contract/details.ts';
import type { DetailCell, DetailTable } from '../reports/details.ts';
import { done, EXIT, type Outcome } from './outcome.ts';
import { lineList, type Paint, section, table } from './terminal.ts';
import { timeText } from './words.ts';

function cellText(paint: Paint, cell: DetailCell): string {
  if (cell === null || typeof cell === 'string') return cell ?? '';
  return 'wallMs' in cell ? timeText(cell.wallMs) : paint.warning(cell.warning);
}

function tableText(paint: Paint, { title, headings, rows, ifEmpty = '' }: DetailTable): string {
  const capitals = headings.map((heading) => heading.toUpperCase());
  const cells = rows.map((row) => row.map((cell) => cellText(paint, cell)));
  return section(paint, title.toUpperCase(), rows.length === 0 ? ifEmpty : table(paint, capitals, cells));
}

/**
 * Appends the tables of details to a command's normal output. If some details could not be read, the others
 * are still printed, but the exit code reports a failure.
 */
export function withDetails(
  paint: Paint,
  plain: { readonly json: object; readonly text: string },
  details: Pick<TopicDetails, 'notes' | 'problems'>,
  tables: readonly DetailTable[],
): Outcome {
  const json = { ...plain.json, details };
  const sections = [
    ...tables.map((one) => tableText(paint, one)),
    section(paint, 'NOTES', lineList(details.notes)),
  ];
  const shown = `${plain.text.trimEnd()}\n${sections.join('')}`.trimEnd();
  if (details.problems.length === 0) return done(json, shown);
  const text = lineList([
    'pollux: some details could not be read',
    ...details.problems.map((problem) => `  ${problem}`),
  ]);
  return { exit: EXIT.refused, json, shown, text };
}
