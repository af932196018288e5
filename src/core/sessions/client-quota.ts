/** Shares the leader's limits on clients, and on the bytes of their reports, among applications. */
import type { JavaCaller, SessionRequest } from '../leader/session-requests.ts';
import { FairQuota } from '../primitives/fair-limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { ownerOfTopic } from '../state/applications/grants.ts';
import { partyOf } from '../state/applications/ownership.ts';
import { ownerOfGroup } from '../state/applications/topic-access.ts';
import type { MetadataState } from '../state/state.ts';
import { SESSION_LIMITS } from './limits.ts';
import { unreachable } from '../primitives/assert.ts';

type ClientNames = {
  readonly application: string | null;
  readonly consumer: { readonly consumerGroup: string } | null;
};

/**
 * A consumer counts towards the owner of its consumer group, and a producer towards the application that it names. The
 * listener has checked both against the scope of the client's token.
 */
export const partyOfClient = (
  state: MetadataState,
  cluster: string,
  { application, consumer }: ClientNames,
): string =>
  partyOf(
    consumer === null
      ? state.applications.get(`${cluster}/${application ?? ''}`)
      : ownerOfGroup(state, cluster, consumer.consumerGroup),
  );

/** No application has this key, because it lacks a cluster. */
const BROKERS = 'brokers';

/** A producer of the Java library names no application, so it counts towards the owner of its first topic. */
export function partyOfJavaCaller(state: MetadataState, caller: JavaCaller): string {
  if (caller.role === 'broker') return BROKERS;
  const { role, cluster, group, topics } = caller;
  return partyOf(
    role === 'producer'
      ? ownerOfTopic(state, cluster, topics[0] ?? '')?.application
      : ownerOfGroup(state, cluster, group),
  );
}

export function partyOfRequest(state: MetadataState, request: SessionRequest): string {
  switch (request.type) {
    case 'clientSession':
      return partyOfClient(state, request.cluster, request.report);
    case 'allocationPoll':
      return partyOf(ownerOfGroup(state, request.cluster, request.consumerGroup));
    case 'rateShares':
      return request.caller === undefined ? partyOf(null) : partyOfJavaCaller(state, request.caller);
    case 'javaCallers':
    case 'clientList':
      return partyOf(null);
    default:
      return unreachable(request);
  }
}

/** What one session, or one polled list of members, uses. */
export type ClientUse = { readonly party: string; readonly clients: number; readonly bytes: number };

/** `Holder` is a session or a polled list. */
export class ClientQuota<Holder> {
  readonly #clients = new FairQuota<Holder>();
  readonly #bytes = new FairQuota<Holder>();
  readonly #evict: (holder: Holder, refusal: Result<never>) => void;

  /** `evict` has to end the holder, and to release it. */
  constructor(evict: (holder: Holder, refusal: Result<never>) => void) {
    this.#evict = evict;
  }

  /**
   * Makes room for this growth, or refuses it. New clients may use only a part of the byte limit, so that the reports of
   * known ones can grow. At a full limit, an application evicts the newest clients of the one that uses the most.
   */
  makeRoom({ party, clients, bytes }: ClientUse, isNewProducer: boolean): Result<null> {
    const byteLimit = clients > 0 ? SESSION_LIMITS.bytesOpenToNewClients : SESSION_LIMITS.bytes;
    const needs = [
      { quota: this.#clients, growth: clients, limit: SESSION_LIMITS.clients },
      { quota: this.#bytes, growth: bytes, limit: byteLimit },
    ];
    const evictions = new Set<Holder>();
    for (const { quota, growth, limit } of needs) {
      const producersLimit = SESSION_LIMITS.shareOpenToProducers * limit;
      const isKeptForConsumers =
        isNewProducer &&
        quota.used + growth > producersLimit &&
        !quota.isWithinEqualShare(party, growth, producersLimit);
      const holders = isKeptForConsumers ? null : quota.evictionsFor(party, growth, limit);
      if (holders === null) return this.#refusal();
      for (const holder of holders) evictions.add(holder);
    }
    for (const holder of evictions) this.#evict(holder, this.#refusal());
    return accepted(null);
  }

  record(holder: Holder, { party, clients, bytes }: ClientUse): void {
    this.#clients.set(holder, party, clients);
    this.#bytes.set(holder, party, bytes);
  }

  release(holder: Holder): void {
    this.#clients.delete(holder);
    this.#bytes.delete(holder);
  }

  clear(): void {
    this.#clients.clear();
    this.#bytes.clear();
  }

  #refusal(): Result<never> {
    const why = `The leader keeps ${this.#clients.used} clients with ${this.#bytes.used} bytes of reports, and has no room for this one within its application's share; \`pollux topic clients\` lists them.`;
    return refused('limitReached', why);
  }
}
