/**
 * Coverage marks: the branches of the product that a kept scenario has to reach. A mark quotes the source, as a planted
 * bug does, and V8's block coverage says whether that code ran. So the product needs no counters, and the core stays pure.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { Session } from 'node:inspector/promises';
import { SourceMap } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import { repositoryRoot } from '../../support/repository.ts';

/** How many seeds of a scenario are searched for its marks, or for a planted bug. */
export const SCENARIO_SEEDS = 40;

export const markSchema = z.strictObject({
  /** Relative to the root of the repository. */
  file: z.string(),
  /** Must occur in the file exactly once. The mark is reached when the last token of this text is executed. */
  code: z.string().min(1),
});

export type Mark = z.infer<typeof markSchema>;

/** A position in a compiled module. */
type Location = { readonly url: string; readonly offset: number };

/** The line on which the mark ends, and the mark's columns in that line. All count from 0, as in a source map. */
function lastLineOf({ file, code }: Mark): { line: number; from: number; to: number } {
  const [before, ...rest] = readFileSync(path.join(repositoryRoot, file), 'utf8').split(code);
  assert.equal(rest.length, 1, `the mark occurs ${rest.length} times in ${file}, not once: ${code}`);
  const lines = `${before}${code}`.split('\n');
  const to = lines.at(-1)?.length ?? 0;
  return { line: lines.length - 1, from: Math.max(0, to - code.length), to };
}

/** Finds the mark's last token in the build. Throws if the source no longer has the mark. */
export function locate(mark: Mark): Location {
  const { line, from, to } = lastLineOf(mark);
  const compiled = path.join(repositoryRoot, 'dist', mark.file.replace(/\.ts$/, '.js'));
  const sourceMap = new SourceMap(JSON.parse(readFileSync(`${compiled}.map`, 'utf8')));
  let offset: number | null = null;
  let lineOffset = 0;
  // Node can only map from the build to the source, so each word of the build is tried.
  for (const [compiledLine, text] of readFileSync(compiled, 'utf8').split('\n').entries()) {
    for (const { index: column } of text.matchAll(/["'`#]?\w+/g)) {
      const entry = sourceMap.findEntry(compiledLine, column);
      if (!('originalLine' in entry) || entry.originalLine !== line) continue;
      const isExact = entry.generatedLine === compiledLine && entry.generatedColumn === column;
      if (isExact && entry.originalColumn >= from && entry.originalColumn < to) offset = lineOffset + column;
    }
    lineOffset += text.length + 1;
  }
  assert.ok(offset !== null, `the mark does not end in executable code of ${mark.file}: ${mark.code}`);
  return { url: pathToFileURL(compiled).href, offset };
}

/** V8 reports nested ranges, of which the innermost has the count. It leaves out code that did not run at all. */
function wasExecuted({ url, offset }: Location, scripts: readonly Profiler.ScriptCoverage[]): boolean {
  const functions = scripts.find((script) => script.url === url)?.functions ?? [];
  const lengthOf = (range: Profiler.CoverageRange): number => range.endOffset - range.startOffset;
  const [innermost] = functions
    .flatMap(({ ranges, isBlockCoverage }) => ranges.map((range) => ({ ...range, isBlockCoverage })))
    .filter(({ startOffset, endOffset }) => startOffset <= offset && offset < endOffset)
    .sort((one, other) => lengthOf(one) - lengthOf(other));
  if (innermost === undefined || innermost.count === 0) return false;
  assert.ok(innermost.isBlockCoverage, `${url} was loaded before the coverage was started`);
  return true;
}

/** Carries out `run`, and returns the marks that it did not reach. Runs must not overlap. */
export type MissedMarks = (marks: readonly Mark[], run: () => Promise<void>) => Promise<readonly Mark[]>;

/** Call this before the product is imported, because V8 counts branches only in code that it compiles afterwards. */
export async function startCoverage(): Promise<MissedMarks> {
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  return async (marks, run) => {
    // Taking the counters resets them.
    await session.post('Profiler.takePreciseCoverage');
    await run();
    const { result } = await session.post('Profiler.takePreciseCoverage');
    return marks.filter((mark) => !wasExecuted(locate(mark), result));
  };
}
