/**
 * `pollux idc evacuate`, `return` and `return-rule`: masters leave an IDC and come back, group by group. A drill is one such
 * evacuation or return, or a rotation of them (`rotation.ts`).
 */

import { type Command, Option } from 'commander';
import type {
  DrillDetail,
  DrillMoveAnswer,
  DrillPlanAnswer,
  DrillRequest,
  DrillSummary,
  IdcAnswer,
  ReturnRuleAnswer,
  ReturnRuleScope,
} from '../../contract/drills.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import { unknownValueText } from '../../core/primitives/unknown-values.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { follow } from '../ask.ts';
import { maxWaitOption, readDurationIn } from '../duration-options.ts';
import { readCount } from '../option-values.ts';
import { done, EXIT, failed, neverShown, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, OptionsOf } from '../register.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';
import { scopeText, timeText } from '../words.ts';
import { drainedText, evacuatedOutcome } from './drained-idc.ts';

type Outlook = NonNullable<DrillPlanAnswer['rows'][number]['move']>['after'];

/** Names a drill, such as `evacuation of idc-a` or `return to idc-a`. */
export const drillName = ({ kind, idc }: Pick<DrillSummary, 'kind' | 'idc'>): string =>
  kind === 'return' ? `return to ${idc}` : `${kind} of ${idc}`;

function paintedOutlook(paint: Paint, { state, waitCount, isUnknown }: Outlook): string {
  if (isUnknown === true) return paint.warning('unknown');
  switch (state) {
    case 'met':
      return paint.good(`met, wait ${waitCount}`);
    case 'degraded':
      return paint.warning(`degraded, wait ${waitCount}`);
    case 'blocked':
      return paint.bad('blocked');
    default:
      return paint.warning(unknownValueText(state));
  }
}

/** Formats the plan of a drill. `leavesIdc` is the IDC that is to be evacuated, or null for a return. */
function drillPlanText(paint: Paint, name: string, leavesIdc: string | null, plan: DrillPlanAnswer): string {
  const movable = plan.rows.filter(({ move }) => move !== null).length;
  const head = facts([
    ['plan for', `${name} (nothing was changed)`],
    ['groups', `${plan.rows.length + plan.leftOff}, ${movable} of those shown can be moved now`],
  ]);
  const rows = plan.rows.flatMap(({ cluster, group, from, move }) => {
    if (move === null) return [];
    const outlook = move.withoutOldIdc === null ? '' : paintedOutlook(paint, move.withoutOldIdc);
    return [
      [
        `${cluster}/${group}`,
        `${from.replica} (${from.site})`,
        `${move.to.replica} (${move.to.site})`,
        `${move.lagBytes} B`,
        paintedOutlook(paint, move.after),
        ...(leavesIdc === null ? [] : [outlook]),
        move.why,
      ],
    ];
  });
  const stuck = plan.rows
    .filter(({ problem }) => problem !== null)
    .map(({ cluster, group, problem }) => [
      `${cluster}/${group}`,
      problem?.code ?? '',
      problem?.message ?? '',
    ]);
  const waiting = plan.rows.flatMap(({ cluster, group, waitsFor }) =>
    waitsFor === null ? [] : [[`${cluster}/${group}`, waitsFor]],
  );
  const interrupted = plan.rows.flatMap(
    ({ cluster, group, interruptedTopics: { named = [], count = 0 } = {} }) =>
      count === 0 ? [] : [[`${cluster}/${group}`, firstNames(named, named.length, count)]],
  );
  const without = leavesIdc === null ? [] : [`WITHOUT ${leavesIdc}`];
  const headings = ['GROUP', 'FROM', 'TO', 'LAG', 'POLICY AFTERWARDS', ...without, 'WHY THIS ONE'];
  return [
    `${head}\n`,
    section(paint, 'MOVES', rows.length === 0 ? '' : table(paint, headings, rows)),
    section(paint, 'WAITS FIRST', waiting.length === 0 ? '' : table(paint, ['GROUP', 'WHY'], waiting)),
    section(
      paint,
      'SENDS CAN FAIL: these topics are on one broker set only, ordered, or never redirected',
      interrupted.length === 0 ? '' : table(paint, ['BROKER SET', 'TOPICS'], interrupted),
    ),
    section(paint, 'GOOD TO KNOW', lineList((plan.warnings ?? []).map((warning) => `- ${warning}`))),
    section(paint, 'CANNOT MOVE', stuck.length === 0 ? '' : table(paint, ['GROUP', 'CODE', 'WHY'], stuck)),
    plan.leftOff === 0 ? '' : `\n${plan.leftOff} more groups are not shown\n`,
  ].join('');
}

