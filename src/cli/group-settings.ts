/**
 * The settings of a broker group as options, in one table: `group add`, `adopt` and `set` take them, and `group show`
 * prints them.
 */

import { type Command, Option } from 'commander';
import { ON_SHORTAGE, USERS_IN, WRITE_POLICIES } from '../contract/choices.ts';
import type { GroupSettingsAnswer } from '../contract/groups.ts';
import { durationText } from '../core/primitives/figure-text.ts';
import { DEFAULT_BUSY_TIMEOUT_MS, GROUP_DEFAULTS, LIMITS } from '../core/primitives/limits.ts';
import { exactDuration } from '../core/primitives/quantities.ts';
import { detectionOption, readDurationIn, readTimeFence } from './duration-options.ts';
import type { AnyCommand } from './register.ts';
import { timeFenceText } from './words.ts';

type Setting<Value> = {
  readonly title: string;
  readonly option: () => Option;
  readonly text: (value: Value) => string;
  /** The default as it is typed, if that differs from its value. */
  readonly shownDefault?: string;
};

type Values = { [Name in keyof Required<GroupSettingsAnswer>]: NonNullable<GroupSettingsAnswer[Name]> };

const SETTINGS: { readonly [Name in keyof Values]: Setting<Values[Name]> } = {
  policy: {
    title: 'policy',
    option: () =>
      new Option(
        '--policy <policy>',
        'how many slaves, and in which IDCs, must hold a write before it is acknowledged',
      ).choices(WRITE_POLICIES),
    text: (policy) => policy,
  },
  onShortage: {
    title: 'on shortage',
    option: () =>
      new Option(
        '--on-shortage <action>',
        'what happens when too few slaves are left for the policy: block stops acknowledging writes, and degrade acknowledges them with the slaves that remain',
      ).choices(ON_SHORTAGE),
    text: (action) => action,
  },
  timeFenceSeconds: {
    title: 'time fence',
    option: () =>
      new Option(
        '--time-fence <duration|off>',
        'a master that has too few responding slaves for this long, such as 3s, refuses all writes (Redis min-replicas-max-lag, error NOREPLICAS); with --on-shortage degrade, pollux lets it take writes again, but only while a majority of the pollux nodes is up',
      ).argParser(readTimeFence),
    text: timeFenceText,
    shownDefault: exactDuration(GROUP_DEFAULTS.timeFenceSeconds * 1_000),
  },
  detectionMs: {
    title: 'detection',
    option: () =>
      detectionOption(
        `how long a master may be silent before it is suspected to be down; if left at ${exactDuration(GROUP_DEFAULTS.detectionMs)}, pollux waits less than this for a dead host, and longer for a busy master`,
      ),
    text: durationText,
    shownDefault: exactDuration(GROUP_DEFAULTS.detectionMs),
  },
  patienceMs: {
    title: 'busy timeout',
    option: () =>
      new Option(
        '--busy-timeout <duration>',
        `how long a reachable master may be busy or unable to serve before it is suspected to be down; the default is ${exactDuration(DEFAULT_BUSY_TIMEOUT_MS)}, but if you have changed --detection, that value is the default for a busy master`,
      ).argParser(readDurationIn(LIMITS.shortestDetectionMs, LIMITS.longestBusyTimeoutMs)),
    text: durationText,
  },
  cooldownMs: {
    title: 'cool-down',
    option: () =>
      new Option(
        '--cooldown <duration>',
        'the time after an automatic failover during which a master that merely stops answering is replaced only after 5 to 20 s; 0s turns this cool-down off',
      ).argParser(readDurationIn(0, LIMITS.longestCooldownMs)),
    text: durationText,
    shownDefault: exactDuration(GROUP_DEFAULTS.cooldownMs),
  },
  usersIn: {
    title: 'users in',
    option: () =>
      new Option(
        '--users-in <place>',
        'for servers without an aclfile: which configuration files declare their ACL users',
      ).choices(USERS_IN),
    text: String,
  },
};

const DEFAULTS: GroupSettingsAnswer = GROUP_DEFAULTS;

export const USE_NAMES = ['queue', 'cache'] as const;

/** What `--use` sets. A queue stops rather than lose a write, and a cache loses writes rather than stop. */
export const USES = {
  queue: { policy: 'cross-idc', onShortage: 'block', timeFenceSeconds: GROUP_DEFAULTS.timeFenceSeconds },
  cache: { policy: 'async', onShortage: 'degrade', timeFenceSeconds: 0 },
} as const satisfies Record<(typeof USE_NAMES)[number], Partial<GroupSettingsAnswer>>;

const useOption = () =>
  new Option(
    '--use <use>',
    'a preset for --policy, --on-shortage and --time-fence, which those options override: a queue stops taking writes rather than lose one, and a cache loses its newest writes rather than stop',
  ).choices(USE_NAMES);

export const USE_QUESTION = [
  'Is this a queue or a cache? With --use queue, a master stops taking writes rather than lose one.',
  'With --use cache, it takes writes without slaves and without the nodes, and a failover can lose the newest.',
];

/** Fills in the settings of `--use`, over the defaults but not over options that were typed. */
function applyUse(command: AnyCommand): void {
  const use = USE_NAMES.find((name) => name === command.getOptionValue('use'));
  const decided = (['policy', 'onShortage', 'timeFenceSeconds'] as const).map((name) => ({
    name,
    key: SETTINGS[name].option().attributeName(),
  }));
  const open = decided.filter(({ key }) => command.getOptionValueSource(key) !== 'cli');
  if (use !== undefined) for (const { name, key } of open) command.setOptionValue(key, USES[use][name]);
  else if (open.length === decided.length) command.setOptionValue('isUseOpen', true);
}

const names = Object.keys(SETTINGS) as (keyof GroupSettingsAnswer)[];

/** The flags of all settings, for the usage error of a `group set` that names none. */
export const SETTING_FLAGS = ['--use', ...names.map((name) => SETTINGS[name].option().long)].join(', ');

/**
 * Adds an option for each setting to `command`. When a group is declared, omitted options get defaults. When it is
 * changed, they have none, so the group keeps its values. The compiler does not know these options; `settingsIn`
 * reads them.
 */
export function withSettings(command: Command, use: 'declaration' | 'change'): Command {
  command.addOption(useOption()).hook('preAction', applyUse);
  for (const name of names) {
    const option = SETTINGS[name].option();
    command.addOption(
      use === 'declaration' ? option.default(DEFAULTS[name], SETTINGS[name].shownDefault) : option,
    );
  }
  return command;
}

/** Picks the group settings out of the parsed options, under their field names in the HTTP interface. */
export function settingsIn(options: object): Partial<GroupSettingsAnswer> {
  const given = new Map<string, unknown>(Object.entries(options));
  return Object.fromEntries(
    names
      .map((name) => [name, given.get(SETTINGS[name].option().attributeName())] as const)
      .filter(([, value]) => value !== undefined),
  );
}

const rowOf = <Name extends keyof GroupSettingsAnswer>(
  name: Name,
  value: Values[Name],
): [title: string, text: string] => [SETTINGS[name].title, SETTINGS[name].text(value)];

/** Returns a title and a formatted value for each setting that `settings` contains. */
export const settingRows = (settings: Partial<GroupSettingsAnswer>): [title: string, text: string][] =>
  names.flatMap((name) => {
    const value = settings[name];
    return value === undefined ? [] : [rowOf(name, value)];
  });
