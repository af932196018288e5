/** `pollux archive replay`. */

import { READER_THREADS } from '../../archive/reading/scan.ts';
import { countReplay } from '../../archive/replay/outgoing.ts';
import { type ReplaySelection, selectForReplay } from '../../archive/replay/selection.ts';
import type { Sender } from '../../archive/replay/sender.ts';
import { openStore } from '../../archive/stores/open-store.ts';
import { withWorkspace } from '../../archive/workspace.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList, progressBar } from '../terminal.ts';
import { problemsText, type RangeOptions, scopeOf } from './extent.ts';
import { archiveFailure, archiveOutcome } from './outcomes.ts';
import { type ReplayPlan, replayPlanText, targetText } from './replay-plan.ts';
import { type ReplayTarget, targetOf } from './replay-target.ts';
import { type ArchiveOptions, sdkAccessOf } from './sdk-access.ts';

type ReplayOptions = ArchiveOptions &
  RangeOptions & {
    readonly to?: string;
    readonly toGroup?: string;
    readonly key?: string[];
    readonly rate: number;
    readonly plan?: true;
  };

type PlannedReplay = {
  readonly plan: ReplayPlan;
  readonly selection: ReplaySelection;
  readonly target: ReplayTarget;
  readonly stop: AbortSignal;
};

function outcomeOf(plan: ReplayPlan, { acknowledged, unknown, failure }: Sender): Outcome {
  const json = { ...plan, acknowledged, unknown, failure };
  if (acknowledged === plan.messages) {
    const text = `replayed ${counted(acknowledged, 'message')} to ${targetText(plan)}`;
    if (plan.leftOut === 0) return done(json, text);
    return { exit: EXIT.refused, json, text: `pollux: ${text}, but left out ${plan.leftOut}` };
  }
  const lines = [
    `pollux: the replay has stopped after ${acknowledged} of ${counted(plan.messages, 'message')}${unknown > 0 ? `; ${unknown} more may have been written` : ''}`,
    `  cause: ${failure ?? 'It was interrupted.'}`,
    '  next: the same command sends all messages again, under the same ids',
  ];
  return {
    exit: acknowledged + unknown === 0 ? EXIT.refused : EXIT.outcomeUnknown,
    json,
    text: lineList(lines),
  };
}

async function send(
  { printLine, paint, confirm, progress }: Invocation,
  { plan, selection, target, stop }: PlannedReplay,
): Promise<Outcome> {
  printLine?.(replayPlanText(paint, plan));
  const question = `Send ${counted(plan.messages, 'message')} to ${targetText(plan)}?`;
  if (confirm !== null && !(await confirm(question, stop)))
    return archiveFailure({ code: 'interrupted', message: 'nothing was sent' });
  const { sender, close } = target.open(stop);
  await progress.during(
    () =>
      `sending ${progressBar(sender.acknowledged / plan.messages)}, ${sender.acknowledged} of ${plan.messages}`,
    sender.run(selection.messages()).finally(close),
  );
  return outcomeOf(plan, sender);
}

export async function replayArchive(
  invocation: Invocation,
  topic: string,
  options: ReplayOptions,
): Promise<Outcome> {
  const { progress, paint } = invocation;
  const { to = topic, toGroup = null, key: keys, rate } = options;
  if (options.to === undefined && toGroup === null)
    throw usage('say who gets the messages: one consumer group with --to-group, or a whole topic with --to');
  if (options.from === undefined && keys === undefined)
    throw usage(
      "say what to replay with --from or --key; '--from earliest' replays the topic's whole archive",
    );
  const scope = { ...scopeOf(invocation.cluster, topic, options), topic, keys };
  const checked = await targetOf(invocation, sdkAccessOf(invocation, options), { to, toGroup, rate });
  if (!checked.ok) return archiveFailure(checked.refusal);
  const target = checked.value;
  const { perSecond, consumerGroups, hasAllGroups, convert } = target;
  return archiveOutcome(invocation, (stop) =>
    withWorkspace({ threads: READER_THREADS, signal: stop }, async (workspace) => {
      const store = await openStore(options.archive, 'reading');
      let read = 0;
      const selection = await progress.during(
        () => (read < 1 ? `reading the archive ${progressBar(read)}` : 'putting the messages in order'),
        selectForReplay(store, workspace, scope, (part) => {
          read = part;
        }),
      );
      const { topics, problems } = selection;
      const count = await progress.during(
        'checking the messages',
        countReplay(selection.messages(), convert),
      );
      const plan = {
        topic,
        to,
        toGroup,
        perSecond,
        ...count,
        consumerGroups,
        hasAllGroups,
        topics,
        problems,
      };
      const shown = replayPlanText(paint, plan);
      if (problems.length > 0) {
        const headline =
          'nothing was sent, because these files could not be read; restore them, or move them out of the archive';
        return { exit: EXIT.refused, json: plan, shown, text: problemsText(headline, store.name, plan) };
      }
      if (plan.messages === 0)
        return { exit: EXIT.refused, json: plan, shown, text: 'pollux: there is no message to replay' };
      if (options.plan) return done(plan, `${shown}\nThis is only the plan; nothing was sent.`);
      return send(invocation, { plan, selection, target, stop });
    }),
  );
}
