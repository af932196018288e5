/** A report at a terminal. `reports/content.ts` decides what it says. */

import type { DrillReport } from '../contract/drill-reports.ts';
import { commandLine } from '../core/primitives/command-line.ts';
import { type Cell, type ReportContent, type ReportTable, reportContent } from '../reports/content.ts';
import { facts, lineList, oneLine, type Paint, section, table } from './terminal.ts';

/** Maximum rows printed per table. Groups with problems are sorted first, so they are not cut off. */
const MOST_ROWS = 50;

export const painted = (paint: Paint, { text, tone }: Cell): string =>
  tone === null || text === '' ? text : paint[tone](text);

/** `idcs` keep their spelling in headings. `restCommand` prints the rows that are cut off. */
type Layout = { readonly idcs: readonly string[]; readonly restCommand: string };

function tableSection(
  paint: Paint,
  { idcs, restCommand }: Layout,
  { subject, title, columns, rows, notes }: ReportTable,
): string {
  const shown = rows.slice(0, MOST_ROWS);
  const widths = columns.map(({ heading, kind }, at) =>
    kind === 'figure' ? Math.max(heading.length, ...shown.map((row) => row[at]?.text.length ?? 0)) : 0,
  );
  const drawn = table(
    paint,
    columns.map(({ heading }, at) =>
      heading
        .replace(/\S+/g, (word) => (idcs.includes(word) ? word : word.toUpperCase()))
        .padStart(widths[at] ?? 0),
    ),
    shown.map((row) =>
      row.map((cell, at) => painted(paint, { ...cell, text: (cell.text || '-').padStart(widths[at] ?? 0) })),
    ),
  );
  const more = rows.length > MOST_ROWS ? [`and ${rows.length - MOST_ROWS} more: ${restCommand}`] : [];
  return section(
    paint,
    // The title of an owner's table holds a name and contacts, which keep their spelling.
    subject === 'findings' ? title : title.toUpperCase(),
    [drawn, ...[...more, ...notes].map((note) => paint.quiet(oneLine(note)))].join('\n'),
  );
}

/** Formats a drill's report for the terminal. The table of individual moves is included only with `withMoves`. */
export function reportText(paint: Paint, report: DrillReport, { withMoves = false } = {}): string {
  const content = reportContent(report);
  const tables = content.tables.filter(({ subject }) => withMoves || subject !== 'moves');
  const restCommand = commandLine('drill report', [report.id], { format: 'markdown' });
  return pageText(paint, { ...content, tables }, { idcs: report.idcs, restCommand });
}

export function pageText(paint: Paint, content: ReportContent, layout: Layout): string {
  const figures = content.figures.map(({ label, value, note }): [string, string] => [
    label,
    `${painted(paint, value)}${note === '' ? '' : ` (${note})`}`,
  ]);
  return [
    `${lineList([`${paint.heading(`${content.title}:`)} ${painted(paint, content.state)}`, content.headline])}\n\n`,
    `${facts([...figures, ...content.facts])}\n`,
    ...content.tables.map((one) => tableSection(paint, layout, one)),
  ].join('');
}
