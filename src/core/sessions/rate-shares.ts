/**
 * Shares the rate limits of topics and consumer groups among their living clients. The limits are replicated with their
 * applications. The shares are only in the leader's memory, and a client keeps its last one while no leader answers.
 */
import type { RateRequest } from '../leader/session-requests.ts';
import { FairQuota } from '../primitives/fair-limits.ts';
import { type Ownership, ownershipOf } from '../state/applications/ownership.ts';
import type { Command } from '../state/command.ts';
import { masterAddressOf } from '../state/rocketmq/broker-set-queries.ts';
import { isGroupOnRocketmq, isTopicOnRocketmq } from '../state/rocketmq/kind-queries.ts';
import type { MetadataState } from '../state/state.ts';
import { type RateShare, REPORT_LIMITS } from '../streams/session-messages.ts';
import { partyOfLibrary } from './client-quota.ts';
import { RATE_LIMITS, SESSION_LIMITS } from './limits.ts';
import { type PoolMember, RatePool, termsOf } from './rate-pool.ts';

export type RateClient = Omit<RateRequest, 'type'> & {
  /** The time after which the client reports again at the latest. */
  readonly withinMs: number;
  readonly application?: string;
  /** The party of the client's session. A client without a session counts towards the owner of each topic or group. */
  readonly party?: string;
  /** Set for a caller of the RocketMQ listener, which gets shares only for RocketMQ's topics and consumer groups. */
  readonly isRocketmqClient?: true;
};

/** A client's membership in the pool of the topic or consumer group `name`. */
type Place = {
  readonly name: string;
  readonly poolKey: string;
  readonly pool: RatePool;
  readonly member: PoolMember;
};
type Client = { readonly places: Map<string, Place>; readonly heardMs: number };

