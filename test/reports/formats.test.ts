/** The two exported formats of a report. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drillReportSchema } from '../../src/contract/drill-reports.ts';
import { reportHtml } from '../../src/reports/html.ts';
import { reportMarkdown } from '../../src/reports/markdown.ts';
import { sampleGroup, sampleReport, troubledReport } from './sample-report.ts';

const TEXTS = [
  '<img src=x onerror=alert(1)>',
  '</style></title></svg><script>alert(1)</script>',
  '" onload="alert(1)',
  '| a | b |\n|---|---|\n# heading',
  '![x](http://example.com/x.png) [a]: b',
  '*a* _b_ `c` ~~d~~ $e$ &amp; \\',
  '1. one',
  '- - -',
];

const tagsOf = (page: string): string[] =>
  [...page.matchAll(/<[^>]*>/g)].map(([tag]) => tag.replace(/"[^"]*"/g, '""'));
const unescapedHtml = (page: string): string =>
  page.replace(/&#(\d+);/g, (_, code: string) => String.fromCharCode(Number(code)));
const oneLine = (text: string): string => text.replaceAll('\n', '\\n');

test('the sample is a report of the contract', () =>
  assert.ok(drillReportSchema.safeParse(sampleReport()).success));

test("users' text adds no tag and no attribute to the page, and can be read there", () => {
  const plain = tagsOf(reportHtml(troubledReport('plain')));
  for (const text of TEXTS) {
    const page = reportHtml(troubledReport(text));
    assert.deepEqual(tagsOf(page), plain, text);
    assert.ok(unescapedHtml(page).includes(`<p>${oneLine(text)}</p>`), text);
  }
});

test("users' text adds no markup to Markdown, and can be read there", () => {
  const markupOf = (text: string): string => text.replace(/\\./g, '').replace(/[^\n|*_`[\]<#~$&]/g, '');
  const plain = markupOf(reportMarkdown(troubledReport('plain')));
  for (const text of TEXTS) {
    const markdown = reportMarkdown(troubledReport(text));
    assert.equal(markupOf(markdown), plain, text);
    const headline = markdown.split('\n')[2] ?? '';
    assert.doesNotMatch(headline, /^(\d+\.|-)|[^\\]:\/\//);
    assert.equal(headline.replace(/\\(.)/g, '$1'), oneLine(text));
  }
});

test('the page has no script, and names nothing to load', () => {
  const page = reportHtml(sampleReport());
  assert.doesNotMatch(page, /<script|<link|<img|\b(?:src|href)=|url\(|@import|https?:/);
  assert.match(page, /default-src 'none'/);
});

test('a bar is as long as its gap, on a scale that broker sets do not flatten', () => {
  const plot =
    reportHtml(sampleReport())
      .split('<figure>')
      .find((one) => one.includes('Longest gap of each group')) ?? '';
  const [predicted = 0, near = 0, far = 0] = [...plot.matchAll(/width="([\d.]+)%" height="12"/g)].map(
    ([, width]) => Number(width),
  );
  assert.deepEqual(
    [predicted, near].map((width) => Math.round((141 * width) / far)),
    [60, 48],
  );
  assert.ok(far > 50);
});

test('of a thousand groups the histogram counts all, and the table has all', () => {
  const groups = Array.from({ length: 1_000 }, (_, number) =>
    sampleGroup(`orders-${number}`, [number % 97, null]),
  );
  const page = reportHtml(sampleReport({ groups }));
  const counts = [...page.matchAll(/class="axis count"[^>]*>(\d+)</g)].map(([, count]) => Number(count));
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    1_000,
  );
  assert.ok(groups.every(({ group }) => page.includes(`>default/${group}</td>`)));
});

test('what is unknown is never shown as nothing', () => {
  const { steps, totals } = sampleReport();
  const unknown = { predictedMs: null, tookMs: null };
  const report = sampleReport({
    state: 'running',
    endedWallMs: null,
    steps: steps.map((step) => ({ ...step, ...unknown, startedWallMs: null, endedWallMs: null })),
    totals: { ...totals, ...unknown, longestGapMs: null, longestBrokerSetGapMs: null, lostBytes: null },
    groups: [sampleGroup('orders-a', [null, null], { lostBytes: null, predictedGapMs: null, moves: [] })],
  });
  assert.doesNotMatch(reportHtml(report), /NaN|Infinity|undefined|null/);
  assert.match(
    reportMarkdown(report),
    /- lost so far: \*\*unknown\*\*.*\n- longest gap: \*\*not measured\*\*\n- took: \*\*not over yet/,
  );
});
