/**
 * `pollux drill rotation`, `pause`, `resume` and `abort`, and the options that `drill schedule` shares with them. A
 * rotation is a drill that evacuates each IDC in turn, and moves its masters back.
 */

import { Argument, Command } from 'commander';
import type { DrillReport } from '../../contract/drill-reports.ts';
import type { RotationPlanAnswer, RotationRequest } from '../../contract/rotations.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { GUARD_DEFAULTS, ROTATION_DEFAULTS } from '../../core/primitives/limits.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { groupName, isMeasured, KIND_NAMES, placeText, stepName, termsFacts } from '../../reports/content.ts';
import { optionalMaxWait } from '../duration-options.ts';
import { readCount, readDuration, readSize } from '../option-values.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import { extend, type Invocation, type OptionsOf, type Subcommand } from '../register.ts';
import { followRotation, hasSucceeded } from '../rotation-watch.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';

/** The options of a rotation. Durations are in milliseconds, sizes in bytes. The nodes fill in omitted ones. */
export type TermOptions = OptionsOf<typeof withTermOptions>;

const readSpan = (text: string): number => (/^0+ ?[a-z]*$/i.test(text.trim()) ? 0 : readDuration(text));
const orNever = (read: (text: string) => number) => (text: string) =>
  /^(never|off)$/i.test(text) ? 'never' : read(text);
const usually = (durationMs: number): string => `(default: ${exactDuration(durationMs)})`;

export const idcsArgument = () =>
  new Argument('[idcs...]', 'the IDCs to evacuate, in this order (default: all, sorted by name)');

export const withTermOptions = (command: Command) =>
  command
    .option(
      '--hold <duration>',
      `how long each IDC stays without masters ${usually(ROTATION_DEFAULTS.holdMs)}`,
      readSpan,
    )
    .option(
      '--parallel <groups>',
      `the maximum number of groups whose masters move concurrently (default: ${ROTATION_DEFAULTS.parallel})`,
      readCount(1),
    )
    .option(
      '--resyncs <servers>',
      `the maximum number of concurrent full resyncs; while it is reached, no further group starts to move (default: ${ROTATION_DEFAULTS.resyncs})`,
      readCount(1),
    )
    .option(
      '--healthy <duration>',
      `how long a group's servers must be healthy before its master returns ${usually(ROTATION_DEFAULTS.healthyMs)}`,
      readSpan,
    )
    .option(
      '--stall <duration>',
      `pause the rotation if a group acknowledges no write for this long ${usually(GUARD_DEFAULTS.stallMs)}`,
      readDuration,
    )
    .option(
      '--lag <size>',
      `pause the rotation if a slave's replication lag stays above this size (default: ${sizeText(GUARD_DEFAULTS.lagBytes)})`,
      readSize,
    )
    .option(
      '--resume-after <duration>',
      `resume after an automatic pause once its cause has been gone for this long, or 'never' ${usually(GUARD_DEFAULTS.resumeAfterMs)}`,
      orNever(readSpan),
    )
    .option(
      '--give-up-after <duration>',
      `abort and move the masters back if an automatic pause lasts this long, or 'never' ${usually(GUARD_DEFAULTS.giveUpAfterMs)}`,
      orNever(readDuration),
    );

export function termsOf(words: readonly string[], options: TermOptions): RotationRequest {
  const idcs = words.flatMap((word) => word.split(',')).filter((idc) => idc !== '');
  const orNull = (value: number | 'never' | undefined) => (value === 'never' ? null : value);
  return {
    idcs: words.length === 0 ? undefined : idcs,
    holdMs: options.hold,
    parallel: options.parallel,
    resyncs: options.resyncs,
    healthyMs: options.healthy,
    guards: {
      stallMs: options.stall,
      lagBytes: options.lag,
      resumeAfterMs: orNull(options.resumeAfter),
      giveUpAfterMs: orNull(options.giveUpAfter),
    },
  };
}

function planText(paint: Paint, plan: RotationPlanAnswer): string {
  const bullets = (lines: readonly string[]): string => lineList(lines.map((line) => `- ${line}`));
  const groups = counted(plan.groups.length + plan.leftOff, 'group');
  const head = facts([
    ['plan for', 'a rotation (nothing was changed)'],
    [
      'predicted',
      isMeasured(plan)
        ? `${durationText(plan.predictedMs)} for ${groups}`
        : `not yet for ${groups}: predictions come from the moves of earlier drills`,
    ],
    ...termsFacts(plan.terms),
  ]);
  const steps = plan.steps.map((step, index) => [
    `${index + 1} ${stepName(step)}`,
    step.kind === 'hold' ? '' : String(step.groups),
    isMeasured(plan) || step.groups === 0 ? durationText(step.predictedMs) : 'not measured yet',
  ]);
  const moves = plan.groups.flatMap(({ from, to, kind, predictedGapMs, basis, ...name }) => {
    if (to === null) return [];
    const gap = predictedGapMs === null ? '' : durationText(predictedGapMs);
    return [[groupName(name), KIND_NAMES[kind], placeText(from, kind), placeText(to, kind), gap, basis]];
  });
  const stuck = plan.groups.flatMap((group) =>
    group.problem === null ? [] : [[groupName(group), group.problem]],
  );
  const headings = ['GROUP', 'KIND', 'FROM', 'TO, AND BACK', 'PREDICTED GAP', 'BASED ON'];
  return [
    `${head}\n`,
    section(paint, 'STEPS', table(paint, ['STEP', 'MASTERS', 'PREDICTED'], steps)),
    section(paint, 'MOVES', moves.length === 0 ? '' : table(paint, headings, moves)),
    plan.leftOff === 0 ? '' : `and ${counted(plan.leftOff, 'more group')}\n`,
    section(paint, 'CANNOT MOVE', stuck.length === 0 ? '' : table(paint, ['GROUP', 'WHY'], stuck)),
    section(paint, 'GOOD TO KNOW', bullets(plan.warnings)),
    section(paint, 'IN THE WAY', bullets(plan.obstacles)),
  ].join('');
}

