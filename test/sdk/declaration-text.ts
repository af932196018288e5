/** Prints the compiler's declarations compactly, in lines of a readable width. */
import ts from 'typescript';

const WIDTH = 120;
const INDENT = '  ';

/** A declaration, or a part of one, as a single line without comments. */
export function flatText(node: ts.Node): string {
  if (ts.isStringLiteral(node)) return JSON.stringify(node.text);
  const source = node.getSourceFile().text;
  // Between the children of a node there are only keywords, punctuation and comments.
  const between = (from: number, to: number): string =>
    source
      .slice(from, to)
      .replace(/\/\*.*?\*\//gs, '')
      .replace(/\s+/g, ' ');
  let text = '';
  let position = node.getStart();
  node.forEachChild((child) => {
    text += between(position, child.getStart()) + flatText(child);
    position = child.end;
  });
  return text + between(position, node.end);
}

/** Text, or the members between a pair of braces. */
type Piece = string | Piece[][];

function parse(tokens: Iterator<string>): Piece[][] {
  const members: Piece[][] = [[]];
  for (let next = tokens.next(); !next.done && next.value !== '}'; next = tokens.next()) {
    members.at(-1)?.push(next.value === '{' ? parse(tokens) : next.value);
    if (next.value === ';') members.push([]);
  }
  return members.filter((member) => inline(member) !== '');
}

const inline = (pieces: readonly Piece[]): string =>
  pieces
    .map((piece) => (typeof piece === 'string' ? piece : braced(piece)))
    .join('')
    .trim();

const braced = (members: readonly Piece[][]): string =>
  members.length === 0 ? '{}' : `{ ${members.map(inline).join(' ').replace(/;$/, '')} }`;

/**
 * Lays out the members of a type. Short members share a line, and a member that needs several lines has them to itself.
 */
function membersLines(members: readonly Piece[][], indent: string): string[] {
  const lines: string[] = [];
  let isShared = false;
  for (const member of members) {
    const joined = `${lines.at(-1)} ${inline(member)}`;
    if (isShared && joined.length <= WIDTH) {
      lines[lines.length - 1] = joined;
      continue;
    }
    const own = memberLines(member, indent);
    lines.push(...own);
    isShared = own.length === 1;
  }
  return lines;
}

function memberLines(pieces: readonly Piece[], indent: string): string[] {
  const lines: string[] = [];
  let line = indent;
  for (const piece of pieces) {
    const text = typeof piece === 'string' ? piece : braced(piece);
    const fits = line.length + text.length <= WIDTH;
    if (!fits && typeof piece !== 'string') {
      lines.push(`${line}{`, ...membersLines(piece, indent + INDENT));
      line = `${indent}}`;
    } else if (text.startsWith('|') && !fits) {
      lines.push(line.trimEnd());
      line = indent + INDENT + text;
    } else line += line === indent ? text.trimStart() : text;
  }
  return [...lines, line];
}

/** Breaks the text of {@link flatText} at braces, between members, and between the alternatives of a union. */
export function wrapped(text: string): string {
  const tokens = text.match(/[{};]|\|?(?:"(?:[^"\\]|\\.)*"|[^{};|"])+|\|/g) ?? [];
  return membersLines(parse(tokens.values()), '').join('\n');
}
