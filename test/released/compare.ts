/** Values of a released build beside those of another: fields may be added, what was there stays. */

/** Stands for a value that was another one each time the released build itself was asked. */
const VARIES = '(varies)';

type Fields = { readonly [name: string]: unknown };
export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Ends a list that had more entries one time than the other. */
const MORE = '(more)';

/**
 * The list of what still needs an evacuated IDC may gain entries at its end. Releases up to 0.4.0 overlooked the masters
 * of broker sets that use pollux only as their name server.
 */
const GROWING_LIST = '.neededBy';

/** Served, but another value is no break: places of the log and of the process, results of probes, and words that explain. */
const FREE = new Set([
  'term',
  'commitIndex',
  'appliedIndex',
  'lastIndex',
  'snapshotIndex',
  'leaderHeardMsAgo',
  'httpUrl',
  'alerts',
  'protection',
  'alert',
  'message',
  'headline',
  'problem',
  'health',
  'healthWithoutOwners',
  'formerEndWallMs',
  'waitsFor',
  'problems',
  'securityGaps',
]);
/** The same for names that hold replicated state elsewhere. Each is free only beside the field that it maps to. */
const FREE_BESIDE = new Map([
  ['version', 'leaderHeardMsAgo'],
  ['evidence', 'caughtUp'],
  ['servers', 'tierId'],
  ['index', 'incarnation'],
  ['changes', 'warnings'],
]);

const isFree = (fields: Fields, name: string): boolean =>
  FREE.has(name) || Object.hasOwn(fields, FREE_BESIDE.get(name) ?? '');

/** What two answers of the released build have in common: all that another build can be held to. */
export function common(one: unknown, other: unknown): unknown {
  if (Array.isArray(one) && Array.isArray(other)) {
    const left = one.filter((value) => value !== MORE);
    const right = other.filter((value) => value !== MORE);
    const shared = left.slice(0, right.length).map((value, position) => common(value, right[position]));
    return shared.length === one.length && shared.length === other.length ? shared : [...shared, MORE];
  }
  if (isFields(one) && isFields(other))
    return Object.fromEntries(
      Object.entries(one)
        .filter(([name]) => Object.hasOwn(other, name))
        .map(([name, value]) => [name, isFree(one, name) ? VARIES : common(value, other[name])]),
    );
  return one === other ? one : VARIES;
}

/** Where `now` lacks something of `then`, or says something else; a line each. */
export function differences(then: unknown, now: unknown, where: string): string[] {
  if (then === VARIES) return now === undefined ? [`${where} is missing`] : [];
  if (Array.isArray(then) && Array.isArray(now)) {
    const isOpen = then.at(-1) === MORE;
    const kept = isOpen ? then.slice(0, -1) : then;
    const mayGrow = isOpen || where.endsWith(GROWING_LIST);
    if (mayGrow ? now.length < kept.length : now.length !== kept.length)
      return [`${where} has ${now.length} entries, and had ${kept.length}`];
    return kept.flatMap((value, position) => differences(value, now[position], `${where}[${position}]`));
  }
  if (isFields(then) && isFields(now))
    return Object.entries(then).flatMap(([name, value]) =>
      Object.hasOwn(now, name)
        ? differences(value, now[name], `${where}.${name}`)
        : [`${where}.${name} is missing`],
    );
  return then === now ? [] : [`${where} is ${JSON.stringify(now)}, and was ${JSON.stringify(then)}`];
}
