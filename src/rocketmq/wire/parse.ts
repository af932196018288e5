/**
 * Parses JSON bodies into typed values. An error is returned as a value that names the member, and what was
 * expected and found.
 */
import { z } from 'zod';
import { damaged, type Read, read } from './damage.ts';
import { decodeFastjson } from './fastjson.ts';

const MOST_SHOWN_CHARACTERS = 120;

/** Shortens a value for a message: a body may be as large as a frame. */
function shown(value: unknown): string {
  if (value === undefined) return 'none';
  if (typeof value === 'string') return JSON.stringify(value.slice(0, MOST_SHOWN_CHARACTERS));
  if (Array.isArray(value)) return `a list of ${value.length}`;
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

const valueAt = (root: unknown, path: readonly PropertyKey[]): unknown =>
  path.reduce<unknown>(
    (value, step) => (typeof value === 'object' && value !== null ? Reflect.get(value, step) : undefined),
    root,
  );

/** Ignores members that the schema does not name. */
export function parseBody<Value>(schema: BodySchema<Value>, body: Buffer): Read<Value> {
  const json = decodeFastjson(body);
  if (json.kind === 'damaged') return json;
  const parsed = schema.safeParse(json.value);
  if (parsed.success) return read(parsed.data);
  const [issue] = parsed.error.issues;
  const path = issue?.path ?? [];
  const expected = issue?.message ?? 'another value';
  const found = shown(valueAt(json.value, path));
  return damaged(path.length === 0 ? expected : `${path.join('.')}: ${expected}`, found);
}

/** Writes a body without numbers for keys, in which fastjson's dialect and standard JSON are the same. */
export const jsonBody = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/**
 * Schemas of lists and tables. A table becomes a map, because an object would reorder numeric keys and treat
 * `__proto__` as its own. Parsing stops at the first wrong member, so that a bad body does not become a long list of
 * errors.
 */
const NUMBER = /^-?\d{1,15}$/;

/** Passes on a member's first error, with the message of its schema. */
function addIssue(context: z.RefinementCtx, at: PropertyKey, error: z.ZodError): void {
  const [issue] = error.issues;
  const path = [at, ...(issue?.path ?? [])];
  context.addIssue({ code: 'custom', message: issue?.message ?? 'another value', path });
}

function readTable<Key, Value>(
  table: unknown,
  context: z.RefinementCtx,
  value: z.ZodType<Value>,
  keyOf: (key: string) => Key | null,
): ReadonlyMap<Key, Value> {
  const read = new Map<Key, Value>();
  if (table === undefined || table === null) return read;
  if (typeof table !== 'object' || Array.isArray(table)) {
    context.addIssue({ code: 'custom', message: 'a table' });
    return z.NEVER;
  }
  for (const [key, member] of Object.entries(table)) {
    const readKey = keyOf(key);
    if (readKey === null) {
      context.addIssue({ code: 'custom', message: 'a whole number as key', path: [key] });
      return z.NEVER;
    }
    const parsed = value.safeParse(member);
    if (!parsed.success) {
      addIssue(context, key, parsed.error);
      return z.NEVER;
    }
    read.set(readKey, parsed.data);
  }
  return read;
}

const anything = z.unknown().optional();

/** The schema of a JSON object that is read as a map. An absent or null value becomes an empty map. */
export const tableOf = <Value>(value: z.ZodType<Value>) =>
  anything.transform((table, context) => readTable(table, context, value, (key) => key));

/** Like `tableOf`, with numbers for keys, quoted or not. */
export const numberTableOf = <Value>(value: z.ZodType<Value>) =>
  anything.transform((table, context) =>
    readTable(table, context, value, (key) => (NUMBER.test(key) ? Number(key) : null)),
  );

/** The schema of a list. An absent or null value becomes an empty list. */
export const listOf = <Value>(value: z.ZodType<Value>, most: number = Number.MAX_SAFE_INTEGER) =>
  anything.transform((list, context): readonly Value[] => {
    if (list === undefined || list === null) return [];
    if (!Array.isArray(list) || list.length > most) {
      context.addIssue({
        code: 'custom',
        message: Array.isArray(list) ? `a list of at most ${most}` : 'a list',
      });
      return z.NEVER;
    }
    const read: Value[] = [];
    for (const [at, member] of list.entries()) {
      const parsed = value.safeParse(member);
      if (!parsed.success) {
        addIssue(context, at, parsed.error);
        return z.NEVER;
      }
      read.push(parsed.data);
    }
    return read;
  });

const OFFSET = 'a whole number of 64 bits';
const MOST = 2n ** 63n - 1n;
const LEAST = -(2n ** 63n);

/** An offset may be beyond 2^53, so it is a bigint. */
export const offset = z
  .union([z.int(), z.bigint()], OFFSET)
  .transform((value) => BigInt(value))
  .refine((value) => value >= LEAST && value <= MOST, OFFSET);

export type BodySchema<Value> = z.ZodType<Value>;
