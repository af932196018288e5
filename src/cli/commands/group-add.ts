/**
 * `pollux group add`: declares servers as one group, or with `--plan` only says what that would mean. The plan, the
 * options and the wait for the group's first master are shared with `group adopt` and `group take`.
 */

import { Command, Option } from 'commander';
import type {
  GroupAddAnswer,
  GroupDeclarationRequest,
  GroupDetail,
  GroupPlanAnswer,
} from '../../contract/groups.ts';
import { commandFor, commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { GROUP_DEFAULTS } from '../../core/primitives/limits.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { type AccessOptions, accessField, readAccess, withAccessOptions } from '../access-options.ts';
import { follow } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { settingsIn, USE_QUESTION, withSettings } from '../group-settings.ts';
import { collect, type Pair, readPair, readReplica } from '../option-values.ts';
import { done, EXIT, failureOutcome, type Outcome } from '../outcome.ts';
import { type CommandLine, extend, type Invocation, type OptionsOf, type Subcommand } from '../register.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';
import { isServing, NO_MASTER_YET, phaseText, yesNo } from '../words.ts';
import { groupText } from './group-show.ts';

export type PlannedGroup = {
  readonly name: string;
  readonly kind: string;
  readonly policy: string;
  readonly onShortage: string;
  /** The master's `min-replicas-max-lag` in seconds, 0 for off, or undefined if the nodes choose the value. */
  readonly timeFenceSeconds?: number | undefined;
  readonly isUseOpen?: true | undefined;
};

/** What was found on each server, what would change there, and which failures the group survives. */
export function planText(paint: Paint, group: PlannedGroup, plan: GroupPlanAnswer): string {
  const head = facts([
    ['plan for', `${group.name} (nothing was changed)`],
    ['fit', plan.fit ? paint.good('yes') : paint.bad('no, see the problems below')],
    ['first master', plan.master ?? paint.bad('none can be named')],
    ['acknowledgements to wait for', String(plan.waitCount)],
  ]);
  return [
    `${head}\n`,
    section(paint, 'SERVERS', serverTable(paint, plan)),
    section(paint, 'WOULD CHANGE', changeLines(plan)),
    section(paint, 'PROBLEMS', findingLines(paint.bad('!'), problemsOf(plan))),
    section(paint, 'WARNINGS', findingLines(paint.warning('!'), plan.warnings)),
    section(
      paint,
      `SURVIVES, with the policy ${group.policy}, on shortage ${group.onShortage}`,
      survivalTable(paint, plan),
    ),
    section(paint, 'WITHOUT A MAJORITY OF THE NODES', lineList(withoutMajorityLines(group, plan))),
    section(paint, 'QUEUE OR CACHE', group.isUseOpen && group.kind === 'redis' ? lineList(USE_QUESTION) : ''),
  ].join('');
}

/**
 * Explains what the group does if the nodes lose their majority, when only an operator can lift its time fence.
 */
export function withoutMajorityLines(
  { kind, timeFenceSeconds }: Pick<PlannedGroup, 'kind' | 'timeFenceSeconds'>,
  plan: GroupPlanAnswer,
): string[] {
  const slaves = plan.servers.length - 1;
  const needed = Math.min(plan.waitCount, slaves);
  if (needed <= 0) return ['Nothing fails over. The master needs no slave, and goes on taking writes.'];
  const waits = [
    'Nothing fails over, and the sync set cannot change, also with --on-shortage degrade.',
    `Writes need up to ${needed} of ${counted(slaves, 'slave')}. With fewer, none is acknowledged. A slave that restarts stays out.`,
  ];
  if (kind !== 'redis') return waits;
  if (timeFenceSeconds === 0)
    return [
      ...waits,
      'The time fence is off: clients that do not wait go on writing, and a failover can lose all that a cut-off master took.',
    ];
  const fence =
    timeFenceSeconds === undefined
      ? 'Unless its time fence is off'
      : `By its time fence of ${timeFenceSeconds} s`;
  return [
    ...waits,
    `${fence}, the master then refuses all writes (NOREPLICAS), also of clients that do not wait.`,
    "--time-fence off keeps those writing, at the risk of losing their writes. During the outage, 'pollux group lift-fence' does that.",
  ];
}

/** Problem codes that mean that only a server's `INFO` was read, so that its settings are unknown. */
const SETTINGS_UNREAD = ['versionTooOld', 'commandMissing', 'commandForbidden', 'managedService'];

const isUnread = ({ problems }: { readonly problems: readonly { readonly code: string }[] }): boolean =>
  problems.some(({ code }) => SETTINGS_UNREAD.includes(code));

export function serverTable(paint: Paint, plan: GroupPlanAnswer): string {
  return table(
    paint,
    [
      'REPLICA',
      'SITE',
      'ADDRESS',
      'VERSION',
      'ROLE',
      'OFFSET',
      'KEYS',
      'PERSISTENCE',
      'CONFIG FILE',
      'PREPARED',
    ],
    plan.servers.map(({ replica, site, address, inspection, error }) =>
      inspection === null
        ? [
            replica,
            site,
            address,
            paint.bad(error === null ? 'did not answer' : 'unknown'),
            '',
            '',
            '',
            '',
            '',
            '',
          ]
        : [
            replica,
            site,
            address,
            inspection.version,
            inspection.report.role,
            inspection.report.offset,
            inspection.keys,
            isUnread(inspection) ? 'unknown' : inspection.persistence,
            inspection.configFile ?? paint.bad('none'),
            yesNo(inspection.prepared),
          ],
    ),
  );
}

export function changeLines(plan: GroupPlanAnswer): string {
  return plan.servers
    .filter(({ inspection }) => inspection !== null && !isUnread(inspection))
    .map(({ replica, inspection }) => {
      const changes = inspection?.changes ?? [];
      if (changes.length === 0) return `${replica}: nothing`;
      return lineList([`${replica}:`, ...changes.map((change) => `  - ${change}`)]);
    })
    .join('\n');
}

/** The problems of the whole group and those of its servers. */
export const problemsOf = (plan: GroupPlanAnswer): GroupPlanAnswer['problems'] => [
  ...plan.problems,
  ...plan.servers.flatMap(({ replica, inspection }) =>
    (inspection?.problems ?? []).map((problem) => ({ replica, ...problem })),
  ),
];

export function findingLines(mark: string, findings: GroupPlanAnswer['problems']): string {
  const lines = findings.map(
    ({ replica, code, message }) => `${mark} ${replica ?? 'the group'}: ${message} (${code})`,
  );
  return lineList([...new Set(lines)]);
}

/** Says first whether writes stop, because "zero loss" alone reads as harmless. */
function outcomeText(paint: Paint, { outcome, writesStop }: GroupPlanAnswer['survives'][number]): string {
  if (writesStop && outcome === 'zeroLoss') return paint.bad('WRITES STOP, zero loss');
  if (writesStop && outcome === 'shortage') return paint.bad('WRITES STOP');
  if (!writesStop && outcome === 'shortage') return paint.warning('writes go on, degraded');
  if (!writesStop && outcome === 'stop') return paint.warning('writes go on, no failover');
  const words = openTable(
    {
      zeroLoss: paint.good('zero loss'),
      writesGoOn: paint.good('writes go on'),
      shortage: paint.warning('shortage'),
      stop: paint.bad('WRITES STOP, operator decides'),
      loss: paint.bad('LOSS'),
    },
    (unknown) => paint.warning(unknown),
  );
  return words[outcome];
}

export function survivalTable(paint: Paint, plan: GroupPlanAnswer): string {
  if (plan.survives.length === 0) return '';
  if (plan.servers.some(({ error }) => error !== null))
    return 'not known, because a server could not be inspected';
  return table(
    paint,
    ['LOST', 'OUTCOME', 'WHY'],
    plan.survives.map((row) => [row.failure, outcomeText(paint, row), row.detail]),
  );
}

/** The options that `group add` and `group adopt` share, apart from the settings of `group-settings.ts`. */
export type GroupTerms = AccessOptions & {
  /** Neither `--use` nor any of the settings that it stands for was given. */
  readonly isUseOpen?: true;
  readonly owner?: string;
  readonly label?: readonly Pair[];
  readonly watchOnly?: boolean;
  readonly alignSettings?: boolean;
};

export const alignOption = () =>
  new Option(
    '--align-settings',
    "copy the master's Redis settings to the other servers, both at run time and into their configuration files",
  );

export const withGroupTerms = (command: Command, use: 'declaration' | 'change' = 'declaration') =>
  withAccessOptions(withSettings(command, use))
    .addOption(alignOption())
    .option('--owner <text>', 'the responsible team or person')
    .option('--label <name=value>', 'a label of your choice, repeatable', collect(readPair));

/** Converts the options of `withGroupTerms` into the fields of the HTTP request. */
export const groupTermsOf = (options: GroupTerms) => ({
  watchOnly: options.watchOnly ?? false,
  ...settingsIn(options),
  alignSettings: options.alignSettings,
  owner: options.owner ?? '',
  labels: Object.fromEntries(options.label ?? []),
});

export const POLL_MS = 200;

type Waited =
  | { readonly kind: 'active'; readonly group: GroupDetail }
  /** The wait timed out. `group` is the last answer, if there was one. */
  | { readonly kind: 'late'; readonly group: GroupDetail | null; readonly failure: AdminFailure | null };

/**
 * Follows a group that was just declared until it has an active master, and prints each phase. A failed request does
 * not end the wait, because the nodes continue to set the group up.
 */
export async function waitUntilActive(
  { client, cluster, progress }: Invocation,
  name: string,
  timeoutMs: number,
): Promise<Waited> {
  let group: GroupDetail | null = null;
  let failure: AdminFailure | null = null;
  let shown = '';
  const look = () => client.call('groupGet', { parameters: { group: name }, query: { cluster } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: timeoutMs })) {
    if (answer.ok) {
      group = answer.value;
      failure = null;
      if (isServing(group)) return { kind: 'active', group };
      const state = [
        group.phase.kind === 'active' ? NO_MASTER_YET : phaseText(group.phase),
        ...group.alerts.map(({ message }) => message),
      ].join('; ');
      if (state !== shown) progress.note(`${name}: ${state}`);
      shown = state;
    } else failure = answer.failure;
  }
  return { kind: 'late', group, failure };
}

