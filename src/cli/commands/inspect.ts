/** `pollux inspect`: the weekly report, at the terminal or in a file. */
import { writeFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Command } from 'commander';
import { commandLine } from '../../core/primitives/command-line.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { ReportContent } from '../../reports/content.ts';
import { pageHtml } from '../../reports/html.ts';
import { pageMarkdown } from '../../reports/markdown.ts';
import { weeklyContent } from '../../reports/weekly.ts';
import { done, failed } from '../outcome.ts';
import { type AnyCommand, addDefaultSubcommand, type Complete, type Register } from '../register.ts';
import { pageText } from '../report-text.ts';
import { forScreen, oneLine } from '../terminal.ts';
import { namesCluster } from './inspect-now.ts';

const RENDERERS = new Map<string, (content: ReportContent) => string>([
  ['.html', pageHtml],
  ['.htm', pageHtml],
  ['.md', pageMarkdown],
  ['.txt', pageMarkdown],
]);

const report = (command: Command, register: Register): AnyCommand =>
  register(
    command
      .description(
        'print or save the weekly report, which tells each owner of slow or outdated clients, large messages and unused topics',
      )
      .option('--owner <team>', 'report only the findings of this team')
      .option('--business-line <name>', 'report only the findings of this business line')
      .option(
        '--out <file>',
        'write the report to this .html, .md or .txt file; an existing file is replaced',
      ),
    async ({ ask, cluster, paint }, { options: { owner, businessLine, out: output } }) => {
      const render = RENDERERS.get(extname(output ?? '').toLowerCase());
      if (output !== undefined && render === undefined)
        return failed('usage', oneLine(`the ending of ${output} names no format; use .html, .md or .txt`));
      const query = { owner, businessLine, cluster: namesCluster(command) ? cluster : undefined };
      const answer = await ask('asking for the report', 'weeklyReport', { query });
      const content = weeklyContent(answer);
      if (output === undefined || render === undefined) {
        const restCommand = commandLine('inspect', [], { out: 'report.html' });
        return done(answer, pageText(paint, content, { idcs: [], restCommand }).trimEnd());
      }
      try {
        await writeFile(output, forScreen(render(content)));
      } catch (error) {
        return failed('usage', oneLine(`${output} cannot be written: ${messageOf(error)}`));
      }
      return done({ file: output }, oneLine(`the report (${content.state.text}) is in ${output}`));
    },
  );

export const inspect: Complete = (command, register) =>
  addDefaultSubcommand(command, report(new Command('report'), register));
