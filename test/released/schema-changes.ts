/**
 * What a JSON schema of a later build breaks for those who know the former one. What they send has to be taken as
 * before; what they are answered has to have what they read. Adding is free on both sides.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFields } from './compare.ts';

type Schema = { readonly [keyword: string]: unknown };
export type Direction = 'sent' | 'answered';
type Pair = { readonly old: unknown; readonly now: unknown };

const schemaOf = (value: unknown): Schema => (isFields(value) ? value : {});
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** The schemas that a value may have, one of which it has. */
function alternatives(schema: Schema): readonly Schema[] {
  const some = schema['anyOf'] ?? schema['oneOf'];
  if (Array.isArray(some)) return some.flatMap((one) => alternatives(schemaOf(one)));
  const { type } = schema;
  return Array.isArray(type) ? type.map((one) => ({ ...schema, type: one })) : [schema];
}

const valuesOf = (schema: Schema): readonly unknown[] | null => {
  if (Object.hasOwn(schema, 'const')) return [schema['const']];
  return Array.isArray(schema['enum']) ? schema['enum'] : null;
};

/** A line for each break, beginning with `where`. */
export function schemaBreaks({ old, now }: Pair, direction: Direction, where: string): string[] {
  const former = schemaOf(old);
  const later = schemaOf(now);
  const problems: string[] = [];
  // A default that the code applies when it reads the setting is stated as `implied`.
  const [formerDefault, laterDefault] = [former, later].map((one) => one['default'] ?? one['implied']);
  if (direction === 'sent' && !isDeepStrictEqual(formerDefault, laterDefault))
    problems.push(`${where}: the default is ${JSON.stringify(laterDefault)}`);
  const before = alternatives(former);
  const after = alternatives(later);
  for (const one of before) {
    const tried = after.map((other) => breaksOfOne(one, other, direction, where));
    if (tried.some((breaks) => breaks.length === 0)) continue;
    // Of several that do not fit, the nearest says best what is missing.
    problems.push(...(tried.sort((a, b) => a.length - b.length)[0] ?? [`${where}: is gone`]));
  }
  const typesBefore = new Set(before.map(({ type }) => type));
  if (direction === 'answered' && before.some(({ type }) => type !== undefined))
    for (const { type } of after) {
      const isKnown = typesBefore.has(type) || (type === 'integer' && typesBefore.has('number'));
      if (!isKnown) problems.push(`${where}: may be ${String(type)} now`);
    }
  return problems;
}

function breaksOfOne(old: Schema, now: Schema, direction: Direction, where: string): string[] {
  const isWider = direction === 'sent' && old['type'] === 'integer' && now['type'] === 'number';
  if (now['type'] !== old['type'] && !isWider && (now['type'] !== undefined || direction === 'answered'))
    return [`${where}: is ${String(now['type'])}, and was ${String(old['type'])}`];
  const former = valuesOf(old);
  const later = valuesOf(now);
  const gone = later === null ? [] : (former ?? ['any other']).filter((value) => !later.includes(value));
  // A closed list of answers where there was none is no news to those who read them.
  const values = direction === 'answered' && former === null ? [] : gone;
  return [
    ...values.map((value) => `${where}: ${JSON.stringify(value)} is gone`),
    ...(direction === 'sent' ? tighterBounds(old, now, where) : []),
    ...membersBreak(old, now, direction, where),
  ];
}

const LOWER = ['minimum', 'exclusiveMinimum', 'minLength', 'minItems', 'minProperties'];
const UPPER = ['maximum', 'exclusiveMaximum', 'maxLength', 'maxItems', 'maxProperties'];

function tighterBounds(old: Schema, now: Schema, where: string): string[] {
  const isTighter = (keyword: string, sign: 1 | -1): boolean => {
    const former = old[keyword];
    const later = now[keyword];
    if (typeof later !== 'number') return false;
    return typeof former !== 'number' || sign * later > sign * former;
  };
  const tighter = [
    ...LOWER.filter((keyword) => isTighter(keyword, 1)),
    ...UPPER.filter((keyword) => isTighter(keyword, -1)),
    // Nobody can tell here whether another pattern lets in what the former one did.
    ...['pattern', 'format'].filter((word) => now[word] !== undefined && now[word] !== old[word]),
  ];
  return tighter.map((keyword) => `${where}: ${keyword} is ${String(now[keyword])}, and was ${old[keyword]}`);
}

