/** Prints the compiler's declarations compactly: zod's types in the notation of TypeScript, and lines of a readable width. */
import ts from 'typescript';

const WIDTH = 120;
const INDENT = '  ';

/** A declaration, or a part of one, as a single line without comments. */
export function flatText(node: ts.Node): string {
  const schema = schemaText(node);
  if (schema !== null) return schema;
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

/** Returns the name of a zod type, such as `Object` for `z.ZodObject<...>`, and null for a type that is not zod's. */
const zodKind = (node: ts.Node | undefined): string | null =>
  node !== undefined && ts.isTypeReferenceNode(node)
    ? (/^z\.Zod(\w+)$/.exec(node.typeName.getText())?.[1] ?? null)
    : null;

/** The fields of an object type, sorted by name, because their order means nothing to a caller. */
export const fieldsOf = (node: ts.TypeLiteralNode): (readonly [name: string, type: ts.TypeNode])[] =>
  node.members
    .map((member) => {
      if (!ts.isPropertySignature(member) || member.type === undefined)
        throw new Error(`${member.getText()} is not a field`);
      return [member.name.getText(), member.type] as const;
    })
    .sort(([left], [right]) => (left < right ? -1 : 1));

function fieldText([name, type]: readonly [string, ts.TypeNode]): string {
  const inner = ts.isTypeReferenceNode(type) ? type.typeArguments?.[0] : undefined;
  return zodKind(type) === 'Optional' && inner !== undefined
    ? `${name}?: ${flatText(inner)};`
    : `${name}: ${flatText(type)};`;
}

/**
 * Prints a zod type in TypeScript's notation, or returns null for any other node. A zod type without such a notation
 * keeps its name and its arguments, so no information is dropped.
 */
function schemaText(node: ts.Node): string | null {
  const kind = zodKind(node);
  if (kind === null || !ts.isTypeReferenceNode(node)) return null;
  const [first, second] = node.typeArguments ?? [];
  if (first === undefined) return kind.toLowerCase();
  if (kind === 'Object' && ts.isTypeLiteralNode(first) && second !== undefined) {
    const mode = flatText(second).replace('z.core.$', '');
    return [...(mode === 'strip' ? [] : [mode]), '{', ...fieldsOf(first).map(fieldText), '}'].join(' ');
  }
  if (kind === 'Enum' && ts.isTypeLiteralNode(first))
    return fieldsOf(first)
      .map(([, value]) => flatText(value))
      .join(' | ');
  const options = ts.isTypeOperatorNode(first) ? first.type : first;
  if (kind.endsWith('Union') && ts.isTupleTypeNode(options)) {
    const union = options.elements.map(flatText).join(' | ');
    return second === undefined ? union : `by ${flatText(second)} (${union})`;
  }
  if (kind === 'Literal') return flatText(first);
  if (kind === 'Nullable') return `${flatText(first)} | null`;
  return `${kind}<${node.typeArguments?.map(flatText).join(', ')}>`;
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
export function wrapped(text: string, indent = ''): string {
  const tokens = text.match(/[{};]|\|?(?:"(?:[^"\\]|\\.)*"|[^{};|"])+|\|/g) ?? [];
  return membersLines(parse(tokens.values()), indent).join('\n');
}