export type WaitOptions = { readonly wait: boolean; readonly maxWait: number };

const addCommand = () =>
  extend(
    new Command('add')
      .description('declare servers as a broker group, and start managing them; try --plan first')
      .argument('<group>')
      .addOption(
        new Option(
          '--server <server>',
          'a server of the group, master included, repeatable: [ID=]HOST:PORT@SITE[,priority=N][,replication=HOST:PORT][,announced=HOST:PORT]',
        )
          .argParser(collect(readReplica))
          .makeOptionMandatory(),
      )
      .addOption(
        new Option(
          '--kind <kind>',
          'the kind of servers: redis for Redis, or http for brokers that send HTTP heartbeats',
        )
          .choices(['redis', 'http'])
          .default('redis'),
      ),
    withGroupTerms,
  )
    .option(
      '--preferred-master <id>',
      'the server that becomes the first master (default: the current master, or the server that holds the data)',
    )
    .option('--watch-only', 'only monitor the group while something else manages it; no server is changed')
    .option('--plan', 'only show what would change on each server, and which failures the layout survives')
    .option('--no-wait', 'do not wait until the group is active')
    .addOption(maxWaitOption(60_000, 'the maximum time to wait until the group is active'));

type Options = OptionsOf<typeof addCommand> & GroupTerms;

