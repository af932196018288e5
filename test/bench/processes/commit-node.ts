/**
 * A node whose commits are measured. It has the loop, runtime, disk log and peer transport of a real one, but no listeners
 * and no brokers. As the leader it proposes the commands itself, so the figure is of consensus and disk, and not of HTTP.
 */

import type { NodeApi } from '../../../src/core/node/node-api.ts';
import { NodeLoop } from '../../../src/core/node/node-loop.ts';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { encodeCommand } from '../../../src/core/state/command-codec.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { Runtime } from '../../../src/main/runtime.ts';
import { systemClock } from '../../../src/platform/clock.ts';
import { openDiskLog } from '../../../src/platform/disk-log/disk-log.ts';
import { createLogger } from '../../../src/platform/logger.ts';
import { tcpTransport } from '../../../src/platform/peers/transport.ts';
import { peerTlsOf } from '../../support/certificates.ts';
import { type CommitLoad, type CommitNodeStart, commitNodeQuestion } from './commit-messages.ts';
import { answerQuestions } from './forked.ts';

const ELECTION_TIMEOUT_MS = 500;
const HEARTBEAT_INTERVAL_MS = 50;
/** Keys are used again and again: the tier holds only so many, and its state is not what is measured. */
const KEYS = 1_000;

async function start(question: CommitNodeStart): Promise<NodeApi> {
  const { node, directory, nodes } = question;
  const self = nodeName(node);
  const own = must(nodes.find(({ name }) => name === node));
  const clock = systemClock();
  const logger = createLogger({ level: 'error', node, to: { kind: 'stderr' } });
  const disk = await openDiskLog({ directory, node: self });
  const voters = nodes.map(({ name, site }) => ({ node: nodeName(name), site: siteName(site) }));
  const loop = new NodeLoop(
    {
      raft: {
        self,
        voters: voters.map((voter) => voter.node),
        electionTimeoutMs: ELECTION_TIMEOUT_MS,
        heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS,
        clockDriftRatio: 0.1,
      },
      coordinator: {
        self,
        site: siteName(own.site),
        voters,
        bootstrap: {
          tierId: 'benchmark',
          sites: nodes.map(({ site }) => ({ name: siteName(site), kind: 'idc' as const })),
          members: voters.map((voter) => ({
            name: voter.node,
            site: voter.site,
            httpUrl: 'http://127.0.0.1',
          })),
          token: { id: 'benchmark', sha256: '0'.repeat(64), role: 'operator', createdWallMs: 0 },
        },
        idPrefix: node,
        probeIntervalMs: 100,
      },
      requestTimeoutMs: 10_000,
      entriesBeforeSnapshot: LIMITS.entriesBeforeSnapshot,
    },
    await disk.load(),
    seededRandom(own.port),
    clock.now(),
  );
  const transport = tcpTransport({
    node: self,
    listen: { host: '127.0.0.1', port: own.port },
    peers: new Map(nodes.map(({ name, port }) => [nodeName(name), { host: '127.0.0.1', port }])),
    secret: 'a secret of the benchmark, which is on loopback only',
    tls: question.certificates === null ? null : peerTlsOf(question.certificates, 'enforcing'),
    tierId: () => loop.state().tierId,
    release: '',
    tierLevel: () => 0,
    logger,
  });
  const runtime = new Runtime(loop, {
    clock,
    log: disk,
    transport,
    drivers: new Map(),
    heartbeats: {
      note: () => undefined,
      hold: async () => refused('unknownGroup', 'There are no brokers in this benchmark.'),
    },
    rocketmq: null,
    writeLog: () => undefined,
    onStall: () => undefined,
    onFatal: (error) => {
      throw error;
    },
  });
  runtime.start();
  await transport.start();
  return runtime.nodeApi();
}

/** Commands of exactly `bytes` bytes in the log, a new one each time, as a listener makes them. */
function commandMaker(bytes: number): (position: number) => Command {
  const keyOf = (position: number): string => `benchmark-${String(position % KEYS).padStart(6, '0')}`;
  const empty = encodeCommand({ type: 'keyValue.set', key: keyOf(0), value: '' });
  const value = 'v'.repeat(bytes - empty.length);
  return (position) => ({ type: 'keyValue.set', key: keyOf(position), value });
}

/** As many lanes as commands are to be under way; each proposes its next one when the last is committed. */
async function commit(nodeApi: NodeApi, { commands, inFlight, commandBytes }: CommitLoad) {
  // As the founder of a whole tier does.
  if (nodeApi.state().featureLevel < FEATURE_LEVEL)
    await nodeApi.submit({ type: 'propose', command: { type: 'tier.raiseLevel', level: FEATURE_LEVEL } });
  const make = commandMaker(commandBytes);
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < commands) {
      const command = make(next);
      next += 1;
      const reply = await nodeApi.submit({ type: 'propose', command });
      if (!reply.ok) throw new Error(`a command was refused: ${reply.refusal.message}`);
    }
  };
  const startedMs = performance.now();
  await Promise.all(Array.from({ length: inFlight }, lane));
  return { elapsedMs: performance.now() - startedMs };
}

function must<Value>(value: Value | undefined | null): Value {
  if (value === undefined || value === null) throw new Error('asked before it was started');
  return value;
}

let node: NodeApi | null = null;
answerQuestions(commitNodeQuestion, async (question) => {
  switch (question.kind) {
    case 'start':
      node = await start(question);
      return {};
    case 'status': {
      const { role, appliedIndex } = must(node).status();
      return { isLeader: role === 'leader' && must(node).isCurrent() && appliedIndex > 0 };
    }
    case 'commit':
      return commit(must(node), question);
  }
});
