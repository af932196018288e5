/**
 * The SDK's signatures as text. `npm run -s public-interface` writes them to public-interface.txt, so that a review sees
 * every change. The types of `contract` are left out, because `test/released` holds them to the last release's OpenAPI.
 */

import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import ts from 'typescript';
import { repositoryRoot } from '../support/repository.ts';
import { flatText, wrapped } from './declaration-text.ts';

export const PINNED_FILE = resolve(repositoryRoot, 'test/sdk/public-interface.txt');

const compiled = resolve(repositoryRoot, 'dist/src');
const ENTRIES = [
  ['pollux', resolve(compiled, 'sdk/index.d.ts')],
  ['pollux/admin', resolve(compiled, 'sdk/admin-client.d.ts')],
] as const;

const isOfSdk = (declaration: ts.Declaration): boolean => {
  const { fileName } = declaration.getSourceFile();
  return fileName.startsWith(compiled) && !fileName.startsWith(resolve(compiled, 'contract'));
};

export function publicInterface(): string {
  const program = ts.createProgram(
    ENTRIES.map(([, file]) => file),
    {
      module: ts.ModuleKind.NodeNext,
      target: ts.ScriptTarget.ES2023,
      strict: true,
      types: ['node'],
      typeRoots: [resolve(repositoryRoot, 'node_modules/@types')],
    },
  );
  return new InterfaceText(program).of(ENTRIES);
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
    if (module === undefined) throw new Error(`${file} is missing: run \`npm run -s build:package\` first`);
    return this.#checker
      .getExportsOfModule(module)
      .toSorted((left, right) => (left.name < right.name ? -1 : 1));
  }

  #original(symbol: ts.Symbol): ts.Symbol {
    return (symbol.flags & ts.SymbolFlags.Alias) === 0 ? symbol : this.#checker.getAliasedSymbol(symbol);
  }

  #text({ name, declarations = [] }: ts.Symbol): string {
    if (declarations.length === 0) throw new Error(`${name} has no declaration`);
    if (!declarations.every(isOfSdk)) return `${name}: of the contract`;
    const texts = declarations.map((declaration) => {
      const statement = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
      this.#follow(statement);
      return wrapped(flatText(statement).replace(/^(export )?(declare )?/, ''));
    });
    return texts.join('\n');
  }

  #follow(node: ts.Node): void {
    if (ts.isIdentifier(node)) {
      const found = this.#checker.getSymbolAtLocation(node);
      const symbol = found === undefined ? undefined : this.#original(found);
      const declaration = symbol?.declarations?.[0];
      const isOurs = declaration !== undefined && isOfSdk(declaration);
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
