/** `pollux archive erase`. It asks no node. */
import { ArchiveError } from '../../archive/archive-error.ts';
import { Eraser, type Erasure } from '../../archive/erasing/eraser.ts';
import { READER_THREADS } from '../../archive/reading/scan.ts';
import { openStore } from '../../archive/stores/open-store.ts';
import type { ArchiveStore } from '../../archive/stores/store.ts';
import { withWorkspace } from '../../archive/workspace.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { usage } from '../connection.ts';
import { done, EXIT, NOT_CONFIRMED, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList, type Paint, progressBar, table } from '../terminal.ts';
import { problemsText, scopeOf } from './extent.ts';
import { archiveOutcome } from './outcomes.ts';

type EraseOptions = {
  readonly archive: string;
  readonly topic?: string;
  readonly key?: string[];
  readonly id?: string[];
  readonly property?: (readonly [name: string, value: string])[];
  readonly plan?: true;
};

const UNREAD_HEADLINE = 'these files could not be read or replaced, and may still have such messages';

const messagesOf = ({ topics }: Erasure): number => sum(topics.map(({ messages }) => messages));

function planText(paint: Paint, plan: Erasure): string {
  const rows = plan.topics.map(({ topic, messages, files }) => [topic, String(messages), String(files)]);
  const { oldVersions: versions, problems } = plan;
  const incomplete = plan.topics.filter(({ lacksFiles }) => lacksFiles).map(({ topic }) => topic);
  const notes = [
    ...problems.map(({ path, message }) => `${paint.warning('NOT READ')} ${path}: ${message}`),
    ...incomplete.map(
      (topic) =>
        `${paint.warning('MISSING')} Files of topic ${topic} are missing. If you can restore them, do that first.`,
    ),
    ...(versions === 0
      ? []
      : [
          `The bucket also keeps ${counted(versions, 'old version')} of replaced or deleted files. All of them are deleted, whatever messages they have.`,
        ]),
    'The brokers, and copies of the archive, keep their messages. A message that an archiver gets later is archived again.',
  ];
  return `${table(paint, ['TOPIC', 'MESSAGES TO ERASE', 'IN FILES'], rows)}\n\n${lineList(notes)}`;
}

function afterwardsLines(erasure: Erasure): string[] {
  const lacksFiles = erasure.topics.some((topic) => topic.lacksFiles);
  return [
    ...(messagesOf(erasure) === 0
      ? ['No message has such a key, id or property. If you expected one, check the spelling.']
      : []),
    ...(lacksFiles ? ['If you restore the missing files, run this erasure again.'] : []),
  ];
}

async function erase(store: ArchiveStore, eraser: Eraser, stop: AbortSignal): Promise<Outcome> {
  try {
    const erasure = await eraser.erase();
    const versions = erasure.oldVersions;
    const text = `erased ${counted(messagesOf(erasure), 'message')}${versions > 0 ? `, and deleted ${counted(versions, 'old version')} of files` : ''}`;
    return erasure.problems.length === 0
      ? done(erasure, lineList([text, ...afterwardsLines(erasure)]))
      : {
          exit: EXIT.refused,
          json: erasure,
          text: problemsText(`${text}, but ${UNREAD_HEADLINE}`, store.name, erasure),
        };
  } catch (error) {
    if (!(error instanceof ArchiveError) && error !== stop.reason) throw error;
    const message = error instanceof ArchiveError ? error.message : 'It was interrupted.';
    const lines = [
      'pollux: the erasure is not finished; no other message is lost',
      `  cause: ${message}`,
      '  next: run the same command again',
    ];
    return {
      exit: EXIT.outcomeUnknown,
      json: { error: { code: 'outcomeUnknown', message } },
      text: lineList(lines),
    };
  }
}

export function eraseFromArchive(invocation: Invocation, options: EraseOptions): Promise<Outcome> {
  const { paint, progress, printLine, confirm, cluster } = invocation;
  const selection = { keys: options.key ?? [], ids: options.id ?? [], properties: options.property ?? [] };
  if (Object.values(selection).every(({ length }) => length === 0))
    throw usage('say what to erase with --key, --id or --property');
  const scope = scopeOf(cluster, options.topic, {});
  return archiveOutcome(invocation, (stop) =>
    withWorkspace({ threads: READER_THREADS, signal: stop }, async (workspace) => {
      const store = await openStore(options.archive, 'reading');
      let read = 0;
      const onProgress = (part: number): void => {
        read = part;
      };
      const eraser = new Eraser({ store, workspace, scope, selection, onProgress });
      const plan = await progress.during(() => `reading the archive ${progressBar(read)}`, eraser.plan());
      const shown = planText(paint, plan);
      const isEmpty = messagesOf(plan) + plan.oldVersions === 0;
      if (plan.problems.length > 0 && (options.plan || isEmpty))
        return {
          exit: EXIT.refused,
          json: plan,
          shown,
          text: problemsText(UNREAD_HEADLINE, store.name, plan),
        };
      if (options.plan) return done(plan, `${shown}\n\nThis is only the plan; nothing was erased.`);
      printLine?.(shown);
      const versions =
        plan.oldVersions > 0 ? ` and ${counted(plan.oldVersions, 'old version')} of files` : '';
      const question = `Erase ${counted(messagesOf(plan), 'message')}${versions} for ever?`;
      if (!isEmpty && confirm !== null && !(await confirm(question, stop))) return NOT_CONFIRMED;
      return progress.during(() => `erasing ${progressBar(read)}`, erase(store, eraser, stop));
    }),
  );
}
