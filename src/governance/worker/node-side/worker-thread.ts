/** Starts the governance worker when it is first needed, and again when it has ended or hangs. The node never waits for it. */
import type { Worker } from 'node:worker_threads';
import { type BirpcReturn, createBirpc } from 'birpc';
import { messageOf } from '../../../core/primitives/error-message.ts';
import { pauseMs } from '../../../core/primitives/instant.ts';
import { type Result, refused } from '../../../core/primitives/refusal.ts';
import type { NodeCalls, WorkerCalls } from '../ports.ts';

/** A worker that keeps crashing is restarted with exponential backoff. */
const RESTART_MS = { first: 500, longest: 30_000 } as const;
/**
 * The timeout of calls to the worker, longer than any call should take. A worker that answers no ping within this time
 * is ended.
 */
const CALL_TIMEOUT_MS = 40_000;
const PING_EVERY_MS = 10_000;

export type RemoteWorker = BirpcReturn<WorkerCalls, NodeCalls>;

export class WorkerThread {
  readonly #spawn: () => Worker;
  readonly #node: NodeCalls;
  #running: { readonly thread: Worker; readonly calls: RemoteWorker } | null = null;
  #failuresInARow = 0;
  #notBeforeMs = 0;

  constructor(spawn: () => Worker, node: NodeCalls) {
    this.#spawn = spawn;
    this.#node = node;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** Starts the worker if necessary. Returns null while a crashed worker waits for its restart. */
  started(): RemoteWorker | null {
    if (this.#running === null && performance.now() >= this.#notBeforeMs) this.#start();
    return this.#running?.calls ?? null;
  }

  /**
   * A client repeats a request that was refused as `overloaded`. So if the worker fails during a call that `changes`
   * something at a broker, the refusal says that the outcome is unknown.
   */
  async call<Value>(
    ask: (worker: RemoteWorker) => Promise<Result<Value>>,
    { changes } = { changes: false },
  ): Promise<Result<Value>> {
    const worker = this.started();
    const answer = await (worker && ask(worker).catch((error: unknown) => this.#logFailure(error)));
    if (answer !== null) return answer;
    return changes && worker !== null
      ? refused(
          'timedOut',
          "This node's governance worker did not answer. The change may be done, or partly done; check before you repeat it.",
        )
      : refused('overloaded', "This node's governance worker is starting again. Try again shortly.");
  }

  async close(): Promise<void> {
    this.#notBeforeMs = Number.POSITIVE_INFINITY;
    await this.#running?.thread.terminate();
  }

  #start(): void {
    let thread: Worker;
    try {
      thread = this.#spawn();
    } catch (error) {
      this.#ended(messageOf(error));
      return;
    }
    const calls = createBirpc<WorkerCalls, NodeCalls>(this.#node, {
      post: (message) => thread.postMessage(message),
      on: (receive) => void thread.on('message', receive),
      eventNames: ['receive'],
      timeout: CALL_TIMEOUT_MS,
    });
    const ping = (): void =>
      void calls.ping().then(
        () => {
          this.#failuresInARow = 0;
        },
        () => thread.terminate(),
      );
    const pinging = setInterval(ping, PING_EVERY_MS).unref();
    let why = 'it was terminated';
    thread.on('error', (error) => {
      why = messageOf(error);
    });
    thread.once('exit', () => {
      clearInterval(pinging);
      this.#running = null;
      calls.$close();
      if (this.#notBeforeMs !== Number.POSITIVE_INFINITY) this.#ended(why);
    });
    thread.unref();
    this.#running = { thread, calls };
    this.#node.log('info', { event: 'governance.started' }, 'the governance worker starts');
  }

  #ended(why: string): void {
    this.#failuresInARow += 1;
    this.#notBeforeMs = performance.now() + pauseMs(RESTART_MS, this.#failuresInARow);
    this.#node.log(
      'error',
      { event: 'governance.ended' },
      `the governance worker has ended, and will start again: ${why}`,
    );
  }

  #logFailure(error: unknown): null {
    this.#node.log('warn', { event: 'governance.callFailed' }, messageOf(error));
    return null;
  }
}
