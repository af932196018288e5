/** Parses a YAML file that people write, and finds the line and column of each setting. */
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  type Pair,
  parseDocument,
  type Scalar,
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { messageOf } from '../core/primitives/error-message.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';

export type SettingPath = readonly PropertyKey[];

export type Position = { readonly line: number; readonly col: number };

export type SettingsText = {
  readonly content: unknown;
  /** A missing setting has the position of its section, and none at the top level. */
  positionOf(path: SettingPath): Position | undefined;
  /** Valid YAML that probably does not mean what its writer meant. Each warning begins with its line. */
  readonly warnings: readonly string[];
};

/** A pattern for the source text of a key or value, and what the text has if it matches. */
export type SuspectPattern = readonly [pattern: RegExp, what: string];

/** These bound the time and the stack that a file can take. No setting is nested deeper than ten levels. */
const YAML_LIMITS = { characters: 4_194_304, depth: 32, aliases: 10_000, warnings: 20 } as const;

const TOO_DEEP = `lists and sections are nested more than ${YAML_LIMITS.depth} levels deep; look for brackets that are not closed`;

type Flaw = { readonly offset: number; readonly why: string };

/**
 * Characters that come from copying out of web pages or word processors. YAML would accept them as part of a
 * key or value.
 */
const LOOKALIKES: readonly SuspectPattern[] = [
  [
    /^[\u00a0\u200b\u3000]|:[\u00a0\u3000]|[\u00a0\u200b\u3000]$/,
    'a non-breaking or invisible space; type a plain one',
  ],
  [/^[\u2018\u201c\u201e]/, 'typographic quotes; type plain ones'],
];

const offsetOf = (node: unknown): number | undefined => (isNode(node) ? node.range?.[0] : undefined);

/** Each section's entries by key. The library searches a section from its start, which takes minutes in a large file. */
type KeyIndex = Map<YAMLMap, ReadonlyMap<unknown, Pair>>;

type Survey = {
  readonly flaws: Flaw[];
  /** The keys and values with undecodable bytes. These come first, because a wrong encoding causes other flaws too. */
  readonly undecoded: Flaw[];
  /** The offsets of unquoted texts that a `#` ends. */
  readonly cutTexts: number[];
  readonly keys: KeyIndex;
};