async function showPlan({ ask, paint }: Invocation, body: RotationRequest): Promise<Outcome> {
  const answer = await ask('asking for the plan', 'rotationPlan', { body });
  const shown = planText(paint, answer);
  if (answer.obstacles.length === 0) return done(answer, shown);
  return { exit: EXIT.refused, json: answer, shown, text: 'pollux: the rotation would be refused now' };
}

const withWaitOptions = (command: Command) =>
  command
    .option('--no-wait', 'do not wait until the work is complete')
    .addOption(
      optionalMaxWait(
        'the maximum time that this command waits; after that time, the tier continues the rotation by itself (default: no limit)',
      ),
    );

const ROTATION_HELP = `
A rotation moves the real masters of Redis groups and RocketMQ broker sets in all clusters. It runs in the tier, so it
continues if you interrupt this command or a node dies. The exit code is 0 if it completed and nothing was lost.`;

export const beginRotation: Subcommand = (register) =>
  register(
    extend(
      extend(
        new Command('rotation')
          .description(
            'evacuate each IDC in turn, keep it empty for a while, and move its masters back; try --plan first',
          )
          .option(
            '--plan',
            "only show the steps with their predicted times, and for how long each group's writes would be interrupted",
          )
          .option('--allow-missing-node', 'begin although a pollux node is down or still joining'),
        withTermOptions,
      ),
      withWaitOptions,
    )
      .addArgument(idcsArgument())
      .addHelpText('after', ROTATION_HELP),
    async (invocation, { positionals: [idcs], options }) => {
      const body = { ...termsOf(idcs, options), allowMissingNode: options.allowMissingNode };
      if (options.plan === true) return showPlan(invocation, body);
      const { ask } = invocation;
      const started = await ask('asking for the rotation', 'rotationBegin', { body });
      const id = started.rotationId;
      if (!options.wait)
        return done(
          started,
          `rotation ${id} is under way; '${commandLine('drill show', [id], { follow: true })}' follows it`,
        );
      return followRotation(invocation, id, {
        maxWaitMs: options.maxWait,
        isAsAsked: hasSucceeded,
        json: { started },
      });
    },
  );

const NONE_UNDER_WAY =
  "No rotation is under way. 'pollux idc evacuate IDC --abort' ends an evacuation or a return.";

/** Acts on the rotation that is named, or else on the one under way. */
async function onRotation(
  { ask }: Invocation,
  named: string | undefined,
  act: (id: string) => Promise<Outcome>,
): Promise<Outcome> {
  if (named !== undefined) return act(named);
  const answer = await ask('asking for the rotations', 'rotationList', {});
  const underWay = answer.rotations.find(({ endedWallMs }) => endedWallMs === null);
  if (underWay !== undefined) return act(underWay.id);
  const error = { code: 'unknownRecord', message: NONE_UNDER_WAY };
  return { exit: EXIT.refused, json: { error }, text: `pollux: ${NONE_UNDER_WAY}` };
}

const ofRotation = (name: string, description: string) =>
  new Command(name)
    .description(description)
    .argument('[id]', "the rotation's id (default: the running rotation)");
const REASON = ['--reason <text>', 'your reason, which the status shows and the report keeps'] as const;

export const pauseRotation: Subcommand = (register) =>
  register(
    ofRotation('pause', 'pause a rotation; moves in progress finish, and no new move starts').option(
      ...REASON,
    ),
    (invocation, { positionals: [named], options: { reason } }) =>
      onRotation(invocation, named, async (id) => {
        const answer = await invocation.ask('pausing', 'rotationPause', {
          parameters: { id },
          body: { reason },
        });
        return done(
          answer,
          `rotation ${id} is paused until 'pollux drill resume' or 'pollux drill abort'; masters stay where they are`,
        );
      }),
  );

export const resumeRotation: Subcommand = (register) =>
  register(ofRotation('resume', 'resume a paused rotation'), (invocation, { positionals: [named] }) =>
    onRotation(invocation, named, async (id) => {
      const answer = await invocation.ask('resuming', 'rotationResume', { parameters: { id }, body: {} });
      return done(
        answer,
        `rotation ${id} goes on, unless a stall, lag or failure pauses it again; '${commandLine('drill show', [id], { follow: true })}' follows it`,
      );
    }),
  );

export const abortRotation: Subcommand = (register) =>
  register(
    extend(
      ofRotation('abort', 'abort a rotation: allow masters in the evacuated IDC again, and move them back')
        .option(...REASON)
        .option('--stay', 'leave the masters where they are now'),
      withWaitOptions,
    ),
    (invocation, { positionals: [named], options: { reason, stay = false, wait, maxWait } }) =>
      onRotation(invocation, named, async (id) => {
        const committed = await invocation.ask('aborting', 'rotationAbort', {
          parameters: { id },
          body: { reason, stay },
        });
        if (!wait)
          return done(
            committed,
            `rotation ${id} is aborted; masters ${stay ? 'stay where they are' : 'go back'}`,
          );
        const isAsAsked = ({ groups }: DrillReport): boolean =>
          stay || groups.every(({ began, ended }) => ended?.site === began.site);
        return followRotation(invocation, id, { maxWaitMs: maxWait, isAsAsked, json: { committed } });
      }),
  );
