/** Has Maven run the JUnit tests of the brokers' plug-in, in `test/plug-in`. Planted bugs show that those tests can fail. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { long } from '../../../support/long.ts';
import { repositoryRoot } from '../../../support/repository.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { VERSIONS } from '../jars.ts';

const MAVEN_TIMEOUT_MS = 300_000;
const JAVA_FOLDERS = ['src/plug-in', 'src/sdk/java', 'test/plug-in'];
const ALL_PASSED = /Tests run: [1-9]\d*, Failures: 0, Errors: 0, Skipped: 0$/m;
/** Surefire counts a failed assertion as a failure, and any other exception as an error. */
const ASSERTION_FAILED = /Tests run: \d+, Failures: [1-9]/;

/** `file` is a class below `pollux/rocketmq`. The test class of the same name has to catch the bug. */
type SourceBug = { readonly file: string; readonly from: string; readonly to: string };

const BUGS: Readonly<Record<string, SourceBug>> = {
  'a failed member is dropped without consent': {
    file: 'membership/Membership',
    from: 'ids.add(id);',
    to: 'ids.add(id); else if (slave.hasFailed) ids.remove(id);',
  },
  'an unanswered proposal is forgotten': {
    file: 'membership/Membership',
    from: ' || slave.isProposed',
    to: '',
  },
  'a slave is proposed before it has caught up': {
    file: 'membership/Membership',
    from: ' && slave.ackOffset >= confirmOffset',
    to: '',
  },
  'a proposal is never withdrawn': { file: 'membership/Membership', from: 'return drops || ', to: 'return ' },
  'a slave has to reach the end of a growing log': {
    file: 'membership/Membership',
    from: 'JOINING_LAG_MS = 500',
    to: 'JOINING_LAG_MS = -1',
  },
  "RocketMQ's own rule appends epochs": {
    file: 'transfer/CompleteEpochFile',
    from: 'initCacheFromEntries(kept);',
    to: 'super.appendEntry(added);',
  },
  'a probation ends although the slave lags': {
    file: 'membership/Probation',
    from: '!isOver(nowMs)',
    to: 'false',
  },
  'a request circles between two former masters': {
    file: 'handover/Routing',
    from: 'hasTriedSuccessor ? ',
    to: 'false ? ',
  },
  'a stopping broker forgets a rare producer': {
    file: 'handover/RecentClients',
    from: 'Math.max(SHORTEST_QUIET_MS, 2 * longestPauseMs)',
    to: 'SHORTEST_QUIET_MS',
  },
  'a send outlives its epoch': { file: 'membership/WaitingSends', from: 'hasEnded || ', to: '' },
  'the gate does not wait': { file: 'sends/WriteGate', from: '!admitted.isEmpty() &&', to: 'isOpen &&' },
  'only rising offsets are copied': {
    file: 'progress/OffsetJournal',
    from: 'entry.offset != current',
    to: 'entry.offset < current',
  },
  'the cursor of another epoch counts': {
    file: 'progress/OffsetJournal',
    from: 'UUID.randomUUID() + ',
    to: '',
  },
  'one slave confirms for all': { file: 'progress/OffsetJournal', from: 'Math::min', to: 'Math::max' },
  'a cursor from the future counts': {
    file: 'progress/OffsetJournal',
    from: ' && change <= lastChange',
    to: '',
  },
  'a removal is not passed on': { file: 'progress/OffsetJournal', from: ' && !withRemovals', to: '' },
  'a slave joins without a comparison': {
    file: 'membership/Membership',
    from: ' && fitness == Fitness.FIT',
    to: '',
  },
  'a differing slave stays': { file: 'membership/Membership', from: 'isClose && !mustLeave', to: 'isClose' },
  'an epoch without messages is truncated': {
    file: 'transfer/CompleteEpochFile',
    from: 'offset + 1',
    to: 'offset',
  },
  'an expired file loses its epoch before it is deleted': {
    file: 'transfer/CompleteEpochFile',
    from: 'Math.min(offset, startOnDisk.getAsLong() - 1)',
    to: 'offset',
  },
  'queues with equal ends are equal': {
    file: 'store/QueueOutline',
    from: 'one == other || ',
    to: 'true || ',
  },
  'a queue may lack its first entries': {
    file: 'store/QueueOutline',
    from: '!lacksEarlierEntry',
    to: 'true',
  },
  'a fetch is known by the same ambiguous key': {
    file: 'redelivery/CheckpointKeys',
    from: 'String.join(" ", parts)',
    to: 'String.join("", parts)',
  },
  'a renamed thread goes unnoticed': {
    file: 'release/ServiceThreads',
    from: '!service.getServiceName().startsWith(prefix)',
    to: 'false',
  },
  'a repair does not wait for a missing ballot': {
    file: 'comparison/Vote',
    from: 'if (missing > 0) return Outcome.OPEN;',
    to: '',
  },
  'a truncation ignores the votes on later blocks': {
    file: 'comparison/Diagnosis',
    from: 'blocked == null ? null : blocked.obstacle',
    to: 'null',
  },
  "a handshake's tail is not kept": { file: 'store/LogTail', from: 'if (files != null)', to: 'if (false)' },
  'a slave removes every user that its master lacks': {
    file: 'metadata/BrokerAcl',
    from: 'differing.retainAll(master.deletedUsers);',
    to: 'differing.removeAll(master.users.keySet());',
  },
  "a slave joins without its master's users": {
    file: 'metadata/AclCopier',
    from: 'readyConnection == connectionNumber.getAsLong()',
    to: 'true',
  },
  'a restart clears a fault': {
    file: 'comparison/OwnFault',
    from: '!Files.exists(file)',
    to: 'file != null',
  },
  "a deleted topic's offset is trusted": {
    file: 'progress/OffsetCopier',
    from: '? offset : 0L',
    to: '? offset : offset',
  },
  "an application's offsets are dropped too": {
    file: 'progress/OffsetCopier',
    from: ' + MixAll.CID_RMQ_SYS_PREFIX',
    to: '',
  },
};

