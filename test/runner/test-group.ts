/** How test/run.ts runs test files: by group, in which order, sharing a process or not, beside others or alone. */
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
  // Its ioredis clients have to reconnect within the second for which the nodes hold back `+switch-master`.
  'test/real/fleet.test.ts',
  'test/real/full-state.test.ts',
  'test/real/limits-of-groups.test.ts',
  'test/real/limits-of-nodes.test.ts',
  'test/real/limits-of-topics.test.ts',
  'test/real/rocketmq-registrations.test.ts',
  'test/real/sites.test.ts',
  'test/real/three-hosts.test.ts',
  'test/real/what-if.test.ts',
]);

/** Of `real`: the slowest files begin first, so that none of them runs by itself at the end. */
export const BEGIN_FIRST: readonly string[] = [
  'test/real/package.test.ts',
  'test/real/rolling-upgrade.test.ts',
  'test/real/three-hosts.test.ts',
  'test/real/released-main.test.ts',
  'test/real/backup.test.ts',
  'test/real/start-paths.test.ts',
];

/** These files of `unit` have a process each. They take long and begin first, so that nothing is left to wait for at the end. */
const APART = /^test\/(simulation|runner|house-rules|imports)\/[^/]+$|^test\/bench\/run\./;
const FILES_PER_PROCESS = 20;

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
  const ordered = new Set([...BEGIN_FIRST.filter((file) => apart.includes(file)), ...apart]);
  return [...[...ordered].map((file) => [file]), ...shared];
}

/** Whether no other test file may run beside this one. */
export const needsTheMachineAlone = (file: string): boolean => ALONE.has(file);
