/**
 * The rule for the unit tests of the short run. A file is quick unless it imports something that takes time, itself or
 * through a helper in `test`. The rule reads no measured times, so every machine runs the same files.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

const SLOW_IMPORTS = {
  startsProcesses: /^node:(child_process|worker_threads)$/,
  opensSockets: /^node:(net|tls|https?)$|\/listener\.ts$/,
  writesTemporaryFiles: /^node:os$/,
  measuresTheHeap: /^node:v8$/,
  waitsInRealTime: /^node:timers\/promises$|\/eventually\.ts$/,
  triesRandomCases: /^fast-check$|\/run-length\.ts$/,
  simulatesATier: /\/node-loop\.ts$/,
};
const VALUE_IMPORT = /^import (?!type )[^;']*'([^']+)';$/gm;

const importsIn = (text: string): string[] => [...text.matchAll(VALUE_IMPORT)].map(([, name = '']) => name);

/** Has at most one entry for each helper in `test`. */
const importsByHelper = new Map<string, readonly string[]>();

function importsOfHelper(file: string): readonly string[] {
  const imports =
    importsByHelper.get(file) ?? (existsSync(file) ? importsIn(readFileSync(file, 'utf8')) : []);
  importsByHelper.set(file, imports);
  return imports;
}

/** Whether the test file with this path from `root` and this source text is quick. */
export function isQuick(root: string, file: string, text: string): boolean {
  // The loop also visits the entries that it adds.
  const modules = new Map<string, readonly string[]>([[path.join(root, file), importsIn(text)]]);
  for (const [importer, imports] of modules) {
    for (const name of imports) {
      if (Object.values(SLOW_IMPORTS).some((pattern) => pattern.test(name))) return false;
      const imported = path.resolve(path.dirname(importer), name);
      const isHelper = name.startsWith('.') && imported.startsWith(path.join(root, 'test/'));
      if (isHelper) modules.set(imported, importsOfHelper(imported));
    }
  }
  return true;
}