/** In `Slack #checkout`, YAML takes the channel for a comment. A comment that is meant usually has a space after its `#`. */
const isCutByComment = ({ type, value, comment }: Scalar, text: string, end: number): boolean =>
  type === 'PLAIN' &&
  typeof value === 'string' &&
  /^[^\s#]/.test(comment ?? '') &&
  text.startsWith(' #', end);

function indexKeys(map: YAMLMap, note: (node: unknown, why: string) => void): ReadonlyMap<unknown, Pair> {
  const pairs = new Map<unknown, Pair>();
  for (const pair of map.items) {
    const { key } = pair;
    if (isMap(key)) note(key, 'a placeholder in {{ }} was not filled in');
    // The merge key `<<` is a symbol, and may be repeated.
    if (!isScalar(key) || typeof key.value === 'symbol') continue;
    // A key is a name, so `007:` must not become the number 7.
    if (key.type === 'PLAIN') key.value = key.source;
    if (pairs.has(key.value)) note(key, 'Map keys must be unique');
    pairs.set(key.value, pair);
  }
  return pairs;
}

/** Visits every node once, in the order of the file. */
function surveyOf(document: Document, text: string, suspects: readonly SuspectPattern[]): Survey {
  const survey: Survey = { flaws: [], undecoded: [], cutTexts: [], keys: new Map() };
  const anchors = new Set<string>();
  let aliases = 0;
  const note = (node: unknown, why: string): void => {
    survey.flaws.push({ offset: offsetOf(node) ?? 0, why });
  };
  visit(document, {
    Alias: (_key, alias) => {
      aliases += 1;
      if (aliases > YAML_LIMITS.aliases) note(alias, `a file has at most ${YAML_LIMITS.aliases} aliases`);
      if (!anchors.has(alias.source))
        note(alias, `the alias *${alias.source} leads nowhere; a text that begins with * needs quotes`);
    },
    Scalar: (_key, scalar) => {
      if (scalar.anchor !== undefined) anchors.add(scalar.anchor);
      if (UNDECODED.test(String(scalar.value)))
        survey.undecoded.push({ offset: offsetOf(scalar) ?? 0, why: `it has ${UNDECODED_BYTES}` });
      const found =
        LOOKALIKES.find(([pattern]) => pattern.test(String(scalar.value))) ??
        suspects.find(([pattern]) => scalar.type === 'PLAIN' && pattern.test(scalar.source ?? ''));
      if (found !== undefined) note(scalar, `it has ${found[1]}`);
      const end = scalar.range?.[1] ?? 0;
      if (isCutByComment(scalar, text, end)) survey.cutTexts.push(end);
    },
    Collection: (_key, collection, ancestors) => {
      if (collection.anchor !== undefined) anchors.add(collection.anchor);
      if (isMap(collection)) survey.keys.set(collection, indexKeys(collection, note));
      if (ancestors.filter(isNode).length < YAML_LIMITS.depth) return undefined;
      note(collection, TOO_DEEP);
      return visit.BREAK;
    },
  });
  return survey;
}

function syntaxFlaws(errors: readonly YAMLError[], text: string, subject: string): Flaw[] {
  const fence = errors.length === 0 ? -1 : text.search(/^```/m);
  if (fence >= 0)
    return [{ offset: fence, why: 'it has the ``` of a Markdown code block; remove these lines' }];
  return errors.map(({ code, pos: [offset], message }) => ({
    offset,
    why: code === 'MULTIPLE_DOCS' ? `a second document begins; a file configures one ${subject}` : message,
  }));
}

function offsetOfSetting(keys: KeyIndex, node: unknown, [step, ...rest]: SettingPath): number | undefined {
  if (step === undefined) return undefined;
  if (isSeq(node))
    return offsetOfSetting(keys, node.items[Number(step)], rest) ?? offsetOf(node.items[Number(step)]);
  const pair = isMap(node) ? keys.get(node)?.get(step) : undefined;
  return pair && (offsetOfSetting(keys, pair.value, rest) ?? offsetOf(pair.key));
}

function parse(text: string, subject: string, suspects: readonly SuspectPattern[]): Result<SettingsText> {
  const lineCounter = new LineCounter();
  // `indexKeys` finds repeated keys. The library would compare each key with every other one.
  const document = parseDocument(text, {
    lineCounter,
    merge: true,
    prettyErrors: false,
    logLevel: 'error',
    uniqueKeys: false,
  });
  const { flaws, undecoded, cutTexts, keys } = surveyOf(document, text, suspects);
  const [earliest] = [...flaws, ...syntaxFlaws(document.errors, text, subject)].sort(
    (one, other) => one.offset - other.offset,
  );
  const flaw = undecoded[0] ?? earliest;
  if (flaw !== undefined) {
    const { line, col } = lineCounter.linePos(flaw.offset);
    return refused('invalidRequest', `line ${line}, column ${col}: ${flaw.why}`);
  }
  const positionOf = (path: SettingPath): Position | undefined => {
    const offset = offsetOfSetting(keys, document.contents, path);
    return offset === undefined ? undefined : lineCounter.linePos(offset);
  };
  const warnings = cutTexts
    .slice(0, YAML_LIMITS.warnings)
    .map(
      (offset) =>
        `line ${lineCounter.linePos(offset).line}: the value ends before the #, which begins a comment. If the rest belongs to the value, put the value in quotes; otherwise put a space after the #`,
    );
  return accepted({ content: document.toJS(), positionOf, warnings });
}

/**
 * `subject` is what one file describes. `suspects` are refused unless they are in quotes. Neither an error nor a warning quotes
 * the offending line, because it may contain a secret.
 */
export function parseSettingsText(
  text: string,
  subject: string,
  suspects: readonly SuspectPattern[] = [],
): Result<SettingsText> {
  if (text.length > YAML_LIMITS.characters)
    return refused('invalidRequest', `it has more than ${YAML_LIMITS.characters} characters`);
  try {
    return parse(text, subject, suspects);
  } catch (error) {
    // The YAML library throws for aliases that multiply, for a merge key whose value is not a mapping, and when its stack overflows.
    return refused('invalidRequest', error instanceof RangeError ? TOO_DEEP : messageOf(error));
  }
}