export function paintedDrillOutcome(paint: Paint, outcome: DrillSummary['outcome']): string {
  if (outcome === 'completed') return paint.good(outcome);
  return outcome === 'incomplete' ? paint.bad(outcome) : paint.warning(outcome);
}

/** Counts a drill's groups by state, such as `moved 3, waiting 2`. States without a group are left out. */
export function countsText({ counts }: Pick<DrillSummary, 'counts'>): string {
  const shown = Object.entries(counts).filter(([, count]) => count > 0);
  return shown.map(([state, count]) => `${state} ${count}`).join(', ') || 'no groups';
}

function paintedState(paint: Paint, state: DrillMoveAnswer['state']): string {
  if (state === 'moved') return paint.good(state);
  return state === 'failed' ? paint.bad(state) : paint.warning(state);
}

export function drillText(paint: Paint, drill: DrillDetail): string {
  const endWallMs = drill.endedWallMs;
  const head = facts([
    ['drill', drill.id],
    ['what', drillName(drill)],
    ['by', drill.by],
    ['limits', `${drill.parallel} groups and ${drill.resyncs} full resyncs at once`],
    ['began', timeText(drill.startedWallMs)],
    ['took', endWallMs === null ? 'not over yet' : durationText(endWallMs - drill.startedWallMs)],
    ['outcome', paintedDrillOutcome(paint, drill.outcome)],
    ['groups', countsText(drill)],
    ...(drill.abortedBy === null ? [] : [['aborted by', drill.abortedBy] as const]),
  ]);
  const rows = drill.moves.map((move) => [
    `${move.cluster}/${move.group}`,
    paintedState(paint, move.state),
    `${move.from} -> ${move.to ?? '?'}`,
    String(move.attempts),
    move.detail,
  ]);
  const troubles = drill.troubles.map(({ cluster, group, detail }) => [`${cluster}/${group}`, detail]);
  const kept = rows.length > 0 || troubles.length === 0 ? '' : table(paint, ['GROUP', 'WHY'], troubles);
  return [
    `${head}\n`,
    section(
      paint,
      'GROUPS',
      rows.length === 0 ? '' : table(paint, ['GROUP', 'STATE', 'MOVE', 'TRIES', 'DETAIL'], rows),
    ),
    section(paint, 'NOT AS ASKED', kept),
    section(paint, 'STILL IN ANOTHER IDC', lineList(drill.warnings ?? [])),
  ].join('');
}

function idcStateText(paint: Paint, { state, lost }: IdcAnswer): string {
  if (lost === true) return paint.bad('lost');
  return state === 'active' ? paint.good(state) : paint.warning(state);
}

export const idcTable = (paint: Paint, idcs: readonly IdcAnswer[]): string =>
  table(
    paint,
    ['IDC', 'STATE', 'MASTERS'],
    idcs.map((idc) => [idc.name, idcStateText(paint, idc), String(idc.masters)]),
  ) + idcs.map((idc) => drainedText(paint, idc)).join('');

export const drillLine = (paint: Paint, drill: DrillSummary): string =>
  `${drillName(drill)} by ${drill.by}: ${paintedDrillOutcome(paint, drill.outcome)}, ${countsText(drill)} (${drill.id})`;

