/** Validates the content of a YAML file, and words each mistake for the person who wrote it. */
import { distance as editDistance } from 'fastest-levenshtein';
import { z } from 'zod';
import { counted } from '../core/primitives/figure-text.ts';
import type { SettingPath } from './settings-text.ts';

export type Mistake = { readonly path: SettingPath; readonly message: string };

export type Checked<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly mistakes: readonly Mistake[] };

const EXPECTED: Readonly<Record<string, string>> = {
  string: 'a text; put it in quotes',
  number: 'a number, without quotes or a unit',
  int: 'a whole number',
  boolean: 'true or false, without quotes',
  array: 'a list: [one, another], or lines that begin with "- "',
  object: 'a section of "key: value" lines, each with a space after the colon',
  record: 'a section of "key: value" lines, each with a space after the colon',
};

/**
 * A plainer message for a validation error. Undefined where the schema's own message is good enough. For unknown keys
 * it is the list of known ones, because only here does zod tell which section was expected.
 */
function issueText(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.input === undefined) return 'is missing';
  if (issue.input === null) return 'is empty; fill it in, or leave it out';
  if (issue.input === '' && issue.code === 'too_small') return 'is empty; fill it in';
  if (issue.code === 'invalid_value') return `has to be one of ${issue.values.join(', ')}`;
  if (issue.code === 'too_small' && issue.origin === 'number' && issue.inclusive)
    return `has to be at least ${issue.minimum}`;
  if (issue.code === 'too_big' && issue.origin === 'number' && issue.inclusive)
    return `has to be at most ${issue.maximum}`;
  if (issue.code === 'unrecognized_keys')
    return issue.inst instanceof z.ZodObject ? Object.keys(issue.inst.shape).join(' ') : '';
  return issue.code === 'invalid_type'
    ? `has to be ${EXPECTED[issue.expected] ?? issue.expected}`
    : undefined;
}

const MOST_TYPOS = 2;

/** Text that ends a message with the most similar of `known`. Empty if none is similar. */
export function suggestion(typed: string, known: readonly string[]): string {
  const plain = (word: string): string => word.toLowerCase().replaceAll(/[-_ ]/g, '');
  const plainTyped = plain(typed);
  const [nearest] = known
    .filter((word) => Math.abs(plain(word).length - plainTyped.length) <= MOST_TYPOS)
    .map((word) => ({ word, distance: editDistance(plainTyped, plain(word)) }))
    .filter(({ word, distance }) => distance <= MOST_TYPOS && distance < word.length)
    .sort((one, other) => one.distance - other.distance);
  return nearest === undefined ? '' : `; did you mean ${nearest.word}?`;
}

/** Whether a union's option failed although the value has its type, so that its own issues say what is wrong. */
const isMeant = (issues: readonly z.core.$ZodIssue[]): boolean =>
  issues.every(({ path, code }) => path.length > 0 || !['invalid_type', 'invalid_value'].includes(code));

function mistakesOf(issue: z.core.$ZodIssue, parent: SettingPath): Mistake[] {
  const path = [...parent, ...issue.path];
  if (issue.code === 'unrecognized_keys')
    return issue.keys.map((key) => ({
      path: [...path, key],
      message: `is not a setting here${suggestion(key, issue.message.split(' ')) || '; check its spelling and indentation'}`,
    }));
  const inner =
    issue.code === 'invalid_key'
      ? issue.issues
      : issue.code === 'invalid_union' && issue.errors.find(isMeant);
  return inner ? inner.flatMap((one) => mistakesOf(one, path)) : [{ path, message: issue.message }];
}

export function checkSettings<Schema extends z.ZodType>(
  schema: Schema,
  content: unknown,
): Checked<z.output<Schema>> {
  try {
    const parsed = schema.safeParse(content, { error: issueText });
    return parsed.success
      ? { ok: true, value: parsed.data }
      : { ok: false, mistakes: parsed.error.issues.flatMap((issue) => mistakesOf(issue, [])) };
  } catch (error) {
    // zod passes all issues of a section as the arguments of one call, and about 100,000 arguments overflow the stack.
    if (!(error instanceof RangeError)) throw error;
    return {
      ok: false,
      mistakes: [{ path: [], message: 'has too many mistakes to list them; is it the right file?' }],
    };
  }
}

const MISTAKES_LISTED = 50;

/** A line for each of the first mistakes, and one that counts the rest. */
export function listMistakes(mistakes: readonly Mistake[], lineOf: (mistake: Mistake) => string): string[] {
  const lines = mistakes.slice(0, MISTAKES_LISTED).map(lineOf);
  const rest = mistakes.length - lines.length;
  return rest === 0 ? lines : [...lines, `and ${counted(rest, 'more mistake')}`];
}
