/**
 * The name and settings of an adopted group. In order of precedence they come from the operator's options, an
 * existing watch-only group, the Sentinels' configuration, and the defaults.
 */

import { type GroupName, groupKey, groupName } from '../primitives/identifiers.ts';
import { GROUP_DEFAULTS, LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { accessAfter } from '../state/groups/access-state.ts';
import { checkMasterName } from '../state/groups/from-sentinels.ts';
import { changeOf, type GroupSettings, settingsAfter } from '../state/groups/settings.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { AdoptionOrder, AdoptionPorts, AdoptionTerms, SentinelSetting } from './course.ts';
import { type MasterSeen, SENTINEL_OPTIONS, type SentinelOption } from './sentinel-port.ts';
import type { AdoptionFinding, SentinelSurvey } from './survey.ts';

/** The longest group name that leaves room for the suffix of a replica id, such as `-1`. */
const LONGEST_NAME = LIMITS.nameCharacters - `-${LIMITS.replicasPerGroup}`.length;
/** A group name that is derived from a master's name is shortened to this length, to leave room for a checksum. */
const LONGEST_PLAIN_FORM = 100;

const isGroupName = (name: string): boolean =>
  /^(?!\.{1,2}$)[\w.-]+$/.test(name) && name.length <= LONGEST_NAME;

/**
 * Turns a master's name into a valid group name: `cache:6379` becomes `cache-6379`. Empty for a name without a Latin
 * letter or a digit.
 */
const plainForm = (master: string): string =>
  master
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[^\w.-]+/g, '-')
    .slice(0, LONGEST_PLAIN_FORM)
    .replace(/^[.-]+|[.-]+$/g, '');

/** The FNV-1a hash of the text, in hexadecimal. */
const checksumOf = (text: string): string =>
  [...text]
    .reduce(
      (sum, character) => Math.imul(sum ^ (character.codePointAt(0) ?? 0), 0x01000193) >>> 0,
      0x811c9dc5,
    )
    .toString(16);

/**
 * Generates a group name that collides neither with another group nor with another master of the same
 * Sentinel.
 */
async function defaultName(
  { sentinel, master, terms: { cluster } }: AdoptionOrder,
  { nodeApi, sentinels }: AdoptionPorts,
): Promise<Result<GroupName>> {
  const { groups } = nodeApi.state();
  for (const group of groups.values())
    if (group.cluster === cluster && group.fromSentinels?.name === master) return accepted(group.name);
  const holderOf = (name: string) => groups.get(groupKey(cluster, groupName(name)));
  if (isGroupName(master) && holderOf(master)?.fromSentinels === undefined)
    return accepted(groupName(master));
  const all = await sentinels.masters(sentinel);
  if (!all.ok) return all;
  const plain = plainForm(master);
  const isFree =
    plain !== '' &&
    holderOf(plain) === undefined &&
    !all.value.names.some((other) => other !== master && plainForm(other) === plain);
  return accepted(groupName(isFree ? plain : `${plain || 'master'}-${checksumOf(master)}`));
}

/**
 * The name of the adopted group: the operator's choice, or one derived from the master's name. A refusal of the name
 * has the field `master`, so that a caller can go on with other masters.
 */
export async function nameFor(order: AdoptionOrder, ports: AdoptionPorts): Promise<Result<GroupName>> {
  const { master, terms } = order;
  const found = terms.name === undefined ? await defaultName(order, ports) : accepted(terms.name);
  if (!found.ok) return found;
  const { groups } = ports.nodeApi.state();
  const named = { cluster: terms.cluster, name: found.value, fromSentinels: { name: master } };
  const free = checkMasterName(groups.values(), named);
  return free.ok ? found : refused(free.refusal.code, free.refusal.message, { field: 'master' });
}

const DOWN_AFTER = 'down-after-milliseconds';

/**
 * What replaces each other Sentinel setting. The settings are still stored, so that `group release` can hand them back
 * to the Sentinels.
 */
const REPLACEMENTS: Readonly<Record<Exclude<SentinelOption, typeof DOWN_AFTER> | 'quorum', string>> = {
  quorum: 'a majority of the nodes, at two sites',
  'failover-timeout': 'no limit: a failover goes on until it is done',
  'parallel-syncs': 'all slaves follow at once; full resyncs take turns',
  'notification-script': 'not run: use the alerts or /metrics',
  'client-reconfig-script': 'not run: subscribe to +switch-master',
};

/** Settings that no Sentinel command reveals. */
const UNREADABLE: readonly SentinelSetting[] = [
  {
    name: 'auth-user, auth-pass',
    values: [],
    becomes: "the group's login (--logins-from, --password-file), or else that of the nodes",
  },
  { name: 'rename-command', values: [], becomes: 'not used: servers need the standard names' },
  { name: 'master-reboot-down-after-period', values: [], becomes: 'a restarted master is replaced at once' },
];

