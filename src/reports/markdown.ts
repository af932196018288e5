/** A report as Markdown with tables, for a ticket or a wiki. Its columns line up, so it can be read as it is. */
import type { DrillReport } from '../contract/drill-reports.ts';
import { visibleText } from '../core/primitives/visible-text.ts';
import { type Cell, type ReportContent, type ReportTable, reportContent } from './content.ts';

/**
 * Matches the characters to escape within a line: those that start markup, a link, an entity, a formula or an emoji. An
 * arrow (`->`) or a time of day does not match.
 */
const INLINE_MARKUP = /[\\`*_[\]<|~$@#&]|:(?=\/\/|[a-z+-][\w+-]*:)|(?<=www)\./gi;
/** Matches the characters that start a Markdown block, such as a list or a quote, at the beginning of a line. */
const BLOCK_MARKUP = /^(\d*)([-+=>.)])/;

const inline = (text: string): string => visibleText(text).replace(INLINE_MARKUP, '\\$&').trim();
const paragraph = (text: string): string => inline(text).replace(BLOCK_MARKUP, '$1\\$2');

function cellText({ text, tone }: Cell): string {
  if (text === '') return '-';
  return tone === 'bad' ? `**${inline(text)}**` : inline(text);
}

/** The maximum width to which a column is padded, in characters. A longer cell is written in full. */
const WIDEST_COLUMN = 48;

function tableText({ columns, rows }: Pick<ReportTable, 'columns' | 'rows'>): string {
  const lines = [columns.map(({ heading }) => inline(heading)), ...rows.map((row) => row.map(cellText))];
  const widths = columns.map((_, at) =>
    lines.reduce((widest, line) => Math.min(WIDEST_COLUMN, Math.max(widest, line[at]?.length ?? 0)), 3),
  );
  const isFigure = (at: number): boolean => columns[at]?.kind === 'figure';
  const rule = widths.map((width, at) => `${'-'.repeat(width - 1)}${isFigure(at) ? ':' : '-'}`);
  const padded = (text: string, at: number): string =>
    isFigure(at) ? text.padStart(widths[at] ?? 0) : text.padEnd(widths[at] ?? 0);
  return lines
    .toSpliced(1, 0, rule)
    .map((line) => `| ${line.map(padded).join(' | ')} |`)
    .join('\n');
}

export const reportMarkdown = (report: DrillReport): string => pageMarkdown(reportContent(report));

export function pageMarkdown({ title, state, headline, figures, facts, tables }: ReportContent): string {
  const summary = [
    ...figures.map(
      ({ label, value, note }) =>
        `- ${inline(label)}: **${inline(value.text)}**${note === '' ? '' : ` (${inline(note)})`}`,
    ),
    ...facts.map(([name, value]) => `- ${inline(name)}: ${inline(value)}`),
  ];
  const blocks = [
    `# ${inline(title)}: ${inline(state.text)}`,
    paragraph(headline),
    summary.join('\n'),
    ...tables.flatMap((table) => [
      `## ${inline(table.title)}`,
      tableText(table),
      ...table.notes.map(paragraph),
    ]),
  ];
  return `${blocks.join('\n\n')}\n`;
}
