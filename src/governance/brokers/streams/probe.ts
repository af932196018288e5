/** Writes a probe message to the master of a Redis group, and reads it back. */

import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { writeTermsOf } from '../../../core/routing/route.ts';
import { PROBE_CHANNEL } from '../../../redis/access-rules.ts';
import { type InfoFields, parseInfo } from '../../../redis/info-report.ts';
import { INSPECTION_LIMITS } from '../../topics/inspection/limits.ts';
import type { Usage } from '../../topics/inspection/probes.ts';
import type { BrokerHost } from '../host.ts';
import { Attempt, type ProbeWork } from '../probe-attempt.ts';
import { integerReply, MasterSession, script, textReply } from './master-session.ts';

/**
 * A script is atomic, so nobody ever sees the key. XADD comes first, because a full server refuses only a script's first
 * write.
 *
 * The message must reach no append-only file. A power cut could otherwise take a probe that was not synced yet, and a
 * quiet group would not resume by itself, because its file had shrunk (`doubtAboutDisk`). So the writes are not
 * propagated, and the slaves confirm a PUBLISH instead. That is stored nowhere, and it is no write in an old master's
 * tail. XREADGROUP cannot be used, because it propagates whatever `set_repl` says.
 */
const PROBE_SCRIPT = `
redis.set_repl(redis.REPL_NONE)
local id = redis.call('XADD', KEYS[1], '*', 'probe', '1')
local entries = redis.call('XRANGE', KEYS[1], id, id)
redis.call('DEL', KEYS[1])
redis.set_repl(redis.REPL_ALL)
redis.call('PUBLISH', '${PROBE_CHANNEL}', id)
return #entries`;

const countIn = (info: InfoFields, name: string): number => Number(info.get(name)) || 0;

/**
 * Whether the master has only snapshots, and its snapshot has all writes or is being made. After a restart, such a group
 * resumes by itself only if nothing was written since (`doubtAboutDisk`), and a probe must not take that away.
 */
const restsOnSnapshot = (info: InfoFields): boolean =>
  countIn(info, 'aof_enabled') === 0 &&
  (countIn(info, 'rdb_changes_since_last_save') === 0 || countIn(info, 'rdb_bgsave_in_progress') === 1);

/**
 * Whether the master is out of memory. Such a master gets no probe message, because a planned move would count the
 * error replies as errors of applications.
 */
const isFull = (info: InfoFields): boolean =>
  info.get('maxmemory_policy') === 'noeviction' &&
  countIn(info, 'maxmemory') > 0 &&
  countIn(info, 'used_memory') - countIn(info, 'mem_not_counted_for_evict') > countIn(info, 'maxmemory');

const usageOf = (info: InfoFields): Usage => ({
  memory: { usedBytes: countIn(info, 'used_memory'), limitBytes: countIn(info, 'maxmemory') || null },
  disk: info.has('aof_current_size')
    ? { usedBytes: countIn(info, 'aof_current_size'), usedShare: null }
    : null,
  slowShare: null,
});

/** Returns the number of slaves that have confirmed the message. */
async function writeAndConsume(
  session: MasterSession,
  attempt: Attempt,
  waitCount: number,
): Promise<Result<number>> {
  const { cluster, name } = session.group;
  attempt.isWriteHeld = true;
  const consumed = await session.ask(script(PROBE_SCRIPT, [`pollux:${cluster}:probe`], []), integerReply);
  attempt.isWriteHeld = false;
  if (!consumed.ok) return consumed;
  if (consumed.value !== 1)
    return refused('brokerRefused', `The master of ${name} did not deliver the message.`);
  // The slaves of a fenced master are revoked, so it cannot reach this count. The fence also closes this connection.
  return session.ask(['WAIT', String(waitCount), String(INSPECTION_LIMITS.confirmTimeoutMs)], integerReply);
}

export async function probeStreams(session: MasterSession, attempt: Attempt): Promise<Result<unknown>> {
  const text = await attempt.timed(() =>
    session.ask(['INFO', 'persistence', 'memory', 'replication'], textReply),
  );
  if (!text.ok) return text;
  const info = parseInfo(text.value);
  attempt.usage = usageOf(info);
  if (isFull(info))
    return refused('brokerFull', `The memory of the master of ${session.group.name} is full.`);
  attempt.isDryRun = restsOnSnapshot(info);
  const looked = await session.look({ createsKeys: !attempt.isDryRun });
  if (!looked.ok) return looked;
  const waitCount = writeTermsOf(session.group)?.waitCount ?? 0;
  const slaves = attempt.isDryRun
    ? accepted(countIn(info, 'connected_slaves'))
    : await attempt.timed(() => writeAndConsume(session, attempt, waitCount));
  if (!slaves.ok || slaves.value >= waitCount) return slaves;
  const found = attempt.isDryRun ? 'are connected' : 'confirmed the message';
  return refused(
    'timedOut',
    `${slaves.value} slaves of ${session.group.name} ${found}, and its write policy needs ${waitCount}.`,
  );
}

async function atMaster<Value>(
  { node, brokers }: BrokerHost,
  key: GroupKey,
  attempt: Attempt,
  work: (session: MasterSession) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const { redis, self, clock, openConnection } = brokers;
  if (redis === null)
    return refused('brokerUnreachable', `${self} has no \`redis\` section in its configuration.`);
  // Read the group's state right before its probe, because a round over many groups takes seconds.
  const state = await node.groupState(key);
  // The node's state was confirmed as current when the round began. Once the probe has timed out, `isCurrent` turns
  // false, which keeps the session from sending further commands.
  const nodeApi = { state: () => state, status: () => ({ node: self }), isCurrent: () => !attempt.isOver };
  const session = await MasterSession.open(redis, { nodeApi, clock, openConnection }, key);
  return session.ok ? work(session.value).finally(() => session.value.close()) : session;
}

export const probeGroup = (host: BrokerHost, key: GroupKey, attempt: Attempt): Promise<Result<unknown>> =>
  atMaster(host, key, attempt, (session) => probeStreams(session, attempt));

export function withProbeWriter(host: BrokerHost, key: GroupKey, work: ProbeWork): Promise<Result<null>> {
  const attempt = new Attempt(host.brokers.clock);
  return atMaster(host, key, attempt, (session) =>
    work(async () => {
      const probed = await probeStreams(session, attempt);
      if (attempt.isDryRun) return accepted('dryRun');
      return probed.ok ? accepted('acknowledged') : probed;
    }),
  );
}