function membersBreak(old: Schema, now: Schema, direction: Direction, where: string): string[] {
  const former = schemaOf(old['properties']);
  const later = schemaOf(now['properties']);
  const problems = Object.entries(former).flatMap(([name, member]) =>
    Object.hasOwn(later, name)
      ? schemaBreaks({ old: member, now: later[name] }, direction, `${where}.${name}`)
      : [`${where}.${name}: is gone`],
  );
  const [needed, given] = direction === 'sent' ? [now, old] : [old, now];
  const alwaysGiven = listOf(given['required']);
  for (const name of listOf(needed['required'])) {
    if (alwaysGiven.includes(name)) continue;
    problems.push(`${where}.${String(name)}: is ${direction === 'sent' ? 'needed' : 'not always there'} now`);
  }
  for (const keyword of ['items', 'additionalProperties', 'propertyNames']) {
    if (!isFields(old[keyword]) || (now[keyword] === undefined && direction === 'sent')) continue;
    if (now[keyword] === false) problems.push(`${where}.${keyword}: is gone`);
    const pair = { old: old[keyword], now: now[keyword] };
    problems.push(...schemaBreaks(pair, direction, `${where}.${keyword}`));
  }
  return problems;
}

const at = (value: unknown, ...names: readonly string[]): unknown =>
  names.reduce<unknown>((inner, name) => schemaOf(inner)[name], value);

/** The same for whole OpenAPI documents: operations, their parameters, bodies and answers. */
export function openApiBreaks({ old, now }: Pair): string[] {
  const problems = Object.entries(schemaOf(at(old, 'paths'))).flatMap(([path, methods]) =>
    Object.entries(schemaOf(methods)).flatMap(([method, operation]) => {
      const later = at(now, 'paths', path, method);
      const where = `${method.toUpperCase()} ${path}`;
      return later === undefined
        ? [`${where}: is gone`]
        : operationBreaks({ old: operation, now: later }, where);
    }),
  );
  const refusal = ['components', 'schemas', 'Error'];
  const pair = { old: at(old, ...refusal), now: at(now, ...refusal) };
  return [...problems, ...schemaBreaks(pair, 'answered', 'refusal')];
}

/** In OpenAPI, an empty requirement among the alternatives allows callers without a token. */
function needsToken(operation: unknown): boolean {
  const alternatives = at(operation, 'security');
  return Array.isArray(alternatives) && alternatives.every((one) => Object.keys(one).length > 0);
}

function operationBreaks({ old, now }: Pair, where: string): string[] {
  const problems = parameterBreaks({ old, now }, where);
  if (needsToken(now) && !needsToken(old)) problems.push(`${where}: needs a token now`);
  const body = ['requestBody', 'content', 'application/json', 'schema'];
  const former = at(old, ...body);
  const later = at(now, ...body);
  if (former !== undefined)
    problems.push(...schemaBreaks({ old: former, now: later }, 'sent', `${where} body`));
  else if (later !== undefined) problems.push(`${where}: takes a body now`);
  for (const [status, response] of Object.entries(schemaOf(at(old, 'responses')))) {
    const content = schemaOf(at(response, 'content'));
    for (const [mediaType, { schema }] of Object.entries(content).map(
      ([name, one]) => [name, schemaOf(one)] as const,
    )) {
      const answer = at(now, 'responses', status, 'content', mediaType, 'schema');
      if (answer === undefined) problems.push(`${where}: no longer answers ${status} with ${mediaType}`);
      else problems.push(...schemaBreaks({ old: schema, now: answer }, 'answered', `${where} answer`));
    }
  }
  return problems;
}

function parameterBreaks({ old, now }: Pair, where: string): string[] {
  const byName = (operation: unknown): ReadonlyMap<string, Schema> =>
    new Map(
      listOf(at(operation, 'parameters')).map((one) => [
        `${at(one, 'in')} ${at(one, 'name')}`,
        schemaOf(one),
      ]),
    );
  const former = byName(old);
  const later = byName(now);
  const problems: string[] = [];
  for (const [name, one] of former) {
    const other = later.get(name);
    if (other === undefined) problems.push(`${where} ${name}: is gone`);
    else
      problems.push(
        ...schemaBreaks({ old: one['schema'], now: other['schema'] }, 'sent', `${where} ${name}`),
      );
  }
  for (const [name, { required }] of later)
    if (required === true && former.get(name)?.['required'] !== true)
      problems.push(`${where} ${name}: is needed now`);
  return problems;
}
