/** The report of a drill as a file. The command line renders the same bytes. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { reportHtml } from '../../reports/html.ts';
import { reportMarkdown } from '../../reports/markdown.ts';
import { type NamedFile, serve } from '../endpoint.ts';
import { reportOf } from './report-views.ts';

const FORMATS = {
  markdown: { ending: 'md', render: reportMarkdown },
  html: { ending: 'html', render: reportHtml },
} as const;

export const reportExport = serve(ENDPOINTS.reportExport, async ({ parameters: { id }, query, ports }) => {
  const report = await reportOf(ports, id);
  if (!report.ok) return report;
  const { ending, render } = FORMATS[query.format];
  const fileName = `pollux-drill-${id.replace(/[^\w-]/g, '-')}.${ending}`;
  return accepted<NamedFile>({ fileName, text: render(report.value) });
});
