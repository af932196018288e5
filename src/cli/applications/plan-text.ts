/** The changes of an application's plan as a diff. */
import type { ApplicationChange } from '../../contract/applications.ts';
import { hasUnknownOutcome, outcomeOfChange } from '../../contract/change-outcome.ts';
import { withoutSharedNotes } from '../../contract/shared-notes.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { stateText } from '../apply-outcome.ts';
import { lineList, type Paint } from '../terminal.ts';

const NOUNS = openTable(
  { application: 'application', topic: 'topic', consumerGroup: 'consumer group' },
  String,
);

const ACTIONS = openTable(
  {
    create: { sign: '+', brush: 'good' },
    update: { sign: '~', brush: 'warning' },
    adopt: { sign: '~', brush: 'warning' },
    remove: { sign: '-', brush: 'bad' },
    keep: { sign: '=', brush: 'quiet' },
  },
  () => ({ sign: '?', brush: 'warning' }),
);

const OUTCOMES = openTable(
  {
    done: 'done',
    begun: 'begun, and continues in the background',
    stored: 'stored, and waits for a master',
    failed: 'FAILED',
    unknown: stateText('unknown'),
    skipped: 'not tried',
  },
  String,
);

export const subjectOf = ({ kind, name }: ApplicationChange): string => `${NOUNS[kind]} ${name}`;

function fieldLine(paint: Paint, { field, from, to }: ApplicationChange['fields'][number]): string {
  if (from === null) return paint.good(`+ ${field}: ${to}`);
  return to === null ? paint.bad(`- ${field}: ${from}`) : paint.warning(`~ ${field}: ${from} -> ${to}`);
}

function changeLines(paint: Paint, change: ApplicationChange): string[] {
  const { kind, name, action } = change;
  const outcome = outcomeOfChange(change);
  const { sign, brush } = ACTIONS[action];
  const removal = optionsText({ [kind === 'topic' ? 'remove-topic' : 'remove-consumer-group']: name });
  const verb =
    action === 'keep' ? `kept, although the file no longer lists it; ${removal} removes it` : action;
  const head = `${sign} ${subjectOf(change)}: ${verb}${outcome === undefined ? '' : ` (${OUTCOMES[outcome]})`}`;
  const details = [...change.fields.map((field) => fieldLine(paint, field)), ...change.notes];
  return [
    paint[outcome === 'failed' || hasUnknownOutcome(change) ? 'bad' : brush](head),
    ...details.map((line) => `    ${line}`),
  ];
}

export const isChange = ({ action }: ApplicationChange): boolean => action !== 'keep';

export function planText(paint: Paint, title: string, all: readonly ApplicationChange[]): string {
  const { changes, notesByTopics } = withoutSharedNotes(all);
  const shared = [...notesByTopics].flatMap(([topics, notes]) => [
    `  for the topics ${topics}:`,
    ...notes.map((note) => `    ${note}`),
  ]);
  return lineList([
    `${paint.heading(title)}${changes.some(isChange) ? '' : ': no changes'}`,
    ...[...changes.flatMap((change) => changeLines(paint, change)), ...shared].map((line) => `  ${line}`),
  ]);
}
