/**
 * `pollux group adopt`: takes over the masters that Redis Sentinels monitor, or with `--plan` only says what that would
 * mean. All masters are planned before the first is adopted, so that an unsuitable master is found before anything is
 * changed.
 */

import { Command, InvalidArgumentError } from 'commander';
import type { AdoptionAnswer, AdoptionPlanAnswer, AdoptionRequest } from '../../contract/adoption.ts';
import type { AccessRequest } from '../../contract/group-access.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import { commandFor, commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { accessField, readAccess, readSentinelLogins } from '../access-options.ts';
import { maxWaitOption } from '../duration-options.ts';
import { settingsIn, USE_QUESTION } from '../group-settings.ts';
import { collect, type Pair, readPlace } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { type CommandLine, extend, type Invocation, type OptionsOf, type Subcommand } from '../register.ts';
import { facts, oneLine, type Paint, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';
import { adoptionSummary } from './adoption-summary.ts';
import {
  type GroupTerms,
  groupTermsOf,
  type PlannedGroup,
  planText,
  waitUntilActive,
  withGroupTerms,
} from './group-add.ts';

/** The plan for adopting one master. `master` is the name under which the Sentinels monitor it. */
type Planned = { readonly master: string; readonly answer: AdoptionPlanAnswer };

/**
 * The warning that is printed before a takeover. pollux cannot check the clients' configuration, and a client that
 * lacks the nodes' addresses keeps working until its connection breaks.
 */
const BOTH_LISTS = [
  'Every application needs both address lists before the takeover: those of the Sentinels and those of the nodes.',
  'Afterwards the Sentinels do not know the master, and an application with only their addresses cannot reconnect.',
];

/** The plan of a takeover: the IDC of each server, and the commands that each Sentinel will receive. */
function adoptionPlanText(
  { paint, cluster }: Invocation,
  { master, answer }: Planned,
  options: Options,
): string {
  const { adoption, plan, fit } = answer;
  const group = {
    ...adoption,
    kind: 'redis',
    timeFenceSeconds: settingsIn(options).timeFenceSeconds,
    name: `${cluster}/${adoption.group}`,
  };
  const servers =
    plan === null ? watchedText(paint, group, answer) : planText(paint, group, { ...plan, fit });
  return [
    servers,
    section(paint, 'PLACED', placeTable(paint, adoption)),
    section(paint, 'SENTINELS', sentinelTable(paint, adoption)),
    section(paint, "THE SENTINELS' SETTINGS", settingTable(paint, master, adoption)),
    section(paint, 'TO PUT IT BACK', undoLines(adoption).join('\n')),
    section(paint, 'FOUND AT THE SENTINELS', findingLines(paint, adoption)),
  ].join('');
}

function watchedText(paint: Paint, { name }: PlannedGroup, { adoption, fit }: AdoptionPlanAnswer): string {
  const head = facts([
    ['plan for', `${name}, watched only (nothing is changed on any server, no Sentinel is told anything)`],
    ['fit', fit ? paint.good(yesNo(true)) : paint.bad('no, see what was found')],
    ['master now', adoption.master],
  ]);
  return `${head}\n`;
}

const REASONS = openTable(
  { site: '--site', addressRange: 'address range', declared: 'declared before' },
  String,
);

const placeTable = (paint: Paint, { servers, master }: AdoptionAnswer): string =>
  table(
    paint,
    ['REPLICA', 'ADDRESS', 'NOW', 'SITE', 'BY'],
    servers.map(({ replica, address, site, placedBy }) => [
      replica,
      address,
      address === master ? 'master' : 'slave',
      site,
      REASONS[placedBy],
    ]),
  );

const sentinelTable = (paint: Paint, { sentinels }: AdoptionAnswer): string =>
  table(
    paint,
    ['SENTINEL', 'ID', 'IS TOLD'],
    sentinels.map(({ address, id, told }) => [address, id.slice(0, 8), told.join('; ') || 'nothing']),
  );

/**
 * A table of the Sentinels' settings and what each becomes in pollux. If the Sentinels disagree on a setting, each
 * value gets a row.
 */
function settingTable(paint: Paint, master: string, { group, masterName, settings }: AdoptionAnswer): string {
  const rows = settings.flatMap(({ name, values, becomes }) => {
    const [first = '(cannot be read)', ...others] = values.map(({ value, sentinels }) =>
      values.length === 1 ? value : `${value || 'none'} at ${sentinels.join(', ')}`,
    );
    return [[name, first, becomes], ...others.map((other) => ['', other, ''])];
  });
  const naming = ['name', master, `group ${group}; clients ask for ${masterName}`];
  return table(paint, ['SETTING', 'THERE', 'HERE'], [naming, ...rows]);
}

/** The commands that make each Sentinel watch a master again. */
export function putBackLines(
  sentinels: readonly { readonly address: string; readonly putBack: readonly string[] }[],
): readonly string[] {
  const lines = sentinels.flatMap(({ address, putBack }) => [
    `on ${address}:`,
    ...putBack.map((command) => `  ${command}`),
  ]);
  if (lines.length === 0) return [];
  const scripts = lines.some((line) => / (notification|client-reconfig)-script /.test(line))
    ? ['a Sentinel takes scripts only from its file, unless it has deny-scripts-reconfig no']
    : [];
  return [
    ...lines.map(oneLine),
    'and auth-user and auth-pass there, where the servers ask for them',
    ...scripts,
  ];
}

const undoLines = ({ sentinels }: AdoptionAnswer): readonly string[] =>
  putBackLines(sentinels.filter(({ told }) => told.length > 0));

const findingLines = (paint: Paint, { findings }: AdoptionAnswer): string =>
  findings
    .map(({ code, message, forbids }) => {
      const mark = forbids === 'nothing' ? paint.warning('-') : paint.bad('!');
      const still = forbids === 'takeover' ? ', it can be watched all the same' : '';
      return `${mark} ${oneLine(message)} (${code}${still})`;
    })
    .join('\n');

const adoptCommand = () =>
  extend(
    new Command('adopt')
      .description('take over masters from Redis Sentinel without restarting any server; try --plan first')
      .requiredOption(
        '--sentinel <host:port>',
        'the address of one Sentinel; pollux discovers the other Sentinels through it',
      )
      .option(
        '--master <name>',
        'the name under which the Sentinels monitor a master that is to be taken over, repeatable (default: all masters)',
        collect((text) => text),
      )
      .option(
        '--as <master=group>',
        "give a master's group another name, repeatable; clients keep using the master's name",
        collect(readGroupName),
      )
      .option(
        '--site <address=idc>',
        "the IDC of a server (HOST:PORT) or of a host (HOST), repeatable (default: looked up in addressRanges of the nodes' configuration)",
        collect(readPlace),
      ),
    (command) => withGroupTerms(command, 'change'),
  )
    .option(
      '--logins-from <file>',
      "take each master's login from the auth-pass and auth-user lines of a Sentinel's configuration file",
    )
    .option(
      '--details',
      `show the whole plan of each master, even if there are more than ${DETAILED_PLANS} masters`,
    )
    .option('--watch-only', 'only monitor the masters; the Sentinels stay in control and are not changed')
    .option(
      '--plan',
      'only show what would change on servers and Sentinels, and which failures the layout survives',
    )
    .option('--no-wait', 'do not wait until each group is active')
    .addOption(maxWaitOption(60_000, 'the maximum time to wait until each group is active'))
    .addHelpText(
      'after',
      `\n${BOTH_LISTS.join('\n')}\nAn omitted setting comes from the watched group, from the Sentinels, or from the defaults of 'group add'.`,
    );

type GivenOptions = OptionsOf<typeof adoptCommand> & GroupTerms;

/** The options, with the content of the files that they name. */
type Options = GivenOptions & { readonly accessOf: (master: string | null) => AccessRequest };

/** A plan for more masters than this shows each master's details only with `--details`. */
const DETAILED_PLANS = 3;

/** Parses `MASTER=GROUP`. It splits at the last `=`, because only the master's name may contain one. */
function readGroupName(text: string): Pair {
  const [, master, group] = /^(.+)=([\w.-]+)$/.exec(text) ?? [];
  if (master !== undefined && group !== undefined) return [master, group];
  throw new InvalidArgumentError(
    'The form is MASTER=GROUP, and GROUP has letters, digits, dots, underscores or hyphens.',
  );
}

export const groupAdopt: Subcommand = (register) => register(adoptCommand(), adoptMasters);

const requestOf = (
  master: string,
  name: string | undefined,
  options: Options,
  plan: boolean,
): AdoptionRequest => ({
  sentinel: options.sentinel,
  master,
  name,
  sites: Object.fromEntries(options.site ?? []),
  ...groupTermsOf(options),
  ...accessField(options.accessOf(master)),
  owner: options.owner,
  plan,
});

const isAboutName = (failure: AdminFailure): boolean =>
  failure.kind === 'refused' &&
  failure.refusal.field === 'master' &&
  ['invalidRequest', 'duplicateName'].includes(failure.refusal.code);

async function withFilesRead(given: GivenOptions): Promise<Options> {
  const access = await readAccess(given);
  const logins = given.loginsFrom === undefined ? null : await readSentinelLogins(given.loginsFrom);
  const accessOf = (master: string | null): AccessRequest =>
    master === null
      ? { ...(access.tls !== undefined && { tls: access.tls }) }
      : { ...access, ...logins?.get(master) };
  return { ...given, accessOf };
}

async function adoptMasters(invocation: Invocation, line: CommandLine<[], GivenOptions>): Promise<Outcome> {
  const options = await withFilesRead(line.options);
  const masters = await mastersOf(invocation, options);
  if ('exit' in masters) return masters;
  const names = new Map(options.as);
  const stray = [...names.keys()].find((master) => !masters.includes(master));
  if (stray !== undefined)
    return failed('usage', oneLine(`--as names ${stray}, and the masters are ${masters.join(', ')}`));
  const plans: Planned[] = [];
  const leftOut: { readonly master: string; readonly why: string }[] = [];
  for (const master of masters) {
    const asked = await askToAdopt(invocation, requestOf(master, names.get(master), options, true));
    if (!asked.ok) {
      const outcome = failureOutcome(asked.failure);
      if (masters.length === 1 || !isAboutName(asked.failure))
        return { ...outcome, text: `${outcome.text}\n  master: ${oneLine(master)}; nothing was changed` };
      leftOut.push({ master, why: outcome.text });
      continue;
    }
    if (asked.value.kind !== 'plan') continue;
    if (options.master === undefined && !names.has(master) && isDeclared(asked.value))
      invocation.progress.note(`${master}: left out, a group of that name is there already`);
    else plans.push({ master, answer: asked.value });
  }
  const outcome = await followPlans(invocation, options, plans);
  if (leftOut.length === 0) return outcome;
  const text = leftOut
    .map(({ master, why }) => `${why}\n  master: ${oneLine(master)}; it stays with its Sentinels`)
    .join('\n');
  const json = Object.assign({ leftOut }, outcome.json);
  if (outcome.exit !== EXIT.done) return { ...outcome, json, text: `${text}\n${outcome.text}` };
  return { exit: EXIT.refused, json, text, ...(plans.length > 0 && { shown: outcome.text }) };
}

function plansText(
  invocation: Invocation,
  options: Options,
  planned: readonly Planned[],
  first: readonly string[],
): string {
  const { paint } = invocation;
  const asks = options.isUseOpen && !options.watchOnly;
  const notes =
    section(paint, 'QUEUE OR CACHE', asks ? USE_QUESTION.join('\n') : '') +
    section(paint, 'BEFORE THE TAKEOVER', first.join('\n'));
  const details = (): string => planned.map((one) => adoptionPlanText(invocation, one, options)).join('\n');
  if (planned.length === 1) return details() + notes;
  const summary = adoptionSummary(
    paint,
    planned.map(({ answer }) => answer),
    settingsIn(options).timeFenceSeconds,
  );
  const isDetailed = options.details === true || planned.length <= DETAILED_PLANS;
  return `${summary}${notes}\n${isDetailed ? details() : '--details shows what changes on each server and Sentinel; --master NAME shows it for one master.'}`;
}

/** Shows the plans, or carries them out if none has a problem and `--plan` was not given. */
async function followPlans(
  invocation: Invocation,
  options: Options,
  planned: readonly Planned[],
): Promise<Outcome> {
  const plans = planned.map(({ answer }) => answer);
  if (plans.length === 0) return done({ plans }, 'every master is a group already');
  const twice = plans
    .map(({ adoption }) => adoption.group)
    .find((group, at, all) => all.indexOf(group) !== at);
  if (twice !== undefined)
    return failed('usage', `two masters would become group ${twice}; give one another name with --as`);
  const addresses = plans.flatMap(({ adoption }) => adoption.servers.map(({ address }) => address));
  for (const [place] of options.site ?? []) {
    const isUsed = addresses.some(
      (address) => `${address}:`.startsWith(`${place}:`) || splitAddress(address).host === place,
    );
    if (!isUsed) invocation.progress.note(`--site ${place}: none of these servers has that address`);
  }
  const first = options.watchOnly ? [] : BOTH_LISTS;
  const shown = plansText(invocation, options, planned, first);
  const unfit = plans.filter(({ fit }) => !fit).map(({ adoption }) => adoption.group);
  if (unfit.length > 0) {
    const text = `pollux: ${unfit.join(', ')} cannot be taken over like this; nothing was changed. Repair what was found, then plan again`;
    return { exit: EXIT.refused, json: { plans }, shown, text };
  }
  if (options.plan) return done({ plans }, shown);
  for (const line of first) invocation.progress.note(line);
  return adoptAll(invocation, options, planned);
}

/** True if the master is already a managed or watch-only group, as after an earlier run of this command. */
const isDeclared = ({ adoption: { findings } }: AdoptionPlanAnswer): boolean =>
  findings.some(({ code }) => code === 'declaredAlready');

const askToAdopt = ({ client, cluster, progress }: Invocation, body: AdoptionRequest) =>
  progress.during(
    oneLine(body.plan ? `looking at ${body.master}` : `taking ${body.master} over`),
    client.call('groupAdopt', { query: { cluster }, body }),
  );

async function mastersOf(
  { ask }: Invocation,
  { master, sentinel, accessOf }: Options,
): Promise<readonly string[] | Outcome> {
  if (master !== undefined) return [...new Set(master)];
  const { masters, leftOff } = await ask('asking the Sentinel', 'sentinelMasters', {
    body: { sentinel, ...accessField(accessOf(null)) },
  });
  if (masters.length > 0 && leftOff === 0) return masters;
  const text =
    masters.length === 0
      ? `Sentinel ${sentinel} watches no master`
      : `Sentinel ${sentinel} watches ${masters.length + leftOff} masters, which is too many at once: name some with --master`;
  return { exit: EXIT.refused, json: { masters, leftOff }, text: `pollux: ${text}` };
}

/** The notes that are printed after an adoption, for an operator who did not read the plan. */
const notesOn = ({ group, masterName = group, settings = [], findings }: AdoptionAnswer): string[] => [
  ...(masterName === group ? [] : [`clients ask for ${masterName}`]),
  ...settings
    .filter(({ name }) => name === 'down-after-milliseconds')
    .map(({ name, becomes }) => `${name} has become ${becomes}`),
  ...findings.map(({ message }) => message),
];

function interruptedText(cluster: string, name: string, notBegun: number): string {
  const show = commandFor({ cluster, name }, 'group show');
  const release = commandFor({ cluster, name }, 'group release');
  const rest = notBegun === 0 ? '' : `; not begun: ${counted(notBegun, 'further master')}`;
  return `the adoption of ${name} goes on in the tier; '${show}' follows it, '${release}' gives its servers back${rest}`;
}

/** Adopts the masters one at a time, and stops at the first failure. */
async function adoptAll(
  invocation: Invocation,
  options: Options,
  plans: readonly Planned[],
): Promise<Outcome> {
  const { cluster, progress } = invocation;
  const adopted: unknown[] = [];
  const late: string[] = [];
  for (const {
    master,
    answer: { adoption },
  } of plans) {
    const { group, sentinels } = adoption;
    invocation.interruption.say(interruptedText(cluster, group, plans.length - adopted.length - 1));
    const answer = await askToAdopt(
      invocation,
      requestOf(master, group === master ? undefined : group, options, false),
    );
    if (!answer.ok) {
      const outcome = failureOutcome(answer.failure);
      const taken = plans.slice(0, adopted.length).map((one) => one.answer.adoption.group);
      const before = taken.length === 0 ? [] : [`taken over before that: ${taken.join(', ')}`];
      const unknown =
        answer.failure.kind === 'outcomeUnknown' && !options.watchOnly
          ? [
              `'${commandLine('group show', [group], { cluster })}' tells whether it is declared; if it is not:`,
              ...undoLines(adoption),
            ]
          : [];
      return { ...outcome, text: [outcome.text, ...unknown, ...before].join('\n') };
    }
    const told = options.watchOnly
      ? 'watched'
      : `${sentinels.length} ${sentinels.length === 1 ? 'Sentinel was' : 'Sentinels were'} told, declared`;
    for (const note of [told, ...notesOn(answer.value.adoption)]) progress.note(oneLine(`${group}: ${note}`));
    if (!options.wait) {
      adopted.push({ committed: answer.value });
      continue;
    }
    const waiting = waitUntilActive(invocation, group, options.maxWait);
    const end = await progress.during(`waiting until ${group} is active`, waiting);
    if (end.kind === 'late') late.push(group);
    adopted.push({ committed: answer.value, group: end.group });
  }
  const names = plans.map(({ answer }) => `${cluster}/${answer.adoption.group}`).join(', ');
  if (late.length > 0) {
    const text = `pollux: declared, and not active in time: ${late.join(', ')}; they go on by themselves\n  next: 'pollux group show NAME' says what each waits for`;
    return { exit: EXIT.outcomeUnknown, json: { adopted }, text };
  }
  if (options.watchOnly) return done({ adopted }, `watched beside the Sentinels: ${names}`);
  return done({ adopted }, `taken over${options.wait ? ' and active' : ''}: ${names}`);
}