const POLL_MS = 200;

type Following = { readonly wait: boolean; readonly maxWait: number };

type Started = { readonly kind: 'drillStarted'; readonly drillId: string };

/**
 * Follows a drill to its end, and prints the result for each group. Without `wait` it only prints the command that
 * shows the drill's progress.
 */
export async function followDrill(
  invocation: Invocation,
  started: Started,
  subject: Pick<DrillSummary, 'kind' | 'idc'>,
  { wait, maxWait: maxWaitMs }: Following,
): Promise<Outcome> {
  const { drillId } = started;
  const how = `'${commandLine('drill show', [drillId])}' follows it`;
  if (!wait) return done(started, `drill ${drillId} is under way; ${how}`);
  const abort = commandLine(subject.kind === 'evacuation' ? 'idc evacuate' : 'idc return', [subject.idc], {
    abort: true,
  });
  invocation.interruption.say(`the ${drillName(subject)} goes on in the tier; ${how}, '${abort}' ends it`);
  invocation.progress.note(`drill ${drillId} goes on if you leave; ${how}, and --abort ends it`);
  const { drill, lastFailure } = await invocation.progress.during(
    'waiting for the end of the drill',
    lastSeen(invocation, drillId, maxWaitMs),
  );
  if (drill === null || drill.outcome === 'running') {
    const message =
      drill === null
        ? neverShown(`drill ${drillId}`, maxWaitMs / 1_000, lastFailure)
        : `drill ${drillId} was still running after ${maxWaitMs / 1_000} s; it goes on by itself`;
    return {
      exit: EXIT.outcomeUnknown,
      json: { error: { code: 'outcomeUnknown', message }, started, drill },
      ...(drill === null ? {} : { shown: drillText(invocation.paint, drill) }),
      text: `pollux: ${message}\n  next: ${how}`,
    };
  }
  const shown = drillText(invocation.paint, drill);
  if (drill.outcome === 'completed' && drill.kind === 'evacuation')
    return evacuatedOutcome(invocation, drill.idc, { started, drill }, shown);
  if (drill.outcome === 'completed') return done({ started, drill }, shown);
  const message = `the ${drillName(drill)} ${earlyEndText(drill)}`;
  return {
    exit: EXIT.refused,
    json: { error: { code: drill.outcome, message }, started, drill },
    shown,
    text: `pollux: ${message}`,
  };
}

function earlyEndText(drill: DrillDetail): string {
  if (drill.outcome === 'aborted') return `was aborted by ${drill.abortedBy}: ${countsText(drill)}`;
  const paused = drill.moves.find(({ state }) => state === 'notBegun');
  return paused === undefined
    ? `is incomplete: ${countsText(drill)}; the same command tries the rest again`
    : `is ${paused.detail}; 'pollux status' says what helps, and the same command goes on with the rest`;
}

/** Polls the drill until it ends or the wait times out. `drill` is null if no node ever returned it. */
async function lastSeen(
  { client, progress }: Invocation,
  id: string,
  timeoutMs: number,
): Promise<{ readonly drill: DrillDetail | null; readonly lastFailure: AdminFailure | null }> {
  const told = new Map<string, string>();
  let drill: DrillDetail | null = null;
  let lastFailure: AdminFailure | null = null;
  const look = () => client.call('drillGet', { parameters: { id } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: timeoutMs })) {
    if (answer.ok) {
      drill = answer.value;
      for (const { cluster, group, state, from, to, detail } of drill.moves) {
        const key = `${cluster}/${group}`;
        const line = `${key}: ${state}, ${from} -> ${to ?? '?'}${detail === '' ? '' : `, ${detail}`}`;
        const isNew = told.has(key) ? told.get(key) !== line : state !== 'waiting' || detail !== '';
        if (isNew) progress.note(line);
        told.set(key, line);
      }
      if (drill.outcome !== 'running') return { drill, lastFailure };
      lastFailure = null;
    } else {
      if (drill !== null && lastFailure === null) progress.note('no node shows the drill now; asking again');
      lastFailure = answer.failure;
    }
  }
  return { drill, lastFailure };
}

