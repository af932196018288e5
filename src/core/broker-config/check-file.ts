/**
 * Checks a `broker.conf`. RocketMQ ignores what it cannot parse, and logs nothing about it. So a finding also says why a line
 * that looks right has no effect.
 */

import { isomorphicDecode } from '@exodus/bytes/encoding-lite.js';
import type { Advice, Level, SetUp } from './advised.ts';
import { correctionText, type WrongSetting, wrongSettings } from './judge.ts';
import { type Property, parseProperties } from './properties.ts';

export type FileFinding = {
  readonly level: Level;
  /** Null if no line of the file is at fault. */
  readonly line: number | null;
  readonly text: string;
  /** Null for a fault of the file as a whole. */
  readonly setting: WrongSetting | null;
};

/** UTF-8's byte order mark as Java reads it: in ISO 8859-1, and as a part of the first key. */
const BYTE_ORDER_MARK = '\u00ef\u00bb\u00bf';

const fileProblem = (line: number | null, text: string): FileFinding => ({
  level: 'problem',
  line,
  text,
  setting: null,
});

/** The value that the broker takes from a line, as in RocketMQ's `MixAll.properties2Object`. Only texts are trimmed. */
function valueInEffect({ fallback }: Advice, written: string | undefined): string {
  if (written === undefined) return String(fallback);
  if (typeof fallback === 'string') return written.trim();
  if (typeof fallback === 'boolean') return String(written.toLowerCase() === 'true');
  return String(/^[+-]?\d{1,15}$/.test(written) ? Number(written) : fallback);
}

function whyMisread(written: string): string {
  if (/\s[#!]|#/.test(written)) return 'a comment needs a line of its own';
  if (written !== written.trimEnd()) return 'the value ends with a space';
  return `it cannot parse '${written}'`;
}

/** Says which value is in effect, and where that value comes from. */
function originOf(
  { name, value }: WrongSetting,
  entries: readonly Property[],
): Pick<FileFinding, 'line' | 'text'> {
  const own = entries.filter(({ key }) => key === name);
  const last = own.at(-1);
  if (last === undefined) {
    const byDefault = value === '' ? '' : `, so it is ${value}`;
    const alike = entries.find(({ key }) => key.replace(/\W/g, '').toLowerCase() === name.toLowerCase());
    if (alike === undefined) return { line: null, text: `${name} is not set${byDefault}.` };
    return {
      line: alike.line,
      text: `The broker ignores this line, because its key is not spelled exactly ${name}. ${name} is not set${byDefault}.`,
    };
  }
  const earlier = own.at(-2);
  const overrides = earlier === undefined ? '' : ` This line overrides line ${earlier.line}.`;
  const isAsWritten = last.value.trim().toLowerCase() === value.toLowerCase();
  const text = isAsWritten
    ? `${name} is ${value === '' ? 'empty' : value}.`
    : `The broker takes ${name} as ${value}, because ${whyMisread(last.value)}.`;
  return { line: last.line, text: `${text}${overrides}` };
}

/** A mark before a comment or an empty line is harmless: it only makes a key that no setting has. */
function hiddenByMark({ key, line }: Property): FileFinding[] {
  if (!key.startsWith(BYTE_ORDER_MARK) || !/^\w/.test(key.slice(BYTE_ORDER_MARK.length))) return [];
  const name = key.slice(BYTE_ORDER_MARK.length);
  return [
    fileProblem(
      line,
      `The broker ignores ${name}, because a byte order mark precedes it. Save the file as UTF-8 without that mark.`,
    ),
  ];
}

export function checkFile(bytes: Uint8Array, setUp: SetUp): FileFinding[] {
  // Java reads the file as ISO 8859-1, in which every byte is a character.
  const { entries, malformedLines } = parseProperties(isomorphicDecode(bytes));
  const withNul = entries.find(({ key, value }) => `${key}${value}`.includes('\0'));
  if (withNul !== undefined)
    return [
      fileProblem(
        withNul.line,
        'The broker misreads this line, because it has NUL bytes, as all lines in UTF-16 do. Save the file as UTF-8 without a byte order mark.',
      ),
    ];
  const written = new Map(entries.map(({ key, value }) => [key, value]));
  const wrong = wrongSettings(setUp, (advice) => valueInEffect(advice, written.get(advice.name)));
  return [
    ...malformedLines.map((line) =>
      fileProblem(
        line,
        'The broker does not start, because \\u begins an escape here. Write / or \\\\ in a path.',
      ),
    ),
    ...entries.flatMap(hiddenByMark),
    ...wrong.map((setting) => {
      const { line, text } = originOf(setting, entries);
      return { level: setting.level, line, text: `${text} ${correctionText(setting)}.`, setting };
    }),
  ];
}
