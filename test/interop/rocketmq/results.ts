/** What runs found at one tier, kept so that the other one's stands beside it; and the table for people. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import Table from 'cli-table3';
import { z } from 'zod';
import { repositoryRoot } from '../../support/repository.ts';
import type { RocketmqTier } from './ground.ts';
import type { Row, RowResult } from './row.ts';
import { OUTAGE_FIGURES, OUTAGE_ROWS } from './rows/outages.ts';
import { ROWS } from './rows.ts';

export type TierKind = RocketmqTier['kind'];

const figureSchema = z.object({
  name: z.string(),
  value: z.union([z.number(), z.string()]),
  unit: z.string().optional(),
});
const resultsSchema = z.object({
  rows: z.array(
    z.object({
      row: z.string(),
      verdict: z.enum(['green', 'red']),
      figures: z.array(figureSchema),
      wrong: z.array(z.string()),
      tookMs: z.number(),
      /** The tier, the day and the machine. */
      source: z.string(),
    }),
  ),
});
type Results = z.infer<typeof resultsSchema>;

const README = resolve(repositoryRoot, 'src/rocketmq/listener/README.md');
const LAYOUT_PAGE = resolve(repositoryRoot, 'docs/concepts/two-datacentres.md');
const BEGIN = '<!-- interop: written by `npm run -s interop -- rocketmq [--stock] --record` -->';
const END = '<!-- end of interop -->';

const fileOf = (kind: TierKind): string =>
  resolve(repositoryRoot, 'test/interop/rocketmq', `last-${kind}.json`);

function kept(kind: TierKind): Results | null {
  const file = fileOf(kind);
  return existsSync(file) ? resultsSchema.parse(JSON.parse(readFileSync(file, 'utf8'))) : null;
}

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

function cellOf(results: Results | null, row: string): string {
  const found = results?.rows.find((one) => one.row === row);
  if (found === undefined) return 'not tried';
  const figures = figuresText(found);
  const verdict = found.verdict === 'red' ? '**red**' : 'green';
  return figures === '' ? verdict : `${verdict}; ${figures}`;
}

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

const markdownTable = (headings: readonly string[], rows: readonly (readonly string[])[]): string[] =>
  [headings, headings.map(() => '---'), ...rows].map(line);

function outageCell(results: Results | null, row: string, figure: string): string {
  const found = results?.rows.find((one) => one.row === row)?.figures.find(({ name }) => name === figure);
  if (found === undefined) return 'not tried';
  return found.unit === 'ms' ? `${(Number(found.value) / 1_000).toFixed(1)} s` : String(found.value);
}

function writeBetweenMarkers(file: string, lines: readonly string[]): void {
  const page = readFileSync(file, 'utf8');
  const [from, to] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (from < 0 || to < from) throw new Error(`${file} lacks its markers: ${BEGIN}, ${END}`);
  writeFileSync(file, `${page.slice(0, from)}${BEGIN}\n${lines.join('\n')}\n${page.slice(to)}`);
}

/** Each row says when and where it was measured, because a run may try only some. */
function sourcesOf(results: Results | null, rows: readonly Row[]): string[] {
  const tried = results?.rows.filter(({ row }) => rows.some(({ name }) => name === row)) ?? [];
  const sources = [...new Set(tried.map(({ source }) => source))];
  return sources.map((source) => {
    const names = tried.filter((one) => one.source === source).map(({ row }) => row);
    const which = source === sources[0] ? '' : ` (${names.join(', ')})`;
    return `- ${source}${which}.`;
  });
}

/** Keeps what a run found, beside rows of before that it did not try, and writes the tables of both tiers into their pages. */
export function record(kind: TierKind, source: string, found: readonly RowResult[]): void {
  const before = (kept(kind)?.rows ?? []).filter(({ row }) => found.every((one) => one.row !== row));
  const rows = [...before, ...found.map((result) => ({ ...result, source }))];
  writeFileSync(fileOf(kind), `${JSON.stringify({ rows }, null, 2)}\n`);
  const tiers = [kept('pollux'), kept('stock')];
  const others = ROWS.filter((row) => !OUTAGE_ROWS.includes(row));
  writeBetweenMarkers(README, [
    ...tiers.flatMap((tier) => sourcesOf(tier, others)),
    '',
    ...markdownTable(
      ['row', 'what', 'pollux', 'stock'],
      others.map(({ name, what }) => [name, what, ...tiers.map((tier) => cellOf(tier, name))]),
    ),
  ]);
  const figures = Object.values(OUTAGE_FIGURES);
  writeBetweenMarkers(LAYOUT_PAGE, [
    ...markdownTable(
      ['what fails', 'tier', ...figures],
      OUTAGE_ROWS.flatMap(({ name, what }) =>
        tiers.map((tier, position) => [
          ...(position === 0 ? [what, 'pollux'] : ['', 'stock']),
          ...figures.map((figure) => outageCell(tier, name, figure)),
        ]),
      ),
    ),
    '',
    ...tiers.flatMap((tier) => sourcesOf(tier, OUTAGE_ROWS)),
  ]);
}
