/**
 * `pollux what-if`: what a failure would cost now. `pollux idc capacity`: the write rate that an IDC can handle, which
 * `what-if` compares with the load after the failure.
 */

import { capacityKey, type FAILURE_KINDS } from '../../contract/choices.ts';
import type { GroupForecastAnswer, KafkaForecast, WhatIfAnswer } from '../../contract/what-if.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { firstNames, groupBy } from '../../core/primitives/lists.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { FORECAST_OUTCOMES, forecastLossText, mayLose, partitionsText } from '../../reports/forecast.ts';
import { orFail } from '../ask.ts';
import { readCount, readSize } from '../option-values.ts';
import { done, failed, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { lineList, oneLine, type Paint, section, table } from '../terminal.ts';

type FailureKind = (typeof FAILURE_KINDS)[number];

const TOPICS_NAMED = 3;

const FAILURE_WORDS: readonly (readonly [FailureKind, RegExp])[] = [
  ['linkCut', /^(link|line|link-?cut|partition(ed)?)$/i],
  ['dnsGone', /^(dns|dns-?gone|no-dns)$/i],
  ['diskFull', /^(disk|full|disk-?full|full-disk)$/i],
  ['frozen', /^(frozen|freezes?|hangs?|hung)$/i],
  ['lagging', /^(lags?|lagging|slow|behind)$/i],
];
/** Words that are ignored, so that a question can be typed as a sentence: "the link between a and b is cut". */
const FILLER =
  /^(if|the|an?|is|are|has|goes|of|on|in|at|to|and|between|that|<?->|idc|site|node|server|broker|group|master|slave|replica|lost|dies|dead|down|killed|fails|gone|cut|breaks)$/i;

type Question = { readonly failure: FailureKind; readonly target?: string; readonly peer?: string };

/** Parses the arguments of `what-if` into a failure and its target. Returns an error message if that fails. */
function readQuestion(typed: readonly string[]): Question | string {
  const words = typed.flatMap((text) => text.split(/[\s,]+/)).filter((word) => word !== '');
  const kindOf = (word: string): FailureKind | undefined =>
    FAILURE_WORDS.find(([, form]) => form.test(word))?.[0];
  const kinds = [...new Set(words.flatMap((word) => kindOf(word) ?? []))];
  if (kinds.length > 1) return `'${words.join(' ')}' names ${kinds.length} failures; ask about one at a time`;
  const [failure = 'lost'] = kinds;
  const rest = words.filter((word) => kindOf(word) === undefined);
  const parts = failure === 'linkCut' ? rest.flatMap((word) => word.split(/<?->|\.\.|[:/]/)) : rest;
  const names = parts.filter((word) => word !== '' && !FILLER.test(word));
  // If every word is needed as a name, keep filler words too: a site may be called `a`, and a server `master`.
  const isBare = failure !== 'dnsGone' && parts.length === (failure === 'linkCut' ? 2 : 1);
  const [target, peer, ...more] = isBare ? parts : names;
  if (more.length > 0) return `'${names.join(' ')}' are too many names; ask about one failure at a time`;
  return { failure, ...(target === undefined ? {} : { target }), ...(peer === undefined ? {} : { peer }) };
}

const readRate = (text: string): number => readSize(text.replace(/\s*(\/s(ec(ond)?)?|(?<=B)ps)$/, ''));

const EXAMPLES = `
Examples:
  pollux what-if idc-a                   an IDC is lost; you can also name the witness
  pollux what-if pollux-a                a node dies; 'leader' means the current leader
  pollux what-if orders-2                a server dies; give its ID, GROUP/ID or address, or a group to mean its master
  pollux what-if link idc-a idc-b        the link between two sites is cut
  pollux what-if disk-full orders-1      a server's disk is full; 'frozen SERVER' and 'lagging SLAVE' work alike
  pollux what-if dns                     DNS stops resolving names`;

export const whatIf: Complete = (command, register) =>
  register(
    command
      .argument('[failure...]', 'what fails, and how; see the examples')
      .option('--all', 'also list the groups that the failure does not affect')
      .option('--search <text>', 'list the groups whose name contains this text, affected or not')
      .option('--limit <count>', 'the maximum number of groups to list', readCount(0), 40)
      .option(
        '--capacity <rate>',
        'assume this write capacity of an IDC, such as 40MB/s, instead of the declared one',
        readRate,
      )
      .addHelpText('after', EXAMPLES),
    async ({ ask, cluster, paint }, { positionals: [words], options: { all, search, limit, capacity } }) => {
      const question = readQuestion(words);
      if (typeof question === 'string') return failed('usage', question);
      const query = {
        ...question,
        limit: String(limit),
        ...(all === true ? ({ all: 'true' } as const) : {}),
        ...(cluster === DEFAULT_CLUSTER ? {} : { cluster }),
        ...(search === undefined ? {} : { search }),
        ...(capacity === undefined ? {} : { capacityBytesPerSecond: String(capacity) }),
      };
      const answer = await ask('working out what would happen', 'whatIf', { query });
      const meansSlave = /\b(slave|replica)\s/i.test(words.join(' '));
      if (meansSlave && answer.question.isMaster)
        return failed(
          'usage',
          `${oneLine(question.target ?? '')} stands for a master; name the slave by its id`,
        );
      return done(answer, answerText(paint, answer));
    },
  );

const groupText = ({ cluster, group }: GroupForecastAnswer): string =>
  cluster === DEFAULT_CLUSTER ? group : `${cluster}/${group}`;

const serverText = (server: GroupForecastAnswer['master']): string =>
  server === null ? '' : `${server.id}${server.site === null ? '' : ` (${server.site})`}`;

function groupRow(paint: Paint, row: GroupForecastAnswer): string[] {
  const { text: words, tone: colour } = FORECAST_OUTCOMES[row.outcome];
  const loss = forecastLossText(row.loss);
  const outcome = `${words}${row.degraded ? ', degraded' : ''}${row.race === null ? '' : ' (at worst)'}`;
  const others = row.otherCandidates.map(({ id }) => ` or ${id}`).join('');
  return [
    row.order === null ? '' : String(row.order),
    groupText(row),
    paint[row.degraded && colour === 'good' ? 'warning' : colour](outcome),
    row.pauseMs === null || row.pauseMs === 0 ? '' : durationText(row.pauseMs),
    serverText(row.master),
    row.nextMaster === null ? '' : `${serverText(row.nextMaster)}${others}`,
    mayLose(row.loss) ? paint.bad(loss) : loss,
  ];
}

/** Lists the reason for each forecast, with the commands that help. Groups with the same reason share one entry. */
function reasonsText(groups: readonly GroupForecastAnswer[]): string {
  const reasons = new Map<string, GroupForecastAnswer[]>();
  for (const row of groups) {
    const reason = [row.detail, row.race?.detail ?? []].flat().join(' ');
    reasons.set(reason, [...(reasons.get(reason) ?? []), row]);
  }
  return lineList(
    [...reasons].flatMap(([reason, rows]) => [
      `${rows.map(groupText).join(', ')}: ${reason}`,
      ...[...new Set(rows.flatMap(({ command }) => command ?? []))].map((command) => `    ${command}`),
    ]),
  );
}

const rateText = (bytesPerSecond: number | null, missing: string): string =>
  bytesPerSecond === null ? missing : `${sizeText(bytesPerSecond)}/s`;

function loadText(paint: Paint, idcs: WhatIfAnswer['idcs']): string {
  if (idcs.every(({ masters, mastersAfter, carries }) => masters === mastersAfter && carries === 'yes'))
    return '';
  const colours = openTable({ yes: paint.good, no: paint.bad, unknown: paint.warning }, () => paint.warning);
  const rows = idcs.map((load) => [
    load.idc,
    `${load.masters} -> ${load.mastersAfter}`,
    rateText(load.bytesPerSecond, 'unknown'),
    rateText(load.bytesPerSecondAfter, 'unknown'),
    rateText(load.declaredBytesPerSecond, ''),
    rateText(load.provenBytesPerSecond, ''),
    colours[load.carries](load.carries),
  ]);
  const headings = ['IDC', 'MASTERS', 'WRITES NOW', 'AFTERWARDS', 'DECLARED', 'PROVEN', 'CARRIES IT'];
  const doubts = idcs.filter(({ carries }) => carries !== 'yes').map(({ detail }) => oneLine(detail));
  return [table(paint, headings, rows), ...doubts].join('\n');
}

function kafkaText(paint: Paint, { topics, leftOut, quorum }: KafkaForecast): string {
  const rows = topics.map(({ topic, outcome, partitions, unwritable, unreadable }) => {
    const { text, tone } = FORECAST_OUTCOMES[outcome];
    return [
      topic,
      paint[tone](text),
      partitionsText(unwritable, partitions),
      partitionsText(unreadable, partitions),
    ];
  });
  const reasons = [...groupBy(topics, ({ detail }) => detail)].map(
    ([detail, alike]) =>
      `${firstNames(
        alike.map(({ topic }) => topic),
        TOPICS_NAMED,
      )}: ${detail}`,
  );
  return [
    ...(rows.length === 0
      ? []
      : [table(paint, ['TOPIC', 'OUTCOME', 'PARTITIONS WITHOUT WRITES', 'UNREADABLE'], rows)]),
    ...(leftOut === 0 ? [] : [`and ${counted(leftOut, 'more topic')}; --limit shows them`]),
    lineList([...reasons, quorum.detail]),
  ].join('\n');
}

function answerText(paint: Paint, answer: WhatIfAnswer): string {
  const { level, verdict, tier, groups, leftOut, idcs, notes, stale, node } = answer;
  const colour = openTable(
    { ok: paint.good, warning: paint.warning, critical: paint.bad },
    () => paint.warning,
  )[level];
  const headings = ['ORDER', 'GROUP', 'OUTCOME', 'PAUSE', 'MASTER NOW', 'AFTERWARDS', 'LOST AT WORST'];
  const skipped = groups.some(({ order }) => order !== null) ? 0 : 1;
  const rows = groups.map((row) => groupRow(paint, row).slice(skipped));
  const listed = [
    ...(rows.length === 0 ? [] : [table(paint, headings.slice(skipped), rows)]),
    ...(leftOut === 0 ? [] : [`and ${counted(leftOut, 'more group')}; --limit and --search show them`]),
  ];
  const doubt = stale ? [`${node} cannot confirm that it is current; --node asks another one.`] : [];
  return [
    `${colour(oneLine(verdict))}\n${oneLine(tier.detail)}\n`,
    section(paint, 'Groups', listed.join('\n')),
    section(paint, 'Why, and what helps', reasonsText(groups)),
    ...(answer.kafka ?? []).map((one) => section(paint, `Kafka cluster ${one.name}`, kafkaText(paint, one))),
    section(paint, 'Load', loadText(paint, idcs)),
    section(paint, 'Notes', lineList([...doubt, ...notes])),
  ].join('');
}

export const capacity: Complete = (command, register) =>
  register(
    command
      .argument('[idc]', 'the IDC to show or change (default: show all IDCs)')
      .argument('[rate]', 'declare this write capacity for the IDC, such as 40MB/s', readRate)
      .option('--remove', "remove the IDC's declared capacity"),
    async (invocation, { positionals: [idc, rate], options: { remove = false } }) => {
      if (remove && (idc === undefined || rate !== undefined))
        return failed('usage', '--remove takes an IDC and no rate: pollux idc capacity IDC --remove');
      const { ask, paint } = invocation;
      // Ask what-if about a DNS outage only to get each IDC's present load: that failure moves no master.
      const answer = await ask('asking for the load', 'whatIf', {
        query: { failure: 'dnsGone', limit: '0' },
      });
      const all = answer.idcs;
      const idcs = all.filter((load) => idc === undefined || load.idc === idc);
      if (idc !== undefined && idcs.length === 0) {
        const expected = all.map((load) => load.idc).join(' | ');
        const message = `${idc} is not an IDC of this tier.`;
        return failureOutcome({
          kind: 'refused',
          node: answer.node,
          refusal: { code: 'unknownSite', message, expected },
        });
      }
      if (idc !== undefined && (remove || rate !== undefined)) return declare(invocation, idc, rate ?? null);
      return capacityOutcome(paint, idcs);
    },
  );

function capacityOutcome(paint: Paint, loads: WhatIfAnswer['idcs']): Outcome {
  const idcs = loads.map(
    ({ idc, masters, bytesPerSecond, declaredBytesPerSecond, provenBytesPerSecond }) => ({
      idc,
      masters,
      bytesPerSecond,
      declaredBytesPerSecond,
      provenBytesPerSecond,
    }),
  );
  const rows = idcs.map((load) => [
    load.idc,
    String(load.masters),
    rateText(load.bytesPerSecond, 'unknown'),
    rateText(load.declaredBytesPerSecond, ''),
    rateText(load.provenBytesPerSecond, ''),
  ]);
  return done({ idcs }, table(paint, ['IDC', 'MASTERS', 'WRITES NOW', 'DECLARED', 'PROVEN'], rows));
}

async function declare({ client, progress }: Invocation, idc: string, rate: number | null): Promise<Outcome> {
  const key = capacityKey(idc);
  const change =
    rate === null
      ? client.call('keyValueRemove', { parameters: { key } })
      : client.call('keyValueSet', { body: { key, value: String(rate) } });
  const answer = orFail(await progress.during(`changing the capacity of ${idc}`, change));
  return done(
    answer,
    `${idc} ${rate === null ? 'has no declared capacity' : `can carry ${rateText(rate, '')}`}`,
  );
}
