/**
 * Calls between the workers of different nodes. They are compressed, and the nodes' main threads forward them
 * without decoding.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import { type BirpcReturn, createBirpc } from 'birpc';
import { z } from 'zod';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { REFUSAL_MEANINGS, type RefusalCode, type Result } from '../../core/primitives/refusal.ts';
import {
  type PendingCheck,
  type PendingMessages,
  type PendingOrder,
  pendingMessagesSchema,
  pendingOrderSchema,
} from '../brokers/rocketmq/pending/orders.ts';
import { entrySchema, type ParsedStreamEntry } from '../brokers/streams/messages/entries.ts';
import { tailQuerySchema, type UnreplicatedTailQuery } from '../brokers/streams/messages/tails.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import { findingSchema, type Job, jobSchema } from '../topics/samples.ts';
import { isDoneWithin, type Peers, type SharedOutcome, type SharedResults } from './shared-results.ts';

const refusalCodeSchema = z.enum(Object.keys(REFUSAL_MEANINGS) as RefusalCode[]).catch('internalError');

const resultSchemaOf = <Value>(value: z.ZodType<Value>) =>
  z.discriminatedUnion('ok', [
    z.object({ ok: z.literal(true), value }),
    z.object({ ok: z.literal(false), refusal: z.object({ code: refusalCodeSchema, message: z.string() }) }),
  ]);

const outcomeSchema = z.object({
  finding: resultSchemaOf(findingSchema),
  restMs: z.number(),
  ageMs: z.number(),
});
const pendingResultSchema = resultSchemaOf(pendingMessagesSchema);

type PeerCalls = {
  run(job: unknown, isForced: unknown): Promise<unknown>;
  share(job: unknown, outcome: unknown): void;
  findInTail(query: unknown): Promise<unknown>;
  checkPending(order: unknown): Promise<unknown>;
};

type Ports = {
  readonly others: readonly NodeName[];
  readonly send: (to: NodeName, bytes: Uint8Array) => void;
  readonly results: () => SharedResults;
  readonly findInOwnTail: (query: UnreplicatedTailQuery) => Promise<readonly ParsedStreamEntry[] | null>;
  readonly checkPendingHere: PendingCheck;
  readonly mayReadMessages: (node: NodeName) => boolean;
  readonly onProblem: (node: NodeName, problem: string) => void;
};

/**
 * Removes the hot key from a sample for a node that may not read messages. That key is the only part of a sample that
 * comes from an application's messages.
 */
const withoutKeys = (name: string, value: unknown): unknown =>
  name === 'hotKey' && value !== null ? { ...Object(value), key: '(shown only by nodes in an IDC)' } : value;

export class PeerWorkers implements Peers {
  readonly #ports: Ports;
  readonly #calls = new Map<NodeName, BirpcReturn<PeerCalls, PeerCalls>>();
  readonly #receivers = new Map<NodeName, (message: unknown) => unknown>();
  /** The problem last reported about each node, until that node returns the result of a job. */
  readonly #reported = new Map<NodeName, string>();

  constructor(ports: Ports) {
    this.#ports = ports;
    for (const node of ports.others) this.#callsTo(node);
  }

  async run(node: NodeName, job: Job, isForced: boolean): Promise<SharedOutcome | null> {
    try {
      const outcome = outcomeSchema.parse(await this.#callsTo(node).run(job, isForced));
      this.#reported.delete(node);
      return outcome;
    } catch (error) {
      this.#report(node, error);
      return null;
    }
  }

  share(job: Job, outcome: SharedOutcome, except: NodeName | null): void {
    for (const [node, calls] of this.#calls) if (node !== except) void calls.share.asEvent(job, outcome);
  }

  /**
   * Searches the unreplicated writes that another node has saved from an old master. Returns null if that node does not
   * answer in time, or no longer has the file.
   */
  async findInTail(
    node: NodeName,
    query: UnreplicatedTailQuery,
  ): Promise<readonly ParsedStreamEntry[] | null> {
    const asked = this.#callsTo(node)
      .findInTail(query)
      .catch(() => null);
    const found = (await isDoneWithin(asked, GOVERNANCE_LIMITS.readerWaitMs)) ? await asked : null;
    return z.array(entrySchema).safeParse(found).data ?? null;
  }

  /** Returns null if that node does not answer in time, or runs a release that lacks this call. */
  async checkPending(node: NodeName, order: PendingOrder): Promise<Result<PendingMessages> | null> {
    try {
      return pendingResultSchema.parse(await this.#callsTo(node).checkPending(order));
    } catch (error) {
      this.#report(node, error);
      return null;
    }
  }

  nodes(): NodeName[] {
    return [...this.#calls.keys()];
  }

  receive(from: NodeName, bytes: Uint8Array): void {
    try {
      const text = gunzipSync(bytes, { maxOutputLength: GOVERNANCE_LIMITS.sharedBytes.plain }).toString();
      this.#callsTo(from);
      this.#receivers.get(from)?.(JSON.parse(text));
    } catch (error) {
      this.#report(from, error);
    }
  }

  /**
   * Logs a problem with another node once. A silent node fails one job for each broker group, and logging each failure
   * would bury the lines about failovers.
   */
  #report(node: NodeName, error: unknown): void {
    const problem = messageOf(error);
    if (this.#reported.get(node) === problem) return;
    this.#reported.set(node, problem);
    this.#ports.onProblem(node, problem);
  }

  /** A node that was added after this worker's start is connected when it first calls or is called. */
  #callsTo(node: NodeName): BirpcReturn<PeerCalls, PeerCalls> {
    const calls = this.#calls.get(node) ?? this.#connect(node);
    this.#calls.set(node, calls);
    return calls;
  }

  #connect(node: NodeName): BirpcReturn<PeerCalls, PeerCalls> {
    const { send, results, findInOwnTail, checkPendingHere, mayReadMessages } = this.#ports;
    const own: PeerCalls = {
      run: (job, isForced) => results().runHere(jobSchema.parse(job), isForced === true, node),
      share: (job, outcome) => results().received(jobSchema.parse(job), outcomeSchema.parse(outcome)),
      findInTail: async (query) =>
        mayReadMessages(node) ? findInOwnTail(tailQuerySchema.parse(query)) : null,
      checkPending: (order) => checkPendingHere(pendingOrderSchema.parse(order)),
    };
    return createBirpc<PeerCalls, PeerCalls>(own, {
      post: (message) => {
        const bytes = gzipSync(JSON.stringify(message, mayReadMessages(node) ? undefined : withoutKeys), {
          level: 1,
        });
        const { packed } = GOVERNANCE_LIMITS.sharedBytes;
        if (bytes.length <= packed) send(node, bytes);
        else
          this.#report(node, `a result was not shared, because it exceeds ${packed} bytes when compressed`);
      },
      on: (receive) => void this.#receivers.set(node, receive),
      timeout: GOVERNANCE_LIMITS.jobTimeoutMs,
      onTimeoutError: () => {
        throw new Error(`node ${node} did not answer within ${GOVERNANCE_LIMITS.jobTimeoutMs / 1_000} s`);
      },
      onFunctionError: (error) => this.#report(node, error),
    });
  }
}
