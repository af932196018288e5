/**
 * Which test files belong to which run of `deploy/test.sh`. Every file is in `--all` unless it is marked as long
 * (`support/long.ts`). A quick unit test (`quick-files.ts`) is in the short run as well.
 */

import { spawnSync } from 'node:child_process';
import { LONG_PARTS, type LongPart, longReason } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';
import { isQuick } from './quick-files.ts';
import { groupOf } from './test-group.ts';

/** `all-on-valkey` is a step of `--all`. */
export const RUNS = ['short', 'all', 'all-on-valkey', ...LONG_PARTS] as const;
export type Run = (typeof RUNS)[number];

const real = (...names: readonly string[]): readonly string[] =>
  names.map((name) => `test/real/${name}.test.ts`);

const SHORT_REAL = real('promises');

/** These say what a server does, or fail a group over and upgrade it. `--all` runs them on Valkey. */
const ON_BOTH_SERVERS = real('append-only-files', 'redis-facts', 'redis-model', 'server-versions');

/** It upgrades a group from the installed server to the server under test. */
const ONLY_ON_VALKEY = real('server-versions');

/** These start servers only so that a group exists. */
const NOT_ABOUT_SERVERS = real(
  'alert-rules',
  'any-text',
  'applications',
  'archive',
  'console',
  'console-actions',
  'console-governance',
  'console-work',
  'declared-groups',
  'enforce-grants',
  'example-broker',
  'gateway',
  'gateway-balancer',
  'gateway-examples',
  'grants',
  'http-brokers',
  'limits-of-groups',
  'limits-of-nodes',
  'limits-of-topics',
  'live-figures',
  'longest-turn',
  'members',
  'metrics',
  'move-to-tls',
  'owner-alerts',
  'package',
  'refused-requests',
  'rolling-upgrade',
  'rotation',
  'route-flood',
  'sdk-examples',
  'secure-tier',
  'stale-subscribers',
  'stop-automatic',
  'three-hosts',
);

/** Every file that is named above. */
export const NAMED_FILES: readonly string[] = [SHORT_REAL, ON_BOTH_SERVERS, NOT_ABOUT_SERVERS].flat();

const isAboutServers = (file: string, text: string): boolean =>
  /support\/(redis-server|redis-group|ground)\.ts'/.test(text) &&
  !NOT_ABOUT_SERVERS.includes(file) &&
  !/^test\/(faults|interop)\//.test(file);

const isOnValkeyInAll = (file: string): boolean =>
  file.startsWith('test/redis/') || ON_BOTH_SERVERS.includes(file);

const triesFewCasesInAll = (text: string): boolean => /^import .*\bcases\b.*\/run-length\.ts';$/m.test(text);

const partOfWholeFile = (text: string): LongPart | undefined =>
  LONG_PARTS.find((part) => text.includes(`\nlongFile('${part}');`));

const hasTestsOf = (part: LongPart, text: string): boolean =>
  partOfWholeFile(text) === part || text.includes(`long('${part}')`);

/** Whether the test file with this path and this source text belongs to the run. */
export function isInRun(run: Run, file: string, text: string, root = repositoryRoot): boolean {
  switch (run) {
    case 'short':
      if (groupOf(file, text) === 'real') return SHORT_REAL.includes(file);
      return isInRun('all', file, text) && isQuick(root, file, text);
    case 'all':
      return partOfWholeFile(text) === undefined && !ONLY_ON_VALKEY.includes(file);
    case 'all-on-valkey':
      return isOnValkeyInAll(file);
    case 'simulations':
      return hasTestsOf(run, text) || (partOfWholeFile(text) === undefined && triesFewCasesInAll(text));
    case 'both-servers':
      return hasTestsOf(run, text) || (isAboutServers(file, text) && !isOnValkeyInAll(file));
    default:
      return hasTestsOf(run, text);
  }
}

/** Where a file runs that the short run, or a step of `--all`, does not hold. */
export function whySkipped(text: string): string {
  const part = partOfWholeFile(text);
  return part === undefined ? 'runs in a step of deploy/test.sh --all' : longReason(part);
}

/** Tests make their certificates while their file loads, which is too early for `leftOutIf`. */
export function lacksOpenssl(file: string, text: string): boolean {
  const needsIt =
    file.startsWith('test/released/') || /support\/(certificates|self-signed)\.ts'|'openssl'/.test(text);
  return needsIt && spawnSync('openssl', ['version']).error !== undefined;
}
