import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import type { RocketmqPort } from '../../src/core/leader/rocketmq-port.ts';
import type { LogPort, NodeEffect, NodeInput, PeerMessage } from '../../src/core/node/ports.ts';
import {
  clusterName,
  groupKey,
  groupName,
  nodeName,
  replicaId,
  siteName,
  term,
} from '../../src/core/primitives/identifiers.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import { type RunnableLoop, Runtime } from '../../src/main/runtime.ts';
import { testStore } from '../core/state/test-store.ts';
import { FIRST_ACCOUNTS } from '../support/first-accounts.ts';

const SELF = nodeName('node-a');
const PEER = nodeName('node-b');
const TARGET = {
  group: groupKey(clusterName('default'), groupName('orders-a')),
  replica: replicaId('orders-a-1'),
  address: '127.0.0.1:1',
};
const PERSIST: NodeEffect = {
  kind: 'persist',
  persistId: 7,
  batch: { hardState: null, snapshot: null, truncateFrom: null, entries: [], compactBelow: null },
};

let stop: () => void = () => undefined;
afterEach(() => stop());

/** A loop that answers each input with what the test says, around ports that remember. */
function scenery(
  answer: (input: NodeInput) => readonly NodeEffect[],
  persist: LogPort['persist'],
  rocketmq: RocketmqPort | null = null,
) {
  const inputs: NodeInput[] = [];
  const fatal: unknown[] = [];
  const waiting: { readonly kind: NodeInput['kind']; readonly found: (input: NodeInput) => void }[] = [];
  const time = { monotonicMs: 0, wallMs: 0 };
  const stalls: number[] = [];
  let depth = 0;
  let receive: (from: typeof PEER, message: PeerMessage) => void = () => undefined;
  const loop: RunnableLoop = {
    tickIntervalMs: () => 10,
    leads: () => true,
    takeHeldReplies: () => [],
    successor: () => null,
    meetsPredecessor: () => false,
    nodesSharing: () => [],
    step: (input) => {
      assert.equal(depth, 0, 'inputs never nest');
      depth += 1;
      if (input.kind !== 'tick') inputs.push(input);
      for (const { kind, found } of waiting) if (kind === input.kind) found(input);
      const effects = answer(input);
      depth -= 1;
      return effects;
    },
    state: () => testStore(),
    tierTime: (machine) => machine,
    nodeFindings: () => [],
    stateBytes: () => assert.fail('nobody asks'),
    routesRevision: () => 0,
    masterStanding: () => ({ kind: 'committed' }),
    isCurrent: () => true,
    checkBaseLevel: () => ({ ok: true, value: null }),
    evidence: () => [],
    brokerEvidence: () => [],
    canHandOver: () => false,
    nodeHealth: () => assert.fail('nobody asks'),
    serverHealth: () => [],
    figures: () => assert.fail('nobody asks'),
    clientFigures: () => assert.fail('nobody asks for metrics'),
    alerts: () => [],
    status: () => ({
      node: SELF,
      site: siteName('idc-a'),
      role: 'follower',
      term: term(1),
      leader: PEER,
      commitIndex: 0,
      appliedIndex: 0,
      lastIndex: 0,
      snapshotIndex: 0,
      leaderHeardMsAgo: 0,
    }),
  };
  let ended: (error: unknown) => void = () => undefined;
  const end = new Promise<unknown>((resolve) => {
    ended = resolve;
  });
  const runtime = new Runtime(loop, {
    clock: { now: () => ({ ...time }) },
    log: {
      stageSnapshot: async () => undefined,
      load: async () => assert.fail('loaded'),
      persist,
      close: async () => undefined,
    },
    transport: {
      send: () => undefined,
      onMessage: (handler) => {
        receive = handler;
      },
    },
    drivers: new Map(),
    rocketmq,
    heartbeats: { note: () => undefined, hold: async () => assert.fail('held') },
    writeLog: () => undefined,
    onStall: (stalledMs) => stalls.push(stalledMs),
    onFatal: (error) => {
      fatal.push(error);
      ended(error);
    },
  });
  stop = () => runtime.stop();
  const next = (kind: NodeInput['kind']): Promise<NodeInput> =>
    new Promise((found) => {
      waiting.push({ kind, found });
    });
  const fromPeer = (): void => receive(PEER, { kind: 'raft', message: { type: 'timeoutNow', term: 1 } });
  const passTime = (durationMs: number): void => {
    time.monotonicMs += durationMs;
    time.wallMs += durationMs;
  };
  return { runtime, loop, inputs, fatal, stalls, end, next, fromPeer, passTime };
}

const onRequest =
  (effect: NodeEffect) =>
  (input: NodeInput): readonly NodeEffect[] =>
    input.kind === 'request' ? [effect] : [];
const neverDone = (): Promise<void> => new Promise(() => undefined);
const READ = { type: 'readBarrier' } as const;