export class RateShares {
  readonly #state: () => MetadataState;
  readonly #pools = new Map<string, RatePool>();
  readonly #clients = new Map<string, Client>();
  readonly #changed = new Set<string>();
  #ownership: Ownership | null = null;
  readonly #quotas = {
    smoothed: new FairQuota<Place>(RATE_LIMITS.members.smoothed),
    limited: new FairQuota<Place>(RATE_LIMITS.members.limited),
  };
  #calledMs = 0;
  #clockMs = 0;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  /** Called for each applied command, and with null after a snapshot. A changed limit counts from the next report. */
  applied(command: Command | null): void {
    if (command === null || /^application\.|\.remove$|deleteTopic$/.test(command.type))
      this.#ownership = null;
  }

  report(client: RateClient, monotonicMs: number, isCollecting: boolean): void {
    const nowMs = this.#advanceClock(monotonicMs);
    const former = this.#clients.get(client.client)?.places;
    const uses = new Map(client.rates.map((use) => [use.name, use]));
    const places = new Map<string, Place>();
    for (const name of new Set(client.names)) {
      const place = this.#placeOf(client, name, former?.get(name));
      if (place === null) continue;
      const { pool, member } = place;
      const use = uses.get(name) ?? null;
      const isNew = !pool.members.has(member);
      if (isNew) {
        pool.members.add(member);
        member.share =
          use?.share ??
          pool.total / Math.max(pool.members.size, isCollecting ? RATE_LIMITS.assumedMembers : 0);
      }
      if (nowMs >= member.presentUntilMs || (use?.isHeldBack && !member.use?.isHeldBack)) pool.hurry();
      member.use = use;
      member.presentUntilMs =
        nowMs + Math.max(client.withinMs, REPORT_LIMITS.heldBackHoldMs) + RATE_LIMITS.lateMs;
      places.set(name, place);
      this.#divide(pool, nowMs, isCollecting);
    }
    for (const [name, place] of former ?? []) if (places.get(name) !== place) this.#leave(place);
    // A client may use the topics of several applications, so one of its places may have evicted another.
    for (const [name, { pool, member }] of places) if (!pool.members.has(member)) places.delete(name);
    if (places.size === 0) this.#clients.delete(client.client);
    else this.#clients.set(client.client, { places, heardMs: nowMs });
  }

  /**
   * Answers a client of the Java library, or a broker's hook. A broker's shares belong to its set, so that a new master begins
   * with those of the old one. Only a master that receives sends reports for the set.
   */
  askedByJava(request: RateRequest, monotonicMs: number, isCollecting: boolean): RateShare[] {
    const address = request.caller?.role === 'broker' ? request.caller.address : undefined;
    const set = address === undefined ? undefined : this.#state().registrations.get(address)?.name;
    const client = set === undefined ? request.client : `broker set ${set}`;
    const reports =
      set === undefined || (request.names.length > 0 && masterAddressOf(this.#state(), set) === address);
    const withinMs = request.rates.some(({ isHeldBack }) => isHeldBack) ? 0 : REPORT_LIMITS.holdMs;
    if (reports)
      this.report({ ...request, client, withinMs, isRocketmqClient: true }, monotonicMs, isCollecting);
    return this.of(client);
  }

  of(client: string): RateShare[] {
    return [...(this.#clients.get(client)?.places ?? [])].map(([name, { pool, member }]) => ({
      name,
      perSecond: member.share,
      isLimit: pool.terms.limit !== null,
    }));
  }

  /** Returns the clients whose shares have changed since the last call. */
  tick(monotonicMs: number, isCollecting: boolean): string[] {
    const nowMs = this.#advanceClock(monotonicMs);
    for (const [key, { places, heardMs }] of this.#clients) {
      if (nowMs - heardMs < SESSION_LIMITS.silenceMs) continue;
      this.#clients.delete(key);
      for (const place of places.values()) this.#leave(place);
    }
    for (const pool of this.#pools.values()) this.#divide(pool, nowMs, isCollecting);
    const changed = [...this.#changed];
    this.#changed.clear();
    return changed;
  }

  clear(): void {
    for (const kept of [this.#pools, this.#clients, this.#changed]) kept.clear();
    for (const quota of Object.values(this.#quotas)) quota.clear();
  }

  /**
   * Returns the time on a clock that stops while this node stalls. On the real clock all clients would be late after a stall,
   * and the first one to report would get the whole limit while the others still use their shares. The registry's
   * own guard (`SESSION_LIMITS.stallMs`) does not help here: a stall too short for it already makes a report late.
   */
  #advanceClock(monotonicMs: number): number {
    this.#clockMs += Math.min(monotonicMs - this.#calledMs, RATE_LIMITS.countedStallMs);
    this.#calledMs = monotonicMs;
    return this.#clockMs;
  }

  #divide(pool: RatePool, nowMs: number, isCollecting: boolean): void {
    for (const { client } of pool.divide(nowMs, isCollecting)) this.#changed.add(client);
  }

  /** Null if no limit applies, or if there is no room for another member. */
  #placeOf(
    { client, kind, clusters, isRocketmqClient, application: named, party: ofSession }: RateClient,
    name: string,
    former: Place | undefined,
  ): Place | null {
    this.#ownership ??= ownershipOf(this.#state().applications.values());
    const ownerOf = kind === 'topic' ? this.#ownership.ofTopic : this.#ownership.ofConsumerGroup;
    const isOnRocketmq = kind === 'topic' ? isTopicOnRocketmq : isGroupOnRocketmq;
    const owned = clusters
      .flatMap((cluster) => ownerOf(cluster, name) ?? [])
      .find(({ application }) => !isRocketmqClient || isOnRocketmq(this.#state(), application.cluster, name));
    const terms = owned === undefined ? null : termsOf(kind, owned.limits);
    if (owned === undefined || terms === null) return null;
    const poolKey = `${kind} ${owned.application.cluster}/${name}`;
    if (former?.poolKey === poolKey) {
      former.pool.terms = terms;
      return former;
    }
    // Java's clients name no application, and others may give any name. They count towards the topic's own.
    const isOther =
      kind === 'topic' && this.#state().applications.has(`${owned.application.cluster}/${named}`);
    const application = (isOther && named) || owned.application.name;
    const party = ofSession ?? partyOfLibrary(owned.application);
    const quota = this.#quotas[terms.limit === null ? 'smoothed' : 'limited'];
    const evictions = quota.evictionsFor(party);
    if (evictions === null) return null;
    for (const evicted of evictions) this.#evict(evicted);
    const pool = this.#pools.get(poolKey) ?? new RatePool(terms);
    this.#pools.set(poolKey, pool);
    pool.terms = terms;
    const member = { client, application, use: null, presentUntilMs: Number.NEGATIVE_INFINITY, share: 0 };
    const place = { name, poolKey, pool, member };
    quota.set(place, party);
    return place;
  }

  #evict(place: Place): void {
    const { client } = place.member;
    this.#clients.get(client)?.places.delete(place.name);
    this.#changed.add(client);
    this.#leave(place);
  }

  #leave(place: Place): void {
    const { poolKey, pool, member } = place;
    for (const quota of Object.values(this.#quotas)) quota.delete(place);
    pool.members.delete(member);
    pool.hurry();
    if (pool.members.size === 0) this.#pools.delete(poolKey);
  }
}
