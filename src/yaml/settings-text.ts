/** Parses a YAML file that people write, and finds the line and column of each setting. */
import { type Document, isMap, isNode, isScalar, isSeq, LineCounter, parseDocument, visit } from 'yaml';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { UNDECODED } from '../core/primitives/saved-text.ts';

export type SettingPath = readonly PropertyKey[];

export type Position = { readonly line: number; readonly col: number };

export type SettingsText = {
  readonly content: unknown;
  /** A missing setting has the position of its section, and none at the top level. */
  positionOf(path: SettingPath): Position | undefined;
};

/** A pattern for the source text of a key or value, and what the text has if it matches. */
export type Suspect = readonly [pattern: RegExp, what: string];

type Flaw = { readonly offset: number; readonly why: string };

/**
 * Characters that come from copying out of web pages or word processors. YAML would accept them as part of a
 * key or value.
 */
const LOOKALIKES: readonly Suspect[] = [
  [
    /^[\u00a0\u200b\u3000]|:[\u00a0\u3000]|[\u00a0\u200b\u3000]$/,
    'a non-breaking or invisible space; type a plain one',
  ],
  [/^[\u2018\u201c\u201e]/, 'typographic quotes; type plain ones'],
  [new RegExp(`[${UNDECODED}\0]`), 'bytes of an unknown encoding; save the file as UTF-8'],
];

function firstFlaw(document: Document, subject: string, suspects: readonly Suspect[]): Flaw | undefined {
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
      const found =
        LOOKALIKES.find(([pattern]) => pattern.test(String(scalar.value))) ??
        suspects.find(([pattern]) => scalar.type === 'PLAIN' && pattern.test(scalar.source ?? ''));
      if (found !== undefined) note(scalar, `it has ${found[1]}`);
    },
    Pair: (_key, { key }) => {
      if (isMap(key)) note(key, 'a placeholder in {{ }} was not filled in');
    },
  });
  const errors = document.errors.map(({ code, pos: [offset], message }) => ({
    offset,
    why: code === 'MULTIPLE_DOCS' ? `a second document begins; a file configures one ${subject}` : message,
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

/**
 * `subject` is what one file describes. `suspects` are refused unless they are in quotes. An error never quotes the
 * offending line, because it may contain a secret.
 */
export function parseSettingsText(
  text: string,
  subject: string,
  suspects: readonly Suspect[] = [],
): Result<SettingsText> {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, merge: true, prettyErrors: false, logLevel: 'error' });
  // A key is a name, so `007:` must not become the number 7.
  visit(document, {
    Pair: (_key, { key }) => {
      if (isScalar(key) && typeof key.value !== 'symbol' && key.type === 'PLAIN') key.value = key.source;
    },
  });
  const positionOf = (path: SettingPath): Position | undefined => {
    const offset = offsetOfSetting(document.contents, path);
    return offset === undefined ? undefined : lineCounter.linePos(offset);
  };
  try {
    const flaw = firstFlaw(document, subject, suspects);
    if (flaw === undefined) return accepted({ content: document.toJS(), positionOf });
    const { line, col } = lineCounter.linePos(flaw.offset);
    return refused('invalidRequest', `line ${line}, column ${col}: ${flaw.why}`);
  } catch (error) {
    // The YAML library throws for too many aliases, and for a merge key whose value is not a mapping.
    return refused('invalidRequest', error instanceof Error ? error.message : String(error));
  }
}
