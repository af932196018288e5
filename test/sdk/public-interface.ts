/**
 * The package's public interface as text: what each entry of `exports` offers, with its signature as the compiler
 * knows it. `npm run -s public-interface` writes it to public-interface.txt, so that a review sees every change.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import ts from 'typescript';
import { z } from 'zod';
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { repositoryRoot } from '../support/repository.ts';

export const PINNED_FILE = resolve(repositoryRoot, 'test/sdk/public-interface.txt');

const compiled = resolve(repositoryRoot, 'dist/src');
const printer = ts.createPrinter({ removeComments: true, newLine: ts.NewLineKind.LineFeed });

const manifestSchema = z.object({
  exports: z.record(z.string(), z.union([z.string(), z.object({ types: z.string() })])),
});

/** Name of each entry, and its declarations as the build leaves them. */
function entries(): readonly (readonly [name: string, file: string])[] {
  const text = readFileSync(resolve(repositoryRoot, 'package.json'), 'utf8');
  return Object.entries(manifestSchema.parse(JSON.parse(text)).exports).flatMap(([path, entry]) =>
    typeof entry === 'string'
      ? []
      : [[path.replace('.', 'pollux'), resolve(repositoryRoot, entry.types.replace('types', 'src'))]],
  );
}

export function publicInterface(): string {
  const files = entries();
  const program = ts.createProgram(
    files.map(([, file]) => file),
    {
      module: ts.ModuleKind.NodeNext,
      target: ts.ScriptTarget.ES2023,
      strict: true,
      // Otherwise the order in a union depends on files that have nothing to do with it.
      stableTypeOrdering: true,
      types: ['node'],
      typeRoots: [resolve(repositoryRoot, 'node_modules/@types')],
    },
  );
  return new InterfaceText(program).of(files);
}

/** The compiler lists the fields of a derived type in an order that unrelated files may change. */
function sorted(node: ts.Node): ts.Node {
  const inner = ts.visitEachChild(node, sorted, undefined);
  if (!ts.isTypeLiteralNode(inner)) return inner;
  const nameOf = ({ name }: ts.TypeElement): string =>
    name !== undefined && (ts.isIdentifier(name) || ts.isStringLiteral(name)) ? name.text : '';
  return ts.factory.createTypeLiteralNode(
    inner.members.toSorted((left, right) => (nameOf(left) < nameOf(right) ? -1 : 1)),
  );
}

class InterfaceText {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;
  /** Declarations of the package that a signature mentions. */
  readonly #mentioned = new Set<ts.Symbol>();

  constructor(program: ts.Program) {
    this.#program = program;
    this.#checker = program.getTypeChecker();
  }

  of(files: readonly (readonly [name: string, file: string])[]): string {
    const exported = new Set<ts.Symbol>();
    const parts = files.map(([name, file]) => {
      const lines = this.#exportsOf(file).map((symbol) => {
        const original = this.#original(symbol);
        const isRepeated = exported.has(original);
        exported.add(original);
        return isRepeated ? `${symbol.name}: as above` : this.#text(original);
      });
      return `# ${name}\n${lines.join('\n')}`;
    });
    const inner: string[] = [];
    // A set also yields what is added while it is walked.
    for (const symbol of this.#mentioned) if (!exported.has(symbol)) inner.push(this.#text(symbol));
    return `${[...parts, `# mentioned, and not exported\n${inner.sort().join('\n')}`].join('\n\n')}\n`;
  }

  #exportsOf(file: string): readonly ts.Symbol[] {
    const source = this.#program.getSourceFile(file);
    const module = source === undefined ? undefined : this.#checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} is missing: run \`npm run -s build\` first`);
    return this.#checker
      .getExportsOfModule(module)
      .toSorted((left, right) => (left.name < right.name ? -1 : 1));
  }

  #original(symbol: ts.Symbol): ts.Symbol {
    return (symbol.flags & ts.SymbolFlags.Alias) === 0 ? symbol : this.#checker.getAliasedSymbol(symbol);
  }

  #text(symbol: ts.Symbol): string {
    const [declaration] = symbol.declarations ?? [];
    if (declaration === undefined) throw new Error(`${symbol.name} has no declaration`);
    const { name } = symbol;
    if (ts.isVariableDeclaration(declaration)) {
      const type = this.#checker.getTypeOfSymbol(symbol);
      if (name === 'ENDPOINTS') return this.#endpoints(type);
      const schema = this.#typeOf(type, '_zod');
      if (schema !== null) return `schema ${name}: ${this.#expanded(this.#typeOf(schema, 'output'))}`;
    }
    // An inferred type is written out: its schema says less to a reader.
    if (
      ts.isTypeAliasDeclaration(declaration) &&
      declaration.typeParameters === undefined &&
      /\bz\.(infer|input|output)</.test(declaration.type.getText())
    ) {
      return `type ${name} = ${this.#expanded(this.#checker.getDeclaredTypeOfSymbol(symbol))}`;
    }
    const whole = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
    this.#follow(whole);
    return printer.printNode(ts.EmitHint.Unspecified, whole, whole.getSourceFile());
  }

  /** What goes over the wire, endpoint by endpoint. */
  #endpoints(table: ts.Type): string {
    const lines = table.getProperties().map((property) => {
      const endpoint = this.#checker.getTypeOfSymbol(property);
      const part = (name: string): string => {
        const type = this.#typeOf(endpoint, name);
        const schema = type === null ? null : this.#typeOf(type, '_zod');
        return this.#expanded(
          schema === null ? type : this.#typeOf(schema, name === 'answer' ? 'output' : 'input'),
        );
      };
      const head = `ENDPOINTS.${property.name}: ${part('method')} ${part('path')}`.replaceAll('"', '');
      const body = ['parameters', 'query', 'body', 'answer'].map(
        (name) => `  ${name}: ${part(name).replaceAll('\n', '\n  ')}`,
      );
      const { needsToken } = ENDPOINTS[property.name as EndpointName];
      return [head, `  needsToken: ${needsToken}`, ...body].join('\n');
    });
    return lines.sort().join('\n');
  }

  #typeOf(type: ts.Type, name: string): ts.Type | null {
    const property = type.getProperty(name);
    return property === undefined ? null : this.#checker.getTypeOfSymbol(property);
  }

  #expanded(type: ts.Type | null): string {
    const { NoTruncation, InTypeAlias, MultilineObjectLiterals } = ts.NodeBuilderFlags;
    const flags = NoTruncation | InTypeAlias | MultilineObjectLiterals;
    const node = type === null ? undefined : this.#checker.typeToTypeNode(type, undefined, flags);
    if (node === undefined) throw new Error('a signature has a type');
    const file = ts.createSourceFile('type.ts', '', ts.ScriptTarget.ES2023);
    return printer.printNode(ts.EmitHint.Unspecified, sorted(node), file);
  }

  #follow(node: ts.Node): void {
    if (ts.isIdentifier(node)) {
      const found = this.#checker.getSymbolAtLocation(node);
      const symbol = found === undefined ? undefined : this.#original(found);
      const declaration = symbol?.declarations?.[0];
      const isOurs = declaration?.getSourceFile().fileName.startsWith(compiled) === true;
      const isNamed =
        declaration !== undefined &&
        (ts.isTypeAliasDeclaration(declaration) ||
          ts.isClassDeclaration(declaration) ||
          ts.isVariableDeclaration(declaration));
      if (symbol !== undefined && isOurs && isNamed) this.#mentioned.add(symbol);
    }
    node.forEachChild((child) => this.#follow(child));
  }
}

if (process.argv.includes('--write')) writeFileSync(PINNED_FILE, publicInterface());
