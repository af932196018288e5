/** `pollux history`: moves of masters, suspected failures that led to no failover, and what operators changed. */
import { Command } from 'commander';
import type { HistoryRecordAnswer } from '../../contract/history.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { readCount } from '../option-values.ts';
import { done } from '../outcome.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { facts, type Paint, section, table } from '../terminal.ts';
import { scopeText, timeText } from '../words.ts';

const historyChanges: Subcommand = (register) =>
  register(
    new Command('changes')
      .description(
        "list operators' changes, newest first: pauses of automation, settings, tokens and acknowledgements",
      )
      .option('--limit <count>', 'the maximum number of entries to list', readCount(1), 20),
    async ({ ask, paint }, { options: { limit } }) => {
      const answer = await ask('asking for the changes', 'changeList', { query: { limit: String(limit) } });
      const { changes } = answer;
      if (changes.length === 0) return done(answer, 'nothing was changed yet');
      const rows = changes.map(({ wallMs, change, kind, scope, by, detail }) => [
        timeText(wallMs),
        kind ?? change,
        scopeText(scope),
        by,
        detail,
      ]);
      return done(answer, table(paint, ['AT', 'CHANGE', 'WHERE', 'BY', 'DETAIL'], rows));
    },
  );

const NEEDS_A_LOOK: ReadonlySet<HistoryRecordAnswer['outcome']> = new Set([
  'running',
  'unprovable',
  'automaticStopped',
  'coolingDown',
]);

/** Formats a record's old and new master. A suspected failure has a record even if the master stayed the same. */
const moveText = ({ from, to, outcome }: HistoryRecordAnswer): string => {
  if (to !== null || outcome === 'running') return `${from ?? 'none'} -> ${to ?? 'not chosen yet'}`;
  return outcome === 'superseded' ? `${from ?? 'none'} -> nobody` : `${from ?? 'none'}, not moved`;
};

const lossText = ({ predictedBytes, measuredBytes }: HistoryRecordAnswer['loss']): string => {
  const measured =
    measuredBytes === null
      ? 'not measured'
      : `at most ${measuredBytes} bytes by the old master's unreplicated writes`;
  return `${predictedBytes === null ? 'not' : `${predictedBytes} bytes`} predicted, ${measured}`;
};

function paintedOutcome(paint: Paint, outcome: HistoryRecordAnswer['outcome']): string {
  if (outcome === 'completed') return paint.good(outcome);
  // The group is watch-only: pollux recorded the failover that it would have made, and changed nothing.
  if (outcome === 'wouldHave') return paint.warning('shadow failover');
  return NEEDS_A_LOOK.has(outcome) ? paint.warning(outcome) : outcome;
}

const startedText = (record: HistoryRecordAnswer): string => {
  const wallMs = [...record.evidence, ...record.steps].map((entry) => entry.wallMs);
  return wallMs.length === 0 ? '-' : timeText(Math.min(...wallMs));
};

export function recordText(paint: Paint, record: HistoryRecordAnswer): string {
  const { evidence, steps, candidates } = record;
  const firstWallMs = steps[0]?.wallMs ?? 0;
  const head = facts([
    ['record', record.id],
    ['group', `${record.cluster}/${record.group}`],
    ['reason', record.reason],
    ['epoch', String(record.epoch)],
    ['move', moveText(record)],
    ['by', record.by],
    ['outcome', paintedOutcome(paint, record.outcome)],
    ['loss', lossText(record.loss)],
  ]);
  const evidenceTable = table(
    paint,
    ['NODE', 'SITE', 'VERDICT', 'AT', 'WHAT IT SAW'],
    evidence.map((one) => [one.node, one.site, one.verdict, timeText(one.wallMs), one.detail]),
  );
  const stepTable = table(
    paint,
    ['AT', 'SINCE START', 'STEP', 'DETAIL'],
    steps.map((one) => [
      timeText(one.wallMs),
      `+${durationText(one.wallMs - firstWallMs)}`,
      one.step,
      one.detail,
    ]),
  );
  const candidateTable = table(
    paint,
    ['REPLICA', 'SITE', 'EPOCH', 'OFFSET', 'CHOSEN', 'WHY'],
    candidates.map((one) => [
      one.replica,
      one.site,
      String(one.epoch),
      one.offset ?? '-',
      one.chosen ? paint.good('yes') : 'no',
      one.detail,
    ]),
  );
  return [
    `${head}\n`,
    section(paint, 'EVIDENCE', evidence.length === 0 ? '' : evidenceTable),
    section(paint, 'STEPS', steps.length === 0 ? '' : stepTable),
    section(paint, 'CANDIDATES', candidates.length === 0 ? '' : candidateTable),
  ].join('');
}

const historyList: Subcommand = (register) =>
  register(
    new Command('list')
      .description('list failovers, switchovers and suspected failures, newest first')
      .option('--group <name>', 'list only the records of this group')
      .option('--limit <count>', 'the maximum number of entries to list', readCount(1), 20),
    async ({ ask, cluster, paint }, { options: { group, limit } }) => {
      const answer = await ask('asking for the history', 'historyList', {
        query: { cluster, limit: String(limit), ...(group === undefined ? {} : { group }) },
      });
      const { records } = answer;
      if (records.length === 0) return done(answer, 'no master was ever moved or suspected here');
      const rows = records.map((record) => [
        record.id,
        startedText(record),
        `${record.cluster}/${record.group}`,
        record.reason,
        String(record.epoch),
        moveText(record),
        record.by,
        paintedOutcome(paint, record.outcome),
      ]);
      const headings = ['RECORD', 'STARTED', 'GROUP', 'REASON', 'EPOCH', 'MOVE', 'BY', 'OUTCOME'];
      return done(answer, table(paint, headings, rows));
    },
  );

const historyShow: Subcommand = (register) =>
  register(
    new Command('show')
      .description(
        'show one record of the history: what each node observed, how long each step took, and the candidates for master',
      )
      .argument('<record>', "the id of the record, from the column RECORD of 'history list'"),
    async ({ ask, paint }, { positionals: [id] }) => {
      const answer = await ask(`asking for ${id}`, 'historyGet', { parameters: { id } });
      return done(answer, recordText(paint, answer));
    },
  );

export const history = subcommands(historyList, historyShow, historyChanges);
