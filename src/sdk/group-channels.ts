/**
 * The write channels (connections to masters) of one producer: a pool for each broker group, always with the newest
 * write terms, which are the master's address, the Redis user and the count for WAIT.
 *
 * Terms are ordered by epoch and then by sync set version, so an older route of another topic cannot bring older terms
 * back. Channels with older terms finish their writes and close.
 */
import type { ConnectionOptions } from 'node:tls';
import type { RouteAnswer, RouteGroup } from '../contract/routes.ts';
import { must } from '../core/primitives/assert.ts';
import { ChannelPool } from './channel-pool.ts';
import { SDK_LIMITS } from './limits.ts';
import type { SdkListener } from './sdk-event.ts';
import type { ChannelTerms } from './write-channel.ts';

export type GroupChannelsSettings = {
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  readonly waitRoundMs: number;
  readonly onEvent: SdkListener;
};

/** The channels with a broker group's newest write terms. */
type Slot = { readonly incarnation: string; readonly pool: ChannelPool };

const NO_GROUPS: ReadonlySet<string> = new Set();

export class GroupChannels {
  readonly #settings: GroupChannelsSettings;
  readonly #slots = new Map<string, Slot>();
  readonly #retiring = new Set<ChannelPool>();
  readonly #failedUntilMs = new Map<string, number>();

  constructor(settings: GroupChannelsSettings) {
    this.#settings = settings;
  }

  /** Returns the group's pool, and replaces it if the route has newer terms. */
  poolOf(incarnation: string, group: RouteGroup): ChannelPool {
    const terms = termsOf(group);
    const known = this.#slots.get(terms.group);
    if (known !== undefined) {
      if (known.incarnation === incarnation && !newerTerms(terms, known.pool.terms)) return known.pool;
      if (isLaterEpoch(known, incarnation, terms)) this.#depose(known, terms);
      else this.#retire(known.pool);
    }
    const pool = this.#newPool(terms);
    this.#slots.set(terms.group, { incarnation, pool });
    return pool;
  }

  /**
   * Closes the connections to masters that this route has replaced. Such a master will acknowledge nothing more, and
   * may never answer.
   */
  learn(route: RouteAnswer): void {
    for (const group of route.groups) {
      const slot = this.#slots.get(group.group);
      if (slot === undefined || !group.writable || group.write === null || group.master === null) continue;
      const terms = termsOf(group);
      if (isLaterEpoch(slot, route.revision.incarnation, terms)) this.#depose(slot, terms);
    }
  }

  avoid(group: string): void {
    this.#failedUntilMs.set(group, performance.now() + SDK_LIMITS.avoidFailedGroupMs);
  }

  /** Groups that were recently full or lost a connection. The map is bounded by the groups that routes have named. */
  recentlyFailed(): ReadonlySet<string> {
    if (this.#failedUntilMs.size === 0) return NO_GROUPS;
    const nowMs = performance.now();
    for (const [group, untilMs] of this.#failedUntilMs)
      if (untilMs <= nowMs) this.#failedUntilMs.delete(group);
    return new Set(this.#failedUntilMs.keys());
  }

  /** Closes every connection at once. Writes that were sent but not acknowledged get the outcome `unknown`. */
  close(): void {
    for (const { pool } of this.#slots.values()) pool.close('the producer was closed');
    for (const pool of this.#retiring) pool.close('the producer was closed');
    this.#slots.clear();
  }

  #newPool(terms: ChannelTerms): ChannelPool {
    const { group, epoch, address } = terms;
    const { password, tls, waitRoundMs, onEvent } = this.#settings;
    const pool: ChannelPool = new ChannelPool(terms, {
      password,
      tls,
      waitRoundMs,
      onOpen: () => onEvent({ type: 'connected', group, epoch, address }),
      onClose: (detail) => onEvent({ type: 'disconnected', group, epoch, detail }),
      onFailure: () => {
        if (this.#slots.get(group)?.pool === pool) this.avoid(group);
      },
    });
    return pool;
  }

  #depose({ pool }: Slot, terms: ChannelTerms): void {
    pool.close(`epoch ${terms.epoch} of ${terms.group} has begun`);
    // Only the old master failed, so do not avoid the group.
    this.#failedUntilMs.delete(terms.group);
  }

  #retire(pool: ChannelPool): void {
    this.#retiring.add(pool);
    void pool.retire().finally(() => this.#retiring.delete(pool));
  }
}

function termsOf(group: RouteGroup): ChannelTerms {
  const write = must(group.write, 'only a writable group is chosen');
  const master = must(group.master, 'a writable group has a master');
  return {
    group: group.group,
    epoch: group.epoch,
    syncSetVersion: write.syncSetVersion,
    address: master.address,
    username: write.user,
    waitCount: write.waitCount,
  };
}

/**
 * Whether `terms` name a later master. Epochs from before and after a restore of pollux (another `incarnation`) cannot
 * be compared, so in that case the old channels are left to finish their writes.
 */
const isLaterEpoch = (slot: Slot, incarnation: string, terms: ChannelTerms): boolean =>
  slot.incarnation === incarnation && terms.epoch > slot.pool.terms.epoch;

const newerTerms = (left: ChannelTerms, right: ChannelTerms): boolean =>
  left.epoch === right.epoch ? left.syncSetVersion > right.syncSetVersion : left.epoch > right.epoch;
