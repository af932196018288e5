/** Reads a YAML file of an application or of broker groups, and formats the mistakes in it. */
import { createReadStream } from 'node:fs';
import { FILE_LIMITS } from '../contract/application-file.ts';
import { sortedBy } from '../core/primitives/lists.ts';
import { listMistakes, type Mistake } from '../yaml/mistakes.ts';
import type { SettingPath, SettingsText, SuspectPattern } from '../yaml/settings-text.ts';
import { usage } from './connection.ts';

/**
 * Patterns of values that are valid YAML, but probably do not mean what their author intended. Each comes
 * with its error message.
 */
export const SUSPECTS: readonly SuspectPattern[] = [
  [
    /^[1-9]\d{0,2}\.\d{3}$/,
    'a dot that may separate thousands; write the number without it, or with fewer decimals',
  ],
  [
    /\$\{\w+\}/,
    'a variable that was not filled in; pipe the file through envsubst into the command, with - for its name',
  ],
  [/^__proto__$/, 'a name that a file cannot declare'],
];

/** Returns how many leading keys of `path` exist in `content`. */
export const depthIn = (content: unknown, [step, ...rest]: SettingPath): number =>
  step !== undefined && typeof content === 'object' && content !== null && step in content
    ? 1 + depthIn(Reflect.get(content, step), rest)
    : 0;

export function placeIn(fileName: string, yaml: SettingsText, path: SettingPath): string {
  const { line, col } = yaml.positionOf(path) ?? { line: 1, col: 1 };
  return [`${fileName}:${line}:${col}`, path.join('.')].filter((part) => part !== '').join(': ');
}

/**
 * Completes a schema's message to a sentence. Such a message often only names the expected value, so "a
 * duration" becomes "has to be a duration".
 */
function predicateOf(content: unknown, path: SettingPath, message: string): string {
  if (!/^(?:an?|at|the|\d+) /.test(message)) return message;
  return `${depthIn(content, path) < path.length ? 'is missing; it ' : ''}has to be ${message}`;
}

/** Returns one line per mistake, sorted by line number. `listMistakes` cuts a long list short. */
export function mistakeLines(fileName: string, yaml: SettingsText, mistakes: readonly Mistake[]): string[] {
  const placed = mistakes.map((mistake) => ({ ...mistake, line: yaml.positionOf(mistake.path)?.line ?? 0 }));
  return listMistakes(
    sortedBy(placed, ({ line }) => line),
    ({ path, message }) => `${placeIn(fileName, yaml, path)}: ${predicateOf(yaml.content, path, message)}`,
  ).map((line) => `  ${line}`);
}

export const warningsIn = (fileName: string, { warnings }: SettingsText): string[] =>
  warnings.map((warning) => `${fileName}, ${warning}`);

/**
 * Reads a file, or standard input if `path` is `-`. Throws CommanderError if the file cannot be read or is
 * too large.
 */
export async function readDeclaration(
  path: string,
  what: string,
): Promise<[fileName: string, bytes: Uint8Array]> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > FILE_LIMITS.bytes) break;
    }
  } catch (error) {
    throw usage(`cannot read ${path}: ${error instanceof Error ? error.message : String(error)}`);
  }
  if (bytes.length > FILE_LIMITS.bytes)
    throw usage(`${path} has more than ${FILE_LIMITS.bytes} bytes; is it ${what}?`);
  return [path === '-' ? '(standard input)' : path, bytes];
}