/** The values of one option, each with the Sentinels that have it. An option that is not set has the value ''. */
function valuesOf({ seen }: SentinelSurvey, name: string): SentinelSetting['values'] {
  const byValue = new Map<string, string[]>();
  for (const { sentinel, quorum, settings } of seen) {
    const value =
      name === 'quorum' ? String(quorum) : (settings.find(([option]) => option === name)?.[1] ?? '');
    byValue.set(value, [...(byValue.get(value) ?? []), sentinel.address]);
  }
  return [...byValue].map(([value, sentinels]) => ({ value, sentinels }));
}

type Sources = {
  readonly order: AdoptionOrder;
  readonly name: GroupName;
  readonly survey: SentinelSurvey;
  readonly watched: BrokerGroup | null;
};

const DEFAULTS: GroupSettings = GROUP_DEFAULTS;

const longestDownAfterMs = (sentinels: readonly Pick<MasterSeen, 'settings'>[]): number =>
  Math.max(
    0,
    ...sentinels.map(({ settings }) => Number.parseInt(new Map(settings).get(DOWN_AFTER) ?? '', 10) || 0),
  );

/**
 * Converts the Sentinels' `down-after-milliseconds` into the group's busy timeout. If they disagree, the longest value
 * wins, so that pollux never fails over sooner than one of them would have.
 */
function carriedDownAfter({ order, survey, watched }: Sources) {
  const { shortestDetectionMs: shortestMs, longestBusyTimeoutMs: longestMs } = LIMITS;
  const carried = (valueMs: number, why: string) => ({
    change: { patienceMs: valueMs },
    becomes: `busy timeout ${valueMs} ms${why}`,
  });
  const givenMs = order.terms.patienceMs;
  const ownMs = watched?.patienceMs;
  if (givenMs !== undefined) return carried(givenMs, ', as the option says');
  // A watch-only group takes the Sentinels' current value, unless an operator has set its timeout to something else.
  const unchosen = [DEFAULTS.patienceMs, longestDownAfterMs(watched?.fromSentinels?.sentinels ?? [])];
  if (ownMs !== undefined && !unchosen.includes(ownMs)) return carried(ownMs, ', as the watched group has');
  const toldMs = longestDownAfterMs(survey.seen);
  if (toldMs <= 0) return { change: {}, becomes: 'the default busy timeout' };
  if (toldMs < shortestMs) return carried(shortestMs, ', the least that a group can have');
  if (toldMs > longestMs) return carried(longestMs, ', the most that a group can have');
  return carried(toldMs, valuesOf(survey, DOWN_AFTER).length > 1 ? ', the longest of them' : '');
}

/**
 * Warns that the Sentinels' scripts will no longer run. Such a script may move a virtual IP that applications write to.
 */
const scriptFindings = (settings: readonly SentinelSetting[]): AdoptionFinding[] =>
  settings
    .filter(({ name }) => name.endsWith('-script'))
    .map(({ name, values }) => ({
      code: 'scriptNotRun',
      message: `The Sentinels run ${values.flatMap(({ value }) => value || []).join(', ')} as ${name}. Nodes run no scripts: let a subscriber of their events do its work.`,
      forbids: 'nothing',
    }));

/** Reports the operator's options that cannot be applied. */
function optionFindings({ terms, alignSettings }: AdoptionOrder): AdoptionFinding[] {
  if (!terms.watchOnly || alignSettings !== true) return [];
  const message = 'Watching changes no server. Give --align-settings when you take the group over.';
  return [{ code: 'optionRefused', message, forbids: 'everything' }];
}

export function termsOf(sources: Sources): {
  readonly terms: AdoptionTerms;
  readonly settings: SentinelSetting[];
  readonly findings: readonly AdoptionFinding[];
} {
  const { order, name, survey, watched } = sources;
  const { cluster, watchOnly, owner, labels } = order.terms;
  const downAfter = carriedDownAfter(sources);
  const sentinels = survey.seen.map(({ sentinel: { address }, quorum, settings }) => ({
    address,
    quorum,
    settings,
  }));
  const terms = {
    cluster,
    name,
    watchOnly,
    ...settingsAfter(watched ?? DEFAULTS, changeOf({ ...order.terms, ...downAfter.change })),
    owner: owner ?? watched?.owner ?? '',
    labels: { ...watched?.labels, ...labels },
    ...(order.accessFor && {
      access: accessAfter(watched?.access, order.accessFor(groupKey(cluster, name))),
    }),
    fromSentinels: { name: order.master, sentinels },
  };
  const becomes = { ...REPLACEMENTS, [DOWN_AFTER]: downAfter.becomes };
  const settings = (['quorum', ...SENTINEL_OPTIONS] as const)
    .map((option) => ({ name: option, values: valuesOf(survey, option), becomes: becomes[option] }))
    .filter(({ values }) => values.some(({ value }) => value !== ''));
  return {
    terms,
    settings: [...settings, ...UNREADABLE],
    findings: [...(watchOnly ? [] : scriptFindings(settings)), ...optionFindings(order)],
  };
}