/** Runs `mvn test` in a copy of the repository's Java. Maven compiles only the files that have changed since its last run there. */
function mavenTest(copy: string, ...options: string[]): Promise<{ hasPassed: boolean; output: string }> {
  const words = ['-B', '-Dmaven.compiler.useIncrementalCompilation=false', ...options, 'test'];
  return new Promise((resolve) => {
    execFile('mvn', words, { cwd: join(copy, 'src/plug-in'), timeout: MAVEN_TIMEOUT_MS }, (failure, output) =>
      resolve({ hasPassed: failure === null, output }),
    );
  });
}

describe("the plug-in's classes", NEEDS_JAVA, () => {
  // The copy takes the planted bugs, and keeps Maven away from the jars that other tests use.
  let copy: string;
  before(() => {
    copy = mkdtempSync(join(tmpdir(), 'pollux-plug-in-'));
    for (const folder of JAVA_FOLDERS)
      cpSync(join(repositoryRoot, folder), join(copy, folder), { recursive: true });
  });
  after(() => rmSync(copy, { recursive: true, force: true }));

  async function expectAllToPass(...options: string[]): Promise<void> {
    const { hasPassed, output } = await mavenTest(copy, ...options);
    assert.ok(hasPassed, output);
    assert.match(output, ALL_PASSED);
  }

  test('the JUnit tests pass with the oldest release', () => expectAllToPass());

  test('the JUnit tests pass with the newest release', async () => {
    const jars = (await fetchedJars()).classPath(VERSIONS.newest).replaceAll(':', ',');
    await expectAllToPass(`-Dmaven.test.additionalClasspath=${jars}`);
  });

  for (const [name, { file, from, to }] of Object.entries(BUGS))
    test(`planted: ${name}`, long('rocketmq'), async (t) => {
      const path = join(copy, 'src/plug-in/pollux/rocketmq', `${file}.java`);
      const source = readFileSync(path, 'utf8');
      assert.ok(source.includes(from), `${file} no longer contains ${from}`);
      writeFileSync(path, source.replace(from, to));
      t.after(() => writeFileSync(path, source));
      const { output } = await mavenTest(copy, `-Dtest=${basename(file)}Test`);
      assert.match(output, ASSERTION_FAILED);
    });
});