/** Shows the preview, or begins the drill and follows it. */
async function beginDrill(
  invocation: Invocation,
  request: DrillRequest,
  following: Following,
): Promise<Outcome> {
  const { ask, cluster, paint } = invocation;
  const name = drillName(request);
  const answer = await ask(`asking for the ${name}`, 'drillBegin', { query: { cluster }, body: request });
  if (answer.kind === 'drillStarted') return followDrill(invocation, answer, request, following);
  const leavesIdc = request.kind === 'evacuation' ? request.idc : null;
  return done(answer, drillPlanText(paint, name, leavesIdc, answer));
}

async function abortDrill({ ask }: Invocation, idc: string): Promise<Outcome> {
  const answer = await ask('aborting', 'drillAbort', { body: { idc } });
  const text = `aborted: no further move starts, and moves whose new master is not promoted yet are rolled back; 'pollux drill list' shows the outcome`;
  return done(answer, text);
}

export const evacuate: Complete = (command, register) =>
  register(
    command
      .argument(
        '<idc>',
        'the IDC to empty; after its masters have moved, its slaves leave their sync sets unless that would block writes',
      )
      .option(
        '--plan',
        'only show where each master would go, and whether its write policy could be met there',
      )
      .addOption(
        new Option(
          '--abort',
          'abort the running evacuation or return: start no further move, and roll back each move whose new master is not promoted yet',
        ).conflicts('plan'),
      )
      .option(
        '--parallel <groups>',
        'the maximum number of groups whose masters move concurrently',
        readCount(1),
        1,
      )
      .option(
        '--resyncs <servers>',
        'the maximum number of concurrent full resyncs; while it is reached, no further group starts to move',
        readCount(1),
        1,
      )
      .option('--no-wait', 'do not wait until the work is complete')
      .addOption(maxWaitOption(3_600_000)),
    async (invocation, { positionals: [idc], options }) => {
      const { plan = false, abort, parallel, resyncs, ...following } = options;
      if (abort) return abortDrill(invocation, idc);
      return beginDrill(invocation, { kind: 'evacuation', idc, plan, parallel, resyncs }, following);
    },
  );

/** The text at the end of `pollux idc return --help`. */
const BELONGING = `
A master belongs in the IDC that it was evacuated from, or else in the one that 'pollux idc return-rule' prefers.
Groups that you name are moved regardless of their rule. After a failover, name them: the command lists them for you.`;

const HEALTHY_MS = 10_000;

const healthyOption = () =>
  new Option(
    '--healthy <duration>',
    "how long a group's servers in the IDC must be healthy before its master returns",
  )
    .argParser(readDurationIn(0, LIMITS.returnAfterMs))
    .default(HEALTHY_MS, exactDuration(HEALTHY_MS));

export const returnTo: Complete = (command, register) =>
  register(
    command
      .argument('<idc>', 'the IDC to which the masters return')
      .argument(
        '[groups...]',
        'move only the masters of these groups (default: all groups whose master belongs in this IDC)',
      )
      .option(
        '--plan',
        'only show which masters would return, and whether their write policy could be met there',
      )
      .addOption(
        new Option(
          '--abort',
          'abort the running evacuation or return: start no further move, and roll back each move whose new master is not promoted yet',
        ).conflicts('plan'),
      )
      .option('--no-moves', 'only allow masters in the IDC again, and move none of them back')
      .option(
        '--parallel <groups>',
        'the maximum number of groups whose masters move concurrently',
        readCount(1),
        1,
      )
      .option(
        '--resyncs <servers>',
        'the maximum number of concurrent full resyncs; while it is reached, no further group starts to move',
        readCount(1),
        1,
      )
      .addOption(healthyOption())
      .option('--no-wait', 'do not wait until the work is complete')
      .addOption(maxWaitOption(3_600_000))
      .addHelpText('after', BELONGING),
    async (invocation, { positionals: [idc, named], options }) => {
      const { plan = false, abort, moves, parallel, resyncs, healthy, ...following } = options;
      if (abort) return abortDrill(invocation, idc);
      const belonging = moves && named.length === 0;
      const request = {
        kind: 'return',
        idc,
        plan,
        parallel,
        resyncs,
        healthyMs: healthy,
        ...(belonging ? {} : { groups: moves ? [...named] : [] }),
      } as const;
      return beginDrill(invocation, request, following);
    },
  );

