/** A report as one page that needs nothing else: no script, no external resource. It follows the reader's colour scheme. */
import type { DrillReport } from '../contract/drill-reports.ts';
import { type Cell, type ReportContent, type ReportTable, reportContent } from './content.ts';
import { html, type Markup } from './markup.ts';
import { gapPlots, stepsPlot } from './plots.ts';

const STYLE = html`
:root { color-scheme: light dark; --page: #fff; --card: #f4f6f8; --ink: #1b222b; --quiet: #56616e; --rule: #d9dee4;
  --good: #14703a; --warning: #8a5300; --bad: #b3261e; --first: #1f63b5; --second: #5fb8ad; --held: #a9c4e6; --paused: #e39b1b }
@media screen and (prefers-color-scheme: dark) {
  :root { --page: #11161c; --card: #1b232c; --ink: #e5e9ee; --quiet: #9ca8b5; --rule: #303b47;
    --good: #62d08a; --warning: #efb548; --bad: #ff8b82; --first: #6aaaf5; --second: #2f8f83; --held: #36547a }
}
* { box-sizing: border-box }
body { margin: 0; background: var(--page); color: var(--ink); font: 15px/1.45 system-ui, sans-serif; font-variant-numeric: tabular-nums }
main { max-width: 62rem; margin: 0 auto; padding: 2rem 1rem 3rem; overflow-wrap: anywhere }
h1 { margin: 0; font-size: 1.7rem; line-height: 1.25 }
h2 { margin: 2.2rem 0 .6rem; font-size: 1.2rem; break-after: avoid }
h1 + p { margin: .5rem 0 1.2rem; font-size: 1.1rem }
.figures { display: grid; grid-template-columns: repeat(auto-fit, minmax(10rem, 1fr)); gap: .75rem; margin: 0 0 1.2rem }
.figures div { padding: .7rem .9rem; border-radius: .5rem; background: var(--card) }
.figures dd { margin: 0 }
.figures dt + dd { font-size: 1.6rem; font-weight: 650; line-height: 1.3 }
.figures dd + dd, .note, figcaption { font-size: .85rem }
.facts { display: grid; grid-template-columns: max-content 1fr; gap: .1rem 1.2rem; margin: 0 }
.facts dd { margin: 0 }
dt, th, .figures dd + dd, .note, .quiet { color: var(--quiet) }
.good { color: var(--good) } .warning { color: var(--warning) } .bad { color: var(--bad); font-weight: 650 }
.note { margin: .4rem 0 0 }
.scrolls { overflow-x: auto }
table { width: 100%; border-collapse: collapse; font-size: .9rem }
th, td { padding: .3rem 1rem .3rem 0; border-bottom: 1px solid var(--rule); text-align: left; vertical-align: top; white-space: nowrap }
th { font-weight: 500; vertical-align: bottom; white-space: normal; overflow-wrap: normal }
tr { break-inside: avoid }
.figure { text-align: right } .sentence, .long { min-width: 14rem; white-space: normal }
figure { margin: 0 0 1.2rem; break-inside: avoid }
figcaption { display: flex; flex-wrap: wrap; gap: .1rem 1.1rem; margin-bottom: .3rem }
figcaption svg { vertical-align: -1px }
svg { overflow: visible }
text { fill: var(--ink); font-size: 13px; stroke: var(--page); stroke-width: 3px; paint-order: stroke }
.axis { fill: var(--quiet); font-size: 11.5px } .grid { stroke: var(--rule) }
.predicted { fill: var(--page); stroke: var(--quiet) }
.first { fill: var(--first) } .second { fill: var(--second) } .held { fill: var(--held) }
.paused { fill: var(--paused); stroke: var(--ink); stroke-dasharray: 2 2 }
@media screen and (max-width: 40rem) { .count { display: none } }
@media print {
  body { font-size: 10pt } main { max-width: none; padding: 0 } .scrolls { overflow: visible }
  table { font-size: 8pt } th, td { padding-right: .6rem } .sentence, .long { min-width: 0 }
  .figures { grid-template-columns: none; grid-auto-flow: column } .figures div { border: 1px solid var(--rule) }
}
`;

/** A cell with more characters than this may wrap. Otherwise it would push its table off the page. */
const LONG_CELL_CHARACTERS = 44;

const toned = ({ text, tone }: Cell): Markup =>
  tone === null ? html`${text}` : html`<span class="${tone}">${text}</span>`;

function tableMarkup({ title, columns, rows, notes }: ReportTable): Markup {
  const head = columns.map(({ heading, kind }) => html`<th scope="col" class="${kind}">${heading}</th>`);
  const cellMarkup = (cell: Cell, at: number): Markup => {
    const kind = cell.text.length > LONG_CELL_CHARACTERS ? 'long' : (columns[at]?.kind ?? 'word');
    return html`<td class="${kind}">${cell.text === '' ? '–' : toned(cell)}</td>`;
  };
  const body = rows.map((row) => html`<tr>${row.map(cellMarkup)}</tr>\n`);
  return html`<div class="scrolls" role="region" aria-label="${title}" tabindex="0"><table>
<thead><tr>${head}</tr></thead>
<tbody>${body}</tbody></table></div>
${notes.map((note) => html`<p class="note">${note}</p>\n`)}`;
}

export function reportHtml(report: DrillReport): string {
  const plotsOf = ({ subject }: ReportTable): Markup[] => {
    if (subject === 'steps') return [stepsPlot(report)];
    return subject === 'groups' ? gapPlots(report) : [];
  };
  return pageHtml(reportContent(report), `drill ${report.id} of pollux`, plotsOf);
}

/** `origin` ends the page's title. `plotsOf` gives the plots that stand above a table. */
export function pageHtml(
  { title, state, headline, figures, facts, tables }: ReportContent,
  origin = 'pollux',
  plotsOf: (table: ReportTable) => Markup[] = () => [],
): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}: ${state.text} (${origin})</title>
<style>${STYLE}</style>
</head>
<body><main>
<h1>${title}: ${toned(state)}</h1>
<p>${headline}</p>
<dl class="figures">${figures.map(({ label, value, note }) => html`<div><dt>${label}</dt><dd>${toned(value)}</dd><dd>${note}</dd></div>`)}</dl>
<dl class="facts">${facts.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>
${tables.map((table) => html`<h2>${table.title}</h2>\n${plotsOf(table)}${tableMarkup(table)}`)}</main></body>
</html>
`.markup;
}
