/**
 * Reads a file as `java.util.Properties.load` does, quirks included, because a check has to see what the broker will see. Unlike
 * the parsers on npm, it keeps the line of each entry and the spaces after a value.
 */

export type Property = { readonly key: string; readonly value: string; readonly line: number };

export type PropertiesFile = {
  /** In the order of the file. Of several entries with one key, the last one counts. */
  readonly entries: readonly Property[];
  /** The lines with a `\u` that no four hexadecimal digits follow. Java refuses such a file. */
  readonly malformedLines: readonly number[];
};

const LEADING_SPACE = /^[ \t\f]+/;
const KEY_AND_SEPARATOR = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*/s;
const ESCAPE = /\\(u[0-9a-fA-F]{4}|.)/gs;
const ESCAPED: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

function isContinued(line: string): boolean {
  let backslashes = 0;
  while (line[line.length - 1 - backslashes] === '\\') backslashes += 1;
  return backslashes % 2 === 1;
}

/** Joins continued lines, and drops comments and empty lines. A comment is never continued. */
function logicalLines(text: string): { readonly text: string; readonly line: number }[] {
  const lines: { text: string; line: number }[] = [];
  let open: { text: string; line: number } | null = null;
  for (const [index, natural] of text.split(/\r\n|\r|\n/).entries()) {
    const part = natural.replace(LEADING_SPACE, '');
    if (open === null) {
      if (part === '' || part.startsWith('#') || part.startsWith('!')) continue;
      open = { text: '', line: index + 1 };
      lines.push(open);
    }
    const continues = isContinued(part);
    open.text += continues ? part.slice(0, -1) : part;
    if (!continues) open = null;
  }
  return lines;
}

const unescaped = (text: string): string =>
  text.replace(ESCAPE, (_, code: string) =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPED[code] ?? code),
  );

export function parseProperties(text: string): PropertiesFile {
  const lines = logicalLines(text);
  return {
    entries: lines.map(({ text: entry, line }) => {
      const [head = '', key = ''] = KEY_AND_SEPARATOR.exec(entry) ?? [];
      return { key: unescaped(key), value: unescaped(entry.slice(head.length)), line };
    }),
    malformedLines: lines
      .filter(({ text: entry }) => [...entry.matchAll(ESCAPE)].some(([, code]) => code === 'u'))
      .map(({ line }) => line),
  };
}
