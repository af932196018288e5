/** Shares the leader's limits on clients, and on the bytes of their reports, among applications. */
import type { AllocationPoll, JavaCaller, SessionRequest } from '../leader/session-requests.ts';
import { unreachable } from '../primitives/assert.ts';
import { FairQuota } from '../primitives/fair-limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Application } from '../state/applications/application.ts';
import { ownerOfTopic } from '../state/applications/grants.ts';
import { partyOf } from '../state/applications/ownership.ts';
import { ownerOfGroup } from '../state/applications/topic-access.ts';
import type { MetadataState } from '../state/state.ts';
import { SESSION_LIMITS } from './limits.ts';

type ClientNames = {
  readonly application: string | null;
  readonly consumer: { readonly consumerGroup: string } | null;
};

const partyOfConsumers = (state: MetadataState, cluster: string, consumerGroup: string): string =>
  `consumers ${partyOf(ownerOfGroup(state, cluster, consumerGroup))}`;

/**
 * A consumer counts towards the owner of its consumer group, and a producer towards the application that it names. The
 * listener has checked both against the scope of the client's token. An application's producers and consumers are two
 * parties, so that its producers cannot keep its own consumers out.
 */
export const partyOfClient = (
  state: MetadataState,
  cluster: string,
  { application, consumer }: ClientNames,
): string =>
  consumer === null
    ? `producers ${partyOf(state.applications.get(`${cluster}/${application ?? ''}`))}`
    : partyOfConsumers(state, cluster, consumer.consumerGroup);

export const partyOfPoll = (state: MetadataState, { cluster, consumerGroup }: AllocationPoll): string =>
  partyOfConsumers(state, cluster, consumerGroup);

/**
 * Callers of the RocketMQ listener have no token, and may name any application's topics. So they are parties of their
 * own, and never add to the use of that application's sessions.
 */
export const partyOfLibrary = (owner: Application | null | undefined): string => `library ${partyOf(owner)}`;

/** A producer of the Java library names no application, so it counts towards the owner of its first topic. */
export function partyOfJavaCaller(state: MetadataState, caller: JavaCaller): string {
  if (caller.role === 'broker') return `broker ${caller.address}`;
  const { role, cluster, group, topics } = caller;
  return partyOfLibrary(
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
      return partyOfPoll(state, request);
    case 'rateShares':
      return request.caller === undefined ? partyOfLibrary(null) : partyOfJavaCaller(state, request.caller);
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
  readonly #clients: FairQuota<Holder>;
  readonly #bytes: FairQuota<Holder>;
  readonly #evict: (holder: Holder, refusal: Result<never>) => void;

  /** `evict` has to end the holder, and to release it. */
  constructor(
    evict: (holder: Holder, refusal: Result<never>) => void,
    mayEvict?: (holder: Holder) => boolean,
  ) {
    this.#clients = new FairQuota(SESSION_LIMITS.clients, mayEvict);
    this.#bytes = new FairQuota(SESSION_LIMITS.bytes, mayEvict);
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
      // An application with few producers does not pay for another's excess, which consumers can reclaim by eviction.
      const counted = quota.isProtected(party, growth) ? quota.protectedUse : quota.used;
      const isKeptForConsumers = isNewProducer && counted + growth > producersLimit;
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
