import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { MessageChannel, Worker } from 'node:worker_threads';
import { WorkerThread } from '../../../../src/governance/worker/node-side/worker-thread.ts';
import type { NodeCalls } from '../../../../src/governance/worker/ports.ts';

/** A worker that takes every change, ends with an error when it is asked for clients, and knows no ping. */
const SCRIPT = `
  const { parentPort } = require('node:worker_threads');
  import(${JSON.stringify(import.meta.resolve('birpc'))}).then(({ createBirpc }) => createBirpc(
    {
      reconcile: () => ({ ok: true, value: null }),
      clients: () => new Promise(() => setImmediate(() => { throw new Error('a bug'); })),
    },
    { post: (message) => parentPort.postMessage(message), on: (receive) => parentPort.on('message', receive) },
  ));`;

function supervised(t: TestContext, spawn = () => new Worker(SCRIPT, { eval: true })) {
  const time = { nowMs: 0 };
  t.mock.method(performance, 'now', () => time.nowMs);
  const threads: Worker[] = [];
  const errors: string[] = [];
  const log: NodeCalls['log'] = (level, _fields, message) => void (level === 'error' && errors.push(message));
  const thread = new WorkerThread(() => threads[threads.push(spawn()) - 1] as Worker, { log } as NodeCalls);
  // A node has listeners that keep its process alive. The worker does not.
  const { port1: keepAlive } = new MessageChannel();
  keepAlive.on('message', () => undefined);
  t.after(() => thread.close().finally(() => keepAlive.close()));
  const isServed = async (): Promise<boolean> => (await thread.call((worker) => worker.reconcile([]))).ok;
  return { thread, threads, errors, time, isServed };
}

test('a worker that throws fails the call under way, and starts again after longer and longer pauses', async (t) => {
  const { thread, threads, errors, time, isServed } = supervised(t);
  assert.equal(threads.length, 0);
  for (const pauseMs of [500, 1_000]) {
    const answer = await thread.call((worker) => worker.clients({}, [], []));
    assert.equal(answer.ok || answer.refusal.code, 'overloaded');
    assert.match(errors.pop() ?? '', /will start again: a bug/);
    time.nowMs += pauseMs - 1;
    assert.equal(await isServed(), false);
    time.nowMs += 1;
    assert.equal(await isServed(), true);
  }
  assert.equal(threads.length, 3);
});

test('a change that the worker did not answer has an unknown outcome, so no client repeats it', async (t) => {
  const { thread } = supervised(t);
  const change = () => thread.call((worker) => worker.clients({}, [], []), { changes: true });
  const begun = await change();
  const notBegun = await change();
  assert.deepEqual(
    [begun, notBegun].map((answer) => answer.ok || answer.refusal.code),
    ['timedOut', 'overloaded'],
  );
});

test('a worker that fails its ping is ended', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { threads, errors, isServed } = supervised(t);
  assert.equal(await isServed(), true);
  const [first = assert.fail()] = threads;
  t.mock.timers.tick(10_000);
  await once(first, 'exit');
  assert.match(errors.join(), /it was terminated/);
});

test('a thread that cannot be started is a refusal', async (t) => {
  const { errors, isServed } = supervised(t, () => assert.fail('no memory'));
  assert.equal(await isServed(), false);
  assert.match(errors.join(), /no memory/);
});

test('a closed worker stays closed, and its end is no error', async (t) => {
  const { thread, errors, time, isServed } = supervised(t);
  assert.equal(await isServed(), true);
  await thread.close();
  time.nowMs += 60_000;
  assert.deepEqual([await isServed(), errors], [false, []]);
});
