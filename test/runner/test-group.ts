/** How test/run.ts runs test files: by group, in which order, sharing a process or not, beside others or alone. */

/**
 * `real` tests start tiers and brokers as processes. `computing` tests are the unit tests that never look at the clock, so
 * `--all` can run them at the lowest priority, in the time in which real tests wait.
 */
export const GROUPS = ['unit', 'computing', 'real'] as const;
export type TestGroup = (typeof GROUPS)[number];

const COMPUTING_FOLDER =
  /^test\/(core|governance\/(topics|applications|paging|readiness)|simulation|house-rules)\//;
/** The contracts of the ports wait with real timers. */
const USES_THE_CLOCK = /performance\.now|Date\.now|processorMs|\/eventually\.ts'|-contract\.ts'/;

export const isTestFile = (file: string): boolean =>
  file.endsWith('.test.ts') && !file.startsWith('test/imports/planted/');

/** The files of `test/faults`, `test/interop` and `test/kubernetes` that start processes. Each runs its own cases side by side. */
const fillsTheMachine = (file: string): boolean => file.endsWith('.real.test.ts');

/** The group of the test file with this path from the root and this source text. */
export function groupOf(file: string, text: string): TestGroup {
  if (file.startsWith('test/real/') || fillsTheMachine(file)) return 'real';
  return COMPUTING_FOLDER.test(file) && !USES_THE_CLOCK.test(text) ? 'computing' : 'unit';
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
  'test/real/progress.test.ts',
  'test/real/rocketmq-registrations.test.ts',
  'test/real/sites.test.ts',
  'test/real/three-hosts.test.ts',
  'test/real/what-if.test.ts',
  // These run `pollux dev` or its tier with the default timeouts, and repeat no command.
  'test/real/demo.test.ts',
  'test/real/package.test.ts',
  'test/real/start-paths.test.ts',
]);

/** Of `real`: the slowest files begin first, so that none of them runs by itself at the end. */
export const BEGIN_FIRST: readonly string[] = [
  'test/real/rolling-upgrade.test.ts',
  'test/real/three-hosts.test.ts',
  'test/real/released-main.test.ts',
  'test/real/backup.test.ts',
];

/** These unit tests have a process each. They take long and begin first, so that nothing is left to wait for at the end. */
const APART = /^test\/(simulation|imports)\/[^/]+$|^test\/(bench\/run|runner\/run|house-rules\/map)\./;
const FILES_PER_PROCESS = 60;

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
export const needsTheMachineAlone = (file: string): boolean => ALONE.has(file) || fillsTheMachine(file);
