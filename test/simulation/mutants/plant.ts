/**
 * Plants mutants into a copy of the compiled code, so that everything else is what ships. The copy stands below the
 * build's own directory, where packages are found.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import type { Change, Mutant } from './mutant.ts';

/** All places of a mutant. */
export const changesOf = (mutant: Change & Pick<Mutant, 'also'>): readonly Change[] => [
  mutant,
  ...(mutant.also ?? []),
];

/** Why a change cannot be applied, or null. Usually the source has changed, and the `find` text needs updating. */
export function objectionTo({ find, replace }: Change, source: string): string | null {
  const places = source.split(find).length - 1;
  if (places !== 1) return `what it replaces stands in the file ${places} times, not once`;
  return find === replace ? 'it changes nothing' : null;
}

const compilerOptions = (root: string): ts.CompilerOptions => {
  const read = ts.readConfigFile(path.join(root, 'tsconfig.json'), ts.sys.readFile);
  return ts.parseJsonConfigFileContent(read.config, ts.sys, root).options;
};

export class PlantedCopy {
  readonly directory: string;
  readonly #root: string;
  readonly #options: ts.CompilerOptions;

  /** `root` is that of the repository, with `dist` built. */
  constructor(root: string) {
    this.#root = root;
    // A file that is compiled alone has no package.json, and would be treated as CommonJS.
    this.#options = { ...compilerOptions(root), module: ts.ModuleKind.ESNext, sourceMap: false };
    this.directory = mkdtempSync(path.join(root, 'dist', 'mutants-'));
    for (const part of ['src', 'test/simulation', 'test/core', 'test/redis', 'test/support'])
      cpSync(path.join(root, 'dist', part), path.join(this.directory, part), { recursive: true });
  }

  /** The copy holds this mutant, and no other, until the returned function was called. */
  plant(mutant: Change & Pick<Mutant, 'also'>): () => void {
    const files = new Set(changesOf(mutant).map(({ file }) => file));
    const undo = [...files].map((file) =>
      this.#write(
        file,
        changesOf(mutant).filter((change) => change.file === file),
      ),
    );
    return () => {
      for (const restore of undo) restore();
    };
  }

  #write(file: string, changes: readonly Change[]): () => void {
    let source = readFileSync(path.join(this.#root, file), 'utf8');
    for (const change of changes) {
      const objection = objectionTo(change, source);
      if (objection !== null) throw new Error(`${file}: ${objection}: ${change.find}`);
      source = source.replace(change.find, () => change.replace);
    }
    const { outputText } = ts.transpileModule(source, { compilerOptions: this.#options, fileName: file });
    const target = path.join(this.directory, file.replace(/\.ts$/, '.js'));
    const original = readFileSync(target);
    writeFileSync(target, outputText);
    return () => writeFileSync(target, original);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