export const groupAdd: Subcommand = (register) => register(addCommand(), addGroup);

function declarationOf(name: string, options: Options): GroupDeclarationRequest {
  return {
    name,
    kind: options.kind,
    replicas: options.server,
    preferredMaster: options.preferredMaster ?? null,
    ...groupTermsOf(options),
    plan: options.plan ?? false,
  };
}

async function addGroup(
  invocation: Invocation,
  { positionals: [name], options }: CommandLine<[group: string], Options>,
): Promise<Outcome> {
  const { ask, cluster } = invocation;
  const body = { ...declarationOf(name, options), ...accessField(await readAccess(options)) };
  const answer = await ask('looking at the servers', 'groupAdd', { query: { cluster }, body });
  const terms = { ...GROUP_DEFAULTS, ...options, ...settingsIn(options) };
  return addedOutcome(invocation, { name, ...options }, terms, answer);
}

/** Shows the plan, or follows the group until it is active. */
export async function addedOutcome(
  invocation: Invocation,
  { name, wait, maxWait: maxWaitMs }: WaitOptions & { readonly name: string },
  terms: Omit<PlannedGroup, 'name'>,
  answer: GroupAddAnswer,
): Promise<Outcome> {
  const { cluster, paint } = invocation;
  if (answer.kind === 'plan') {
    const { plan } = answer;
    const shown = planText(paint, { ...terms, name: `${cluster}/${name}` }, plan);
    if (plan.fit) return done(answer, shown);
    const text = 'pollux: the group cannot be managed like this; repair the problems above, then plan again';
    return { exit: EXIT.refused, json: answer, shown, text };
  }
  if (!wait) {
    return done(
      answer,
      `group ${cluster}/${name} is declared; '${commandLine('group show', [name], { cluster })}' follows it`,
    );
  }
  return waited(invocation, name, maxWaitMs, answer);
}

async function waited(
  invocation: Invocation,
  name: string,
  maxWaitMs: number,
  committed: GroupAddAnswer,
): Promise<Outcome> {
  const { cluster, paint, progress } = invocation;
  const show = commandFor({ cluster, name }, 'group show');
  const release = commandFor({ cluster, name }, 'group release');
  invocation.interruption.say(
    `${name} is declared, and the tier goes on setting it up; '${show}' follows it, '${release}' gives its servers back`,
  );
  progress.note(`${name}: declared`);
  const end = await progress.during(
    `waiting until ${name} is active`,
    waitUntilActive(invocation, name, maxWaitMs),
  );
  if (end.kind === 'active') {
    const text = `group ${cluster}/${name} is active\n\n${groupText(paint, end.group)}`;
    return done({ committed, group: end.group }, text);
  }
  const why = end.failure === null ? '' : `\n${failureOutcome(end.failure).text}`;
  const message = `group ${cluster}/${name} is declared and was not active within ${maxWaitMs / 1_000} s; it goes on by itself`;
  return {
    exit: EXIT.outcomeUnknown,
    json: { error: { code: 'outcomeUnknown', message }, committed, group: end.group },
    text: `pollux: ${message}${why}\n  next: '${commandLine('group show', [name], { cluster })}' says what it waits for`,
  };
}