test('until it is started, a node keeps still and says so', async () => {
  const { runtime, inputs, fromPeer } = scenery(() => [], neverDone);
  fromPeer();
  runtime.input({ kind: 'stalled', stalledMs: 5 });
  const reply = await runtime.nodeApi().submit(READ);
  assert.ok(!reply.ok && reply.refusal.code === 'noLeader');
  assert.deepEqual(inputs, []);
  runtime.start();
  fromPeer();
  assert.deepEqual(
    inputs.map(({ kind }) => kind),
    ['settle', 'peer'],
  );
});

test('listeners hear of each input that has applied something, until they leave', () => {
  const store = testStore();
  const { runtime, loop, fromPeer } = scenery(({ kind }) => {
    if (kind === 'peer') store.appliedIndex += 1;
    return [];
  }, neverDone);
  loop.state = () => store;
  const heard: number[] = [];
  const leave = runtime.nodeApi().onApplied(() => heard.push(store.appliedIndex));
  runtime.start();
  fromPeer();
  runtime.input({ kind: 'tick' });
  fromPeer();
  leave();
  fromPeer();
  assert.deepEqual(heard, [1, 2]);
});

test('a node that stops sends the replies that its loop holds', async () => {
  const reply = accepted({ kind: 'committed', index: 2 } as const);
  const { runtime, loop } = scenery(() => [], neverDone);
  loop.takeHeldReplies = () => [{ requester: { kind: 'local', requestId: 1 }, reply }];
  runtime.start();
  const command = { type: 'keyValue.set', key: 'owner', value: 'team-shop' } as const;
  const answer = runtime.nodeApi().submit({ type: 'propose', command });
  runtime.stop();
  assert.equal(await answer, reply);
});

test('a node that was admitted starts with the loop that knows of it', () => {
  const { runtime, loop, inputs } = scenery(() => [], neverDone);
  const later: NodeInput[] = [];
  const step = (input: NodeInput): [] => {
    later.push(input);
    return [];
  };
  runtime.start({ ...loop, step });
  assert.deepEqual([inputs, later], [[], [{ kind: 'settle' }]]);
});

test('the loop learns of a stall before the tick that follows it', async () => {
  const { runtime, inputs, stalls, next, passTime } = scenery(() => [], neverDone);
  runtime.start();
  await next('tick');
  passTime(5_000);
  await next('tick');
  assert.deepEqual([inputs.at(-1)?.kind, stalls.length], ['stalled', 1]);
});

test('lookups that fill a turn give the loop an input, so that it can send heartbeats', async () => {
  const { runtime, inputs, passTime } = scenery(() => [], neverDone);
  runtime.start();
  const inputsAfter = async (durationMs: number): Promise<number> => {
    passTime(durationMs);
    runtime.nodeApi().status();
    await Promise.resolve();
    return inputs.length;
  };
  assert.deepEqual([await inputsAfter(20), await inputsAfter(60), await inputsAfter(20)], [1, 2, 2]);
});

test('a batch that is on disk is reported with its number', async () => {
  const { runtime, next } = scenery(onRequest(PERSIST), async () => undefined);
  runtime.start();
  const persisted = next('persisted');
  void runtime.nodeApi().submit(READ);
  assert.deepEqual(await persisted, { kind: 'persisted', persistId: 7 });
});

test('a disk that cannot keep its promise ends the process, once, and nothing goes on', async () => {
  const { runtime, inputs, fatal, end } = scenery(
    (input) => (input.kind === 'request' ? [PERSIST, PERSIST] : []),
    async () => {
      throw new Error('no space left');
    },
  );
  runtime.start();
  const reply = runtime.nodeApi().submit(READ);
  assert.match(String(await end), /no space left/);
  const answered = await reply;
  assert.ok(!answered.ok && answered.refusal.code === 'timedOut', 'whoever waits is told');
  runtime.input({ kind: 'handOver' });
  assert.equal(fatal.length, 1);
  assert.deepEqual(
    inputs.map(({ kind }) => kind),
    ['settle', 'request'],
  );
});

test('a broken invariant ends the process', async () => {
  const { runtime, end } = scenery((input) => {
    if (input.kind === 'peer') throw new Error('broken');
    return [];
  }, neverDone);
  runtime.start();
  runtime.input({
    kind: 'peer',
    from: PEER,
    message: { kind: 'raft', message: { type: 'timeoutNow', term: 1 } },
  });
  assert.match(String(await end), /broken/);
});

test('each request gets its own reply, also within its own step', async () => {
  const { runtime } = scenery(
    (input) =>
      input.kind === 'request'
        ? [
            {
              kind: 'reply',
              requestId: input.requestId,
              reply: accepted({ kind: 'current', index: input.requestId * 10 }),
            },
          ]
        : [],
    neverDone,
  );
  runtime.start();
  const replies = await Promise.all([runtime.nodeApi().submit(READ), runtime.nodeApi().submit(READ)]);
  assert.deepEqual(
    replies.map((reply) => (reply.ok && reply.value.kind === 'current' ? reply.value.index : null)),
    [10, 20],
  );
});

