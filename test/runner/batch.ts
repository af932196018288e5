/** One process of node:test, which runs one test file or several in turn. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { run } from 'node:test';
import type { TestEvent } from 'node:test/reporters';
import { pathToFileURL } from 'node:url';
import { RUN_VARIABLE } from '../support/run-length.ts';

/** These end a process that hangs. Each wait within a test has a shorter limit of its own. */
const PROCESS_TIMEOUT_MS = 50 * 60_000;
const LONG_PROCESS_TIMEOUT_MS = 4 * 60 * 60_000;
const EXIT_GRACE = { ticks: 100, tickMs: 100 };

/**
 * Ends the process after its last test, if a failed test or a third-party client has left a socket open. The results
 * must be written out first, which takes long in a process that gets little processor time. So the grace period counts
 * only the ticks of a timer at which no output is pending.
 */
const EXIT = `
  let quietTicks = 0;
  function tick() {
    quietTicks = process.stdout.writableLength > 0 ? 0 : quietTicks + 1;
    if (quietTicks >= ${EXIT_GRACE.ticks}) process.exit();
  }
  after(() => void setInterval(tick, ${EXIT_GRACE.tickMs}).unref());`;

/** No test begins before all files have loaded, because loading blocks the process for longer than some tests wait. */
const LOAD = `
  const loading = [];
  async function load(url) {
    loading.push(import(url));
    await loading.at(-1);
    await Promise.allSettled(loading);
  }`;

/** Each file becomes a suite, so that its hooks do not reach the other files. */
function moduleText(root: string, files: readonly string[], hasPattern: boolean): string {
  const suites = files.map((file) => {
    const url = pathToFileURL(path.join(root, 'dist', file.replace(/\.ts$/, '.js'))).href;
    // A pattern that matched the name of the suite would select all its cases.
    const name = hasPattern ? '…' : file;
    return `describe(${JSON.stringify(name)}, () => load(${JSON.stringify(url)}));`;
  });
  return ["import { after, describe } from 'node:test';", LOAD, ...suites, EXIT].join('\n');
}

/** Node 20 reports the cases that a pattern did not select as skipped. Later versions omit them. */
const isUnselected = ({ type, data }: TestEvent): boolean =>
  type === 'test:pass' && data.skip === 'test name does not match pattern';

/** The counts of one process, which the last line of the run replaces. */
const isCount = ({ type, data }: TestEvent): boolean =>
  type === 'test:diagnostic' && data.nesting === 0 && /^\w+ [\d.]+$/.test(data.message);

export async function* runBatch(
  root: string,
  files: readonly string[],
  pattern: string | undefined,
): AsyncGenerator<TestEvent> {
  const scratch = mkdtempSync(path.join(tmpdir(), 'pollux-test-run-'));
  try {
    const module = path.join(scratch, 'batch.mjs');
    writeFileSync(module, moduleText(root, files, pattern !== undefined));
    const hasLongTests = !/^(short|all)/.test(process.env[RUN_VARIABLE] ?? '');
    const events: AsyncIterable<TestEvent> = run({
      files: [module],
      timeout: hasLongTests ? LONG_PROCESS_TIMEOUT_MS : PROCESS_TIMEOUT_MS,
      testNamePatterns: pattern,
    });
    // A case's start is held back until its result shows whether the case was selected.
    let start: TestEvent | null = null;
    for await (const event of events) {
      if (start !== null && !isUnselected(event)) yield start;
      start = event.type === 'test:start' ? event : null;
      if (start === null && !isUnselected(event) && !isCount(event)) yield event;
    }
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