/** `pollux idc return-rule`: the preferred IDC of masters, and whether they return to it automatically. */
const ruleCommand = (command: Command) =>
  command
    .addOption(
      new Option('--all', 'the rule applies to all groups without a rule of their own').conflicts([
        'group',
        'list',
      ]),
    )
    .addOption(new Option('--group <name>', 'the rule applies to one group').conflicts('list'))
    .addOption(
      new Option('--prefer <idc>', 'the IDC in which masters should run').conflicts(['remove', 'list']),
    )
    .addOption(
      new Option(
        '--after <duration>',
        'move masters back automatically once the preferred IDC has been healthy for this long, such as 10m',
      )
        .argParser(readDurationIn(LIMITS.returnAfterAtLeastMs, LIMITS.returnAfterMs))
        .conflicts(['remove', 'list']),
    )
    .addOption(new Option('--remove', 'remove the rule').conflicts('list'))
    .option('--list', 'only list the rules');

type RuleOptions = OptionsOf<typeof ruleCommand>;

export const returnRule: Complete = (command, register) =>
  register(ruleCommand(command), async (invocation, { options }) => {
    const { list, remove, prefer, after = null } = options;
    if (list) return listRules(invocation);
    const scope = scopeOf(options);
    if (scope === null) return failed('usage', 'name the scope: --all, --group GROUP or --list');
    if (remove) return removeRule(invocation, scope);
    if (prefer === undefined) return failed('usage', 'name the change: --prefer IDC or --remove');
    return setRule(invocation, scope, prefer, after);
  });

function scopeOf({ all, group }: RuleOptions): ReturnRuleScope | null {
  if (all) return { kind: 'all' };
  return group === undefined ? null : { kind: 'group', group };
}

const ruleRow = ({ scope, preferredIdc, returnAfterMs }: ReturnRuleAnswer): string[] => [
  scopeText(scope),
  preferredIdc,
  returnAfterMs === null ? "by 'pollux idc return'" : `after ${durationText(returnAfterMs)} of health`,
];

async function listRules({ ask, paint }: Invocation): Promise<Outcome> {
  const answer = await ask('asking for the rules', 'returnRuleList', {});
  const { rules } = answer;
  if (rules.length === 0) return done(answer, 'no IDC is preferred');
  return done(answer, table(paint, ['SCOPE', 'PREFERRED', 'COMES BACK'], rules.map(ruleRow)));
}

async function setRule(
  { ask, cluster }: Invocation,
  scope: ReturnRuleScope,
  preferredIdc: string,
  returnAfterMs: number | null,
): Promise<Outcome> {
  const answer = await ask('setting the rule', 'returnRuleSet', {
    query: { cluster },
    body: { scope, preferredIdc, returnAfterMs },
  });
  const how =
    returnAfterMs === null
      ? "'pollux idc return' brings masters back"
      : `masters come back by themselves after ${durationText(returnAfterMs)} of health`;
  return done(answer, `${preferredIdc} is preferred; ${how}`);
}

async function removeRule({ ask, cluster }: Invocation, scope: ReturnRuleScope): Promise<Outcome> {
  const answer = await ask('removing the rule', 'returnRuleRemove', { query: { cluster }, body: { scope } });
  return done(answer, 'the rule is gone');
}