test('a stop answers what waits and refuses what comes', async () => {
  const { runtime } = scenery(() => [], neverDone);
  runtime.start();
  const nodeApi = runtime.nodeApi();
  const waiting = nodeApi.submit(READ);
  runtime.stop();
  const left = await waiting;
  const late = await nodeApi.submit(READ);
  assert.ok(!left.ok && left.refusal.code === 'timedOut');
  assert.ok(!late.ok && late.refusal.code === 'noLeader');
  runtime.start();
  const still = await nodeApi.submit(READ);
  assert.ok(!still.ok && still.refusal.code === 'noLeader', 'a stopped node is not started again');
});

test('a kind of broker without settings: looking sees silence, control says what is missing', async () => {
  const request = {
    steerId: 3,
    term: term(1),
    path: 0,
    target: { ...TARGET, accounts: FIRST_ACCOUNTS },
    action: { kind: 'resumeWrites' },
  } as const;
  const { runtime, next } = scenery(
    (input) =>
      input.kind === 'request'
        ? [
            { kind: 'probe', broker: 'redis', probeId: 5, target: TARGET, timeoutMs: 100 },
            { kind: 'steer', broker: 'redis', request },
          ]
        : [],
    neverDone,
  );
  runtime.start();
  const both = Promise.all([next('freshlyProbed'), next('steered')]);
  void runtime.nodeApi().submit(READ);
  const [probed, controlled] = await both;
  const ref = { group: TARGET.group, replica: TARGET.replica };
  assert.deepEqual(probed, {
    kind: 'freshlyProbed',
    probeId: 5,
    observation: { ref, fresh: true, outcome: { kind: 'silent', waitedMs: 0 } },
  });
  assert.ok(controlled.kind === 'steered' && controlled.result.outcome.kind === 'failed');
  assert.deepEqual([controlled.result.steerId, controlled.result.ref], [3, ref]);
  assert.match(controlled.result.outcome.detail, /add a section "redis"/);
});

test('events reach everybody who listens, and nobody who has stopped', () => {
  const event = { type: 'leadership', index: 1, leader: PEER, term: term(1) } as const;
  const { runtime } = scenery(
    (input) => (input.kind === 'peer' ? [{ kind: 'publish', event }] : []),
    neverDone,
  );
  runtime.start();
  const heard: string[] = [];
  const leave = runtime.nodeApi().subscribe(() => heard.push('first'));
  runtime.nodeApi().subscribe(() => heard.push('second'));
  const message = { kind: 'raft', message: { type: 'timeoutNow', term: 1 } } as const;
  runtime.input({ kind: 'peer', from: PEER, message });
  leave();
  runtime.input({ kind: 'peer', from: PEER, message });
  assert.deepEqual(heard, ['first', 'second', 'second']);
});

test('a loop asks for its batch to be settled behind everything that has happened by then', async () => {
  const { runtime, inputs, next } = scenery(
    (input) => (input.kind === 'request' && input.requestId === 1 ? [{ kind: 'settle' }] : []),
    neverDone,
  );
  runtime.start();
  const settled = next('settle');
  const nodeApi = runtime.nodeApi();
  void nodeApi.submit(READ);
  await Promise.resolve();
  void nodeApi.submit(READ);
  await settled;
  assert.deepEqual(
    inputs.map(({ kind }) => kind),
    ['settle', 'request', 'request', 'settle'],
  );
});

const ASK: NodeEffect = {
  kind: 'askBroker',
  askId: 3,
  address: '10.0.0.1:10911',
  ask: { kind: 'probe' },
  timeoutMs: 300,
};

test('a node that serves no RocketMQ brokers takes each of them for silent', async () => {
  const { runtime, next } = scenery(onRequest(ASK), neverDone);
  runtime.start();
  const answered = next('brokerAnswered');
  void runtime.nodeApi().submit(READ);
  assert.deepEqual(await answered, {
    kind: 'brokerAnswered',
    askId: 3,
    answer: { kind: 'silent', waitedMs: 0 },
  });
});

test('what a RocketMQ broker answers comes back with the number of the question', async () => {
  const asked: string[] = [];
  const port: RocketmqPort = {
    ask: async (address, { kind }, timeoutMs) => {
      asked.push(`${address} ${kind} ${timeoutMs}`);
      return { kind: 'acknowledged' };
    },
    close: async () => undefined,
  };
  const { runtime, next } = scenery(onRequest(ASK), neverDone, port);
  runtime.start();
  const answered = next('brokerAnswered');
  void runtime.nodeApi().submit(READ);
  assert.deepEqual(await answered, { kind: 'brokerAnswered', askId: 3, answer: { kind: 'acknowledged' } });
  assert.deepEqual(asked, ['10.0.0.1:10911 probe 300']);
});
