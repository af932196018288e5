/**
 * Brings `dist` up to date: a module for each source file, the console and the command. It checks no types, because esbuild
 * transpiles the tree in a tenth of the compiler's time; `npm run check:types` checks them and writes the declarations.
 * A build that is up to date stays untouched, since tests in this checkout may be running it.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative, resolve } from 'node:path';
import { promisify } from 'node:util';
import { transform } from 'esbuild';

/** The time of the last change and the size of each file, by its path. */
type Stamps = Record<string, string>;

const STAMPS_FILE = 'dist/.built.json';
const GENERATED = 'src/sdk/request-lines-generated.ts';
/** The files that control the build. After a change to one of them, everything is built anew. */
const TOOLS = /^(package-lock\.json|(.*\/)?tsconfig\.json|deploy\/(build.*|request-lines)\.ts)$/;
/** An import of one of our modules, as esbuild prints it. esbuild keeps the extension `.ts`, which has to become `.js`. */
const RELATIVE_IMPORT = /(^import |^(?:import|export|\}).* from |\bimport\(\s*)"(\.[^"]*)\.tsx?"/gm;

const isModule = (file: string): boolean => /(?<!\.d)\.tsx?$/.test(file);

function filesBelow(folder: string): string[] {
  // The files in this folder break the import rules on purpose, to test the checker. They never run.
  if (folder === 'test/imports/planted') return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesBelow(file);
    return entry.isFile() && /\.(tsx?|css|html|svg)$|\/tsconfig\.json$/.test(file) ? [file] : [];
  });
}

function stampOf(file: string): string {
  const { mtimeMs, size } = statSync(file);
  return `${mtimeMs} ${size}`;
}

async function transpile(file: string): Promise<void> {
  const target = `dist/${file.replace(/\.tsx?$/, '.js')}`;
  const { code, map } = await transform(readFileSync(file), {
    loader: file.endsWith('.tsx') ? 'tsx' : 'ts',
    target: 'es2023',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcefile: relative(dirname(target), file),
    sourcemap: true,
    sourcesContent: false,
  });
  const linkToMap = `//# sourceMappingURL=${basename(target)}.map\n`;
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, code.replace(RELATIVE_IMPORT, '$1"$2.js"') + linkToMap);
  writeFileSync(`${target}.map`, map);
}

function removeOutputsOf(file: string): void {
  for (const ending of ['.js', '.js.map']) {
    rmSync(`dist/${file.replace(/\.tsx?$/, ending)}`, { force: true });
  }
}

const runScript = (name: string) => promisify(execFile)(process.execPath, [`dist/deploy/${name}.js`]);

async function bringUpToDate(): Promise<void> {
  const files = ['package-lock.json', 'tsconfig.json', ...['src', 'test', 'deploy'].flatMap(filesBelow)];
  const stamps: Stamps = Object.fromEntries(files.map((file) => [file, stampOf(file)]));
  const built: Stamps = existsSync(STAMPS_FILE) ? JSON.parse(readFileSync(STAMPS_FILE, 'utf8')) : {};
  const removed = Object.keys(built).filter((file) => !(file in stamps));
  const edited = files.filter((file) => stamps[file] !== built[file]);
  const isWhole = [GENERATED, 'dist/src', 'dist/test', 'dist/deploy', 'dist/console', 'dist/command'].every(
    existsSync,
  );
  const stale = isWhole && !edited.some((file) => TOOLS.test(file)) ? edited : files;
  const changed = [...stale, ...removed];
  if (changed.length === 0) return;

  // If this build fails halfway, the next one repeats these files, even where an edit has been undone since.
  for (const file of changed) built[file] = 'unfinished';
  mkdirSync('dist', { recursive: true });
  writeFileSync(STAMPS_FILE, JSON.stringify(built));

  for (const file of removed.filter(isModule)) removeOutputsOf(file);
  await Promise.all(stale.filter(isModule).map(transpile));
  if (changed.some((file) => file.startsWith('src/contract/'))) {
    await runScript('request-lines');
    await transpile(GENERATED);
    stamps[GENERATED] = stampOf(GENERATED);
  }
  if (changed.some((file) => file.startsWith('src/'))) {
    await Promise.all([runScript('build-console'), runScript('build-command')]);
  }
  writeFileSync(STAMPS_FILE, JSON.stringify(stamps));
}

// esbuild is written in Go, and spends a third of a short run on collecting garbage unless it is told otherwise.
process.env['GOGC'] = '800';
process.chdir(resolve(import.meta.dirname, '..'));
try {
  await bringUpToDate();
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
