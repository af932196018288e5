/** Generates the last section of each start page. The text before that section is written by hand. */
import { readFileSync } from 'node:fs';
import { AUDIENCES, type HelpAudience } from '../../src/cli/audiences.ts';

const HEADING = '## Your commands';

function startPage({ name, startPage: file, commands }: HelpAudience): string {
  const [written = ''] = readFileSync(file, 'utf8').split(`\n${HEADING}\n`);
  const rows = commands.map(
    ([spelling, purpose]) =>
      `| ${purpose} | [\`pollux ${spelling}\`](../reference/commands.md#pollux-${spelling.replaceAll(' ', '-')}) |`,
  );
  return [
    written.trimEnd(),
    '',
    HEADING,
    `These commands do most of your work. \`pollux help ${name}\` prints the same list.`,
    '',
    '| to | run |',
    '| --- | --- |',
    ...rows,
    '',
  ].join('\n');
}

export const START_PAGES = Object.fromEntries(
  AUDIENCES.map((audience) => [audience.startPage, () => startPage(audience)]),
);
