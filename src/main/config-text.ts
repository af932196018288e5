/** Parses the YAML of a configuration, finds the line of each setting, and words mistakes for operators. */
import { type Document, isMap, isNode, isScalar, isSeq, LineCounter, parseDocument, visit } from 'yaml';
import type { z } from 'zod';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { UNDECODED } from '../core/primitives/saved-text.ts';

export type SettingPath = readonly PropertyKey[];

type ConfigurationText = {
  readonly content: unknown;
  /**
   * Where a setting is in the file, such as `line 12, nodes.2.peer`. A missing setting gets the line of its section.
   */
  placeOf(path: SettingPath): string;
};

type Flaw = { readonly offset: number; readonly why: string };

/**
 * Characters that come from copying out of web pages or word processors. YAML would accept them as part of a
 * key or value.
 */
const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [
    /^[\u00a0\u200b\u3000]|:[\u00a0\u3000]|[\u00a0\u200b\u3000]$/,
    'a non-breaking or invisible space; type a plain one',
  ],
  [/^[\u2018\u201c\u201e]/, 'typographic quotes; type plain ones'],
  [new RegExp(`[${UNDECODED}\0]`), 'bytes of an unknown encoding; save the file as UTF-8'],
];

function firstFlaw(document: Document): Flaw | undefined {
  const flaws: Flaw[] = [];
  const note = (node: unknown, why: string): void => {
    flaws.push({ offset: offsetOf(node) ?? 0, why });
  };
  visit(document, {
    Alias: (_key, alias) => {
      if (alias.resolve(document) === undefined)
        note(alias, `the alias *${alias.source} leads nowhere; a text that begins with * needs quotes`);
    },
    Scalar: (_key, scalar) => {
      const found = LOOKALIKES.find(([pattern]) => pattern.test(String(scalar.value)));
      if (found !== undefined) note(scalar, `it has ${found[1]}`);
    },
    Pair: (_key, { key }) => {
      if (isMap(key)) note(key, 'a placeholder in {{ }} was not filled in');
    },
  });
  const errors = document.errors.map(({ code, pos: [offset], message }) => ({
    offset,
    why: code === 'MULTIPLE_DOCS' ? 'a second document begins; a file configures one node' : message,
  }));
  return [...flaws, ...errors].sort((one, other) => one.offset - other.offset)[0];
}

const offsetOf = (node: unknown): number | undefined => (isNode(node) ? node.range?.[0] : undefined);

function offsetOfSetting(node: unknown, [step, ...rest]: SettingPath): number | undefined {
  if (step === undefined) return undefined;
  if (isSeq(node))
    return offsetOfSetting(node.items[Number(step)], rest) ?? offsetOf(node.items[Number(step)]);
  const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && key.value === step) : undefined;
  return pair && (offsetOfSetting(pair.value, rest) ?? offsetOf(pair.key));
}

/** Parses the YAML. An error never quotes the offending line, because it may contain a secret. */
export function parseConfigurationText(text: string): Result<ConfigurationText> {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, merge: true, prettyErrors: false, logLevel: 'error' });
  const placeOf = (path: SettingPath): string => {
    const offset = offsetOfSetting(document.contents, path);
    const setting = path.join('.') || '(the file)';
    return offset === undefined ? setting : `line ${lineCounter.linePos(offset).line}, ${setting}`;
  };
  try {
    const flaw = firstFlaw(document);
    if (flaw === undefined) return accepted({ content: document.toJS(), placeOf });
    const { line, col } = lineCounter.linePos(flaw.offset);
    return refused('invalidRequest', `line ${line}, column ${col}: ${flaw.why}`);
  } catch (error) {
    // The YAML library throws for too many aliases, and for a merge key whose value is not a mapping.
    return refused('invalidRequest', error instanceof Error ? error.message : String(error));
  }
}

const EXPECTED: Readonly<Record<string, string>> = {
  string: 'a text; put it in quotes',
  number: 'a number, without quotes or a unit',
  int: 'a whole number',
  boolean: 'true or false, without quotes',
  array: 'a list: [one, another], or lines that begin with "- "',
  object: 'a section of "key: value" lines, each with a space after the colon',
};

/** A plainer message for a validation error. Undefined where the schema's own message is good enough. */
export function issueText(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.input === undefined) return 'is missing';
  if (issue.input === null) return 'is empty; fill it in, or leave it out';
  return issue.code === 'invalid_type'
    ? `has to be ${EXPECTED[issue.expected] ?? issue.expected}`
    : undefined;
}
