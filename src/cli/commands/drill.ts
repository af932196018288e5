/** `pollux drill`: lists and shows rotations, evacuations and returns, and exports their reports. */

import { writeFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import type { DrillReport, ReportSummary } from '../../contract/drill-reports.ts';
import type { DrillSummary } from '../../contract/drills.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { visibleJson } from '../../core/primitives/visible-text.ts';
import { lossOf, stateOf } from '../../reports/content.ts';
import { reportHtml } from '../../reports/html.ts';
import { reportMarkdown } from '../../reports/markdown.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, Subcommand } from '../register.ts';
import { painted, reportText } from '../report-text.ts';
import { followRotation, hasSucceeded } from '../rotation-watch.ts';
import { forScreen, oneLine, type Paint, paintFor, table } from '../terminal.ts';
import { timeText } from '../words.ts';
import { abortRotation, beginRotation, pauseRotation, resumeRotation } from './rotation.ts';
import { schedules } from './rotation-schedules.ts';
import { countsText, drillName, drillText, followDrill, paintedDrillOutcome } from './site-moves.ts';

type Drills = { readonly drills: readonly DrillSummary[]; readonly rotations: readonly ReportSummary[] };

/** Fetches the drills and the rotations. */
async function askForDrills({ client }: Invocation): Promise<AdminAnswer<Drills>> {
  const drills = await client.call('drillList', {});
  if (!drills.ok) return drills;
  const rotations = await client.call('rotationList', {});
  return rotations.ok ? { ...drills, value: { ...drills.value, ...rotations.value } } : rotations;
}

/** Merges drills and rotations, newest first. Evacuations and returns that are steps of a rotation are left out. */
function newestFirst({ drills, rotations }: Drills): (DrillSummary | ReportSummary)[] {
  const single = drills.filter(({ rotationId }) => !rotations.some(({ id }) => id === rotationId));
  return sortedBy([...rotations, ...single], (one) => -one.startedWallMs);
}

function listRow(paint: Paint, drill: DrillSummary | ReportSummary): string[] {
  const head = [drill.id, timeText(drill.startedWallMs)];
  if ('outcome' in drill)
    return [
      ...head,
      drillName(drill),
      drill.by,
      paintedDrillOutcome(paint, drill.outcome),
      countsText(drill),
    ];
  const { schedule, by, totals } = drill;
  const groups = `${counted(totals.groups, 'group')}, lost: ${painted(paint, lossOf(totals.lostBytes))}`;
  return [
    ...head,
    'rotation',
    schedule === null ? by : `schedule ${schedule}`,
    painted(paint, stateOf(drill)),
    groups,
  ];
}

const NO_DRILLS = 'no IDC was ever evacuated or returned to';

const listDrills: Subcommand = (register) =>
  register(
    new Command('list').description('list rotations, evacuations and returns, newest first'),
    async (invocation) => {
      const { paint, progress } = invocation;
      const answer = orFail(await progress.during('asking for the drills', askForDrills(invocation)));
      const rows = newestFirst(answer).map((drill) => listRow(paint, drill));
      if (rows.length === 0) return done(answer, NO_DRILLS);
      return done(answer, table(paint, ['DRILL', 'BEGAN', 'WHAT', 'BY', 'OUTCOME', 'GROUPS'], rows));
    },
  );

/** Acts on the drill that is named, or else on the newest. */
async function onDrill(
  invocation: Invocation,
  named: string | undefined,
  act: (id: string) => Promise<Outcome>,
): Promise<Outcome> {
  if (named !== undefined) return act(named);
  const answer = orFail(await invocation.progress.during('asking for the drills', askForDrills(invocation)));
  const [newest] = newestFirst(answer);
  if (newest !== undefined) return act(newest.id);
  return {
    exit: EXIT.refused,
    json: { error: { code: 'unknownRecord', message: NO_DRILLS } },
    text: `pollux: ${NO_DRILLS}`,
  };
}

async function show(invocation: Invocation, id: string, follow: boolean): Promise<Outcome> {
  const { client, paint, progress } = invocation;
  const drill = await progress.during(
    'asking for the drill',
    client.call('drillGet', { parameters: { id } }),
  );
  if (drill.ok && follow && drill.value.outcome === 'running')
    return followDrill(invocation, { kind: 'drillStarted', drillId: id }, drill.value, {
      wait: true,
      maxWait: Number.POSITIVE_INFINITY,
    });
  if (drill.ok) return done(drill.value, drillText(paint, drill.value));
  if (drill.failure.kind !== 'refused') return failureOutcome(drill.failure);
  const rotation = await progress.during(
    'asking for the drill',
    client.call('rotationGet', { parameters: { id } }),
  );
  if (!rotation.ok) return failureOutcome(drill.failure);
  if (follow) return followRotation(invocation, id, { isAsAsked: hasSucceeded, json: {} });
  return done(rotation.value, reportText(paint, rotation.value));
}

const showDrill: Subcommand = (register) =>
  register(
    new Command('show')
      .description('show the progress of a rotation, an evacuation or a return')
      .argument('[id]', "the drill's id (default: the newest drill)")
      .option('--follow', 'keep showing progress until the drill ends'),
    (invocation, { positionals: [named], options }) =>
      onDrill(invocation, named, (id) => show(invocation, id, options.follow === true)),
  );

type Render = (report: DrillReport, paint: Paint) => string;
const asText: Render = (report, paint) => reportText(paint, report, { withMoves: true });

/** Renderers by format name or file extension. */
const FORMATS = new Map<string, Render>([
  ['text', asText],
  ['txt', asText],
  ['json', (report) => `${visibleJson(report)}\n`],
  ['markdown', reportMarkdown],
  ['md', reportMarkdown],
  ['html', reportHtml],
  ['htm', reportHtml],
]);
const FORMAT_NAMES = 'text, json, markdown or html';

function readFormat(text: string): Render {
  const render = FORMATS.get(text.toLowerCase());
  if (render === undefined) throw new InvalidArgumentError(`A report is written as ${FORMAT_NAMES}.`);
  return render;
}

async function writeReport(report: DrillReport, file: string, render: Render): Promise<Outcome> {
  try {
    await writeFile(file, forScreen(render(report, paintFor(false))));
  } catch (error) {
    return failed(
      'usage',
      oneLine(`${file} cannot be written: ${error instanceof Error ? error.message : error}`),
    );
  }
  const soFar = report.endedWallMs === null ? '; the drill is not over yet' : '';
  return done({ id: report.id, file }, oneLine(`the report of ${report.id} is in ${file}${soFar}`));
}

const exportReport: Subcommand = (register) =>
  register(
    new Command('report')
      .description(
        "print or export a drill's report: how long writes were interrupted, what was lost, and the predicted and actual times",
      )
      .argument('[id]', "the drill's id (default: the newest drill)")
      .option(
        '--format <format>',
        `the format of the report: ${FORMAT_NAMES}; html is one page with plots (default: chosen by the extension of --out, else text)`,
        readFormat,
      )
      .option('--out <file>', 'write the report to this file; an existing file is replaced'),
    async (invocation, { positionals: [named], options: { format, out: output = '-' } }) => {
      const { ask, paint } = invocation;
      const render =
        format ?? (output === '-' ? asText : FORMATS.get(extname(output).slice(1).toLowerCase()));
      if (render === undefined)
        return failed(
          'usage',
          oneLine(`the ending of ${output} names no format; add --format with ${FORMAT_NAMES}`),
        );
      return onDrill(invocation, named, async (id) => {
        const answer = await ask('asking for the report', 'reportGet', { parameters: { id } });
        return output === '-' ? done(answer, render(answer, paint)) : writeReport(answer, output, render);
      });
    },
  );

export const drill: Complete = (command, register) => {
  const all = [
    beginRotation,
    pauseRotation,
    resumeRotation,
    abortRotation,
    listDrills,
    showDrill,
    exportReport,
    schedules,
  ];
  for (const one of all) command.addCommand(one(register, command));
};
