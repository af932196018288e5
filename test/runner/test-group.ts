/** What test/run.ts runs of the test files: by group, in the short run or only in the long one, beside others or alone. */
export type TestGroup = 'unit' | 'real';

/** By its path from the root; null for what is no test. */
export function groupOfTestFile(file: string): TestGroup | null {
  if (!file.endsWith('.test.ts') || file.startsWith('test/imports/planted/')) return null;
  return file.startsWith('test/real/') ? 'real' : 'unit';
}

/** Of `real`: files that measure time, or keep every processor busy by themselves. */
export const ALONE: ReadonlySet<string> = new Set([
  'test/real/benchmarks.test.ts',
  'test/real/console-sizes.test.ts',
  'test/real/faults.test.ts',
  'test/real/full-state.test.ts',
  'test/real/rocketmq-registrations.test.ts',
  'test/real/sites.test.ts',
  'test/real/stalled-node.test.ts',
  'test/real/what-if.test.ts',
]);

/** Of `real`: what the short run has; README.md says why. */
export const SHORT_REAL: ReadonlySet<string> = new Set([
  'test/real/console.test.ts',
  'test/real/package.test.ts',
  'test/real/promises.test.ts',
]);

/** Of `unit`: commands of developers, which start many processes and have no part in the product. */
export const LONG_UNIT: ReadonlySet<string> = new Set([
  'test/bench/run.test.ts',
  'test/imports/import-rules.test.ts',
  'test/runner/run.test.ts',
  'test/simulation/run.test.ts',
]);

export const isInShortRun = (file: string): boolean =>
  groupOfTestFile(file) === 'real' ? SHORT_REAL.has(file) : !LONG_UNIT.has(file);

/**
 * These files of `unit` have a process each. Most of them take long and begin first, so that nothing is left to wait for
 * at the end. Those of `http` share a module with a hook, which reaches only the first file of a process.
 */
const APART = /^test\/(simulation|runner|bench|house-rules|imports|http)\//;
const FILES_PER_PROCESS = 12;

/**
 * The files that one process runs after the other. Most files of `unit` take less time than a process takes to start, so
 * files of one folder share one.
 */
export function batchesOf(files: readonly string[], group: TestGroup): readonly (readonly string[])[] {
  const apart = files.filter((file) => group === 'real' || APART.test(file));
  const folders = new Map<string, string[]>();
  for (const file of files.filter((one) => !apart.includes(one))) {
    const folder = file.split('/')[1] ?? '';
    folders.set(folder, [...(folders.get(folder) ?? []), file]);
  }
  const shared = [...folders.values()].flatMap((together) =>
    Array.from({ length: Math.ceil(together.length / FILES_PER_PROCESS) }, (_, at) =>
      together.slice(at * FILES_PER_PROCESS, (at + 1) * FILES_PER_PROCESS),
    ),
  );
  return [...apart.map((file) => [file]), ...shared];
}

/** Whether no other test file may run beside this one. */
export const needsTheMachineAlone = (file: string): boolean => ALONE.has(file);

/** These take long, and have servers only so that a group exists. */
const NOT_ABOUT_SERVERS =
  /^test\/real\/(package|any-text|refused-requests|http-brokers|stalled-node|console[a-z-]*|live-figures|rotation)\./;

/** Whether a test file is about Redis servers, by its path and its text. These run once more on Valkey. */
export const isAboutServers = (file: string, text: string): boolean =>
  /^test\/(redis\/|real\/faults\.)/.test(file) ||
  (/support\/(redis-server|redis-group|ground)\.ts'/.test(text) && !NOT_ABOUT_SERVERS.test(file));

/** These say what a server does, or try the main promises on it. No run leaves one of them out on either server. */
export const ON_BOTH_SERVERS: ReadonlySet<string> = new Set([
  'test/real/append-only-files.test.ts',
  'test/real/faults.test.ts',
  'test/real/promises.test.ts',
  'test/real/redis-facts.test.ts',
  'test/real/redis-model.test.ts',
  'test/real/server-versions.test.ts',
]);

/** Of the `real` files about servers: those that the other server runs at this turn. The next turn swaps the halves. */
export const leftToOtherServer = (aboutServers: readonly string[], half: 1 | 2, turn: number): string[] =>
  aboutServers
    .filter((file) => groupOfTestFile(file) === 'real' && !ON_BOTH_SERVERS.has(file))
    .filter((_, place) => (place + turn + half) % 2 === 0);
