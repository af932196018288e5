/** The classes of the brokers' plug-in, without a broker. Planted bugs show that the checks in `java/` can fail. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { long } from '../../../support/long.ts';
import { repositoryRoot } from '../../../support/repository.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { BROKER_HOOK, VERSIONS } from '../jars.ts';

const run = promisify(execFile);
const CHECK_SOURCES = join(repositoryRoot, 'test/interop/rocketmq/plug-in/java');
const PLUG_IN_SOURCES = join(repositoryRoot, 'src/plug-in/pollux/rocketmq');

const CHECKS = {
  membership: {
    file: 'replication/Membership.java',
    what: 'every committed member has every confirmed message',
  },
  probation: {
    file: 'replication/Probation.java',
    what: 'a slow slave joins again only after it has kept up',
  },
  epochs: {
    file: 'replication/CompleteEpochFile.java',
    what: 'an epoch without messages does not defeat truncation',
  },
  sends: { file: 'replication/WaitingSends.java', what: 'only a confirmed send gets SEND_OK' },
  gate: {
    file: 'replication/WriteGate.java',
    what: 'a master steps down only after the sends that it has admitted',
  },
  offsets: {
    file: 'replication/OffsetJournal.java',
    what: 'every member has the offsets of a confirmed change',
  },
  progress: {
    file: 'replication/OffsetCopier.java',
    what: 'a slave trusts no offset that its master lacks',
  },
  queues: { file: 'store/QueueOutline.java', what: 'a stale queue differs, and an expired one does not' },
  checkpoints: {
    file: 'replication/CheckpointKeys.java',
    what: 'two POP fetches never share a key, and an acknowledgement keeps the key of its fetch',
  },
  fault: { file: 'replication/OwnFault.java', what: 'a broker still reports its fault after a restart' },
} as const;

type SourceBug = { readonly check: keyof typeof CHECKS; readonly from: string; readonly to: string };

const BUGS: Readonly<Record<string, SourceBug>> = {
  'a failed member is dropped without consent': {
    check: 'membership',
    from: 'ids.add(id);',
    to: 'ids.add(id); else if (slave.hasFailed) ids.remove(id);',
  },
  'an unanswered proposal is forgotten': { check: 'membership', from: ' || slave.isProposed', to: '' },
  'a slave is proposed before it has caught up': {
    check: 'membership',
    from: ' && slave.ackOffset >= confirmOffset',
    to: '',
  },
  'a proposal is never withdrawn': { check: 'membership', from: 'return drops || ', to: 'return ' },
  'a slave has to reach the end of a growing log': {
    check: 'membership',
    from: 'JOINING_LAG_MS = 500',
    to: 'JOINING_LAG_MS = -1',
  },
  "RocketMQ's own rule appends epochs": {
    check: 'epochs',
    from: 'initCacheFromEntries(kept);',
    to: 'super.appendEntry(added);',
  },
  'a probation ends although the slave lags': { check: 'probation', from: '!isOver(nowMs)', to: 'false' },
  'a send outlives its epoch': { check: 'sends', from: 'hasEnded || ', to: '' },
  'the gate does not wait': { check: 'gate', from: '!admitted.isEmpty() &&', to: 'isOpen &&' },
  'only rising offsets are copied': {
    check: 'offsets',
    from: 'entry.offset != current',
    to: 'entry.offset < current',
  },
  'the cursor of another epoch counts': { check: 'offsets', from: 'UUID.randomUUID() + ', to: '' },
  'one slave confirms for all': { check: 'offsets', from: 'Math::min', to: 'Math::max' },
  'a cursor from the future counts': { check: 'offsets', from: ' && change <= lastChange', to: '' },
  'a removal is not passed on': { check: 'offsets', from: ' && !withRemovals', to: '' },
  'a slave joins without a comparison': { check: 'membership', from: ' && fitness == Fitness.FIT', to: '' },
  'a differing slave stays': { check: 'membership', from: 'isClose && !mustLeave', to: 'isClose' },
  'an epoch without messages is truncated': { check: 'epochs', from: 'offset + 1', to: 'offset' },
  'an expired file loses its epoch before it is deleted': {
    check: 'epochs',
    from: 'Math.min(offset, startOnDisk.getAsLong() - 1)',
    to: 'offset',
  },
  'queues with equal ends are equal': { check: 'queues', from: 'one == other || ', to: 'true || ' },
  'a queue may lack its first entries': { check: 'queues', from: '!lacksEarlierEntry', to: 'true' },
  'a fetch is known by the same ambiguous key': {
    check: 'checkpoints',
    from: 'String.join(" ", parts)',
    to: 'String.join("", parts)',
  },
  'a restart clears a fault': { check: 'fault', from: '!Files.exists(file)', to: 'file != null' },
  "a deleted topic's offset is trusted": {
    check: 'progress',
    from: '? offset : 0L',
    to: '? offset : offset',
  },
  "an application's offsets are dropped too": {
    check: 'progress',
    from: ' + MixAll.CID_RMQ_SYS_PREFIX',
    to: '',
  },
};

/** Runs one check against the built jar, and returns what it printed. A class with a bug hides that of the jar. */
async function runCheck(t: TestContext, check: string, bug?: SourceBug): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'pollux-plug-in-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const sources = readdirSync(CHECK_SOURCES).map((name) => join(CHECK_SOURCES, name));
  if (bug !== undefined) {
    const { file } = CHECKS[bug.check];
    const source = readFileSync(join(PLUG_IN_SOURCES, file), 'utf8');
    assert.ok(source.includes(bug.from), `${file} no longer contains ${bug.from}`);
    writeFileSync(join(folder, basename(file)), source.replace(bug.from, bug.to));
    sources.push(join(folder, basename(file)));
  }
  const classPath = [folder, BROKER_HOOK, (await fetchedJars()).classPath(VERSIONS.newest)].join(':');
  await run('javac', ['-proc:none', '-d', folder, '-cp', classPath, ...sources]);
  const main = 'pollux.rocketmq.replication.Checks';
  return (await run('java', [`-Duser.home=${folder}`, '-cp', classPath, main, check, folder])).stdout;
}

describe("the plug-in's classes", NEEDS_JAVA, () => {
  for (const [check, { what }] of Object.entries(CHECKS))
    test(what, async (t) => assert.match(await runCheck(t, check), /^passed$/m));

  for (const [name, bug] of Object.entries(BUGS))
    test(`planted: ${name}`, long('rocketmq'), (t) =>
      assert.rejects(runCheck(t, bug.check, bug), /java\.lang\.AssertionError/),
    );
});
