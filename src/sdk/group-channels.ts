/**
 * The write channels (connections to masters) of one producer: a few for each broker group, always with the newest
 * write terms, which are the master's address, the Redis user and the count for WAIT. A channel is blocked while its
 * master waits for slaves, so the queues are spread over several channels.
 *
 * Writes that are not awaited in turn may overtake each other, because the first channel to a new master takes the
 * writes of all queues until it is open.
 *
 * Terms are ordered by epoch and then by sync set version, so an older route of another topic cannot bring older terms
 * back. Channels with older terms finish their writes and close.
 */
import type { ConnectionOptions } from 'node:tls';
import type { RouteAnswer, RouteGroup } from '../contract/routes.ts';
import { must } from '../core/primitives/assert.ts';
import { SDK_LIMITS } from './limits.ts';
import type { SdkListener } from './sdk-event.ts';
import { type ChannelTerms, WriteChannel } from './write-channel.ts';

export type ChannelPoolSettings = {
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  readonly waitRoundMs: number;
  readonly onEvent: SdkListener;
};

/** A broker group's newest write terms (master, user and WAIT count), and the channels that use them, by index. */
type Slot = {
  readonly incarnation: string;
  readonly terms: ChannelTerms;
  readonly channels: Map<number, WriteChannel>;
};

const NO_GROUPS: ReadonlySet<string> = new Set();

export class GroupChannels {
  readonly #settings: ChannelPoolSettings;
  readonly #slots = new Map<string, Slot>();
  readonly #retiring = new Set<WriteChannel>();
  readonly #failedUntilMs = new Map<string, number>();

  constructor(settings: ChannelPoolSettings) {
    this.#settings = settings;
  }

  /**
   * Returns the channel for a queue, and opens or replaces it as needed. While the first connection to a new master
   * is opening, all writes use that one, because all the master's other clients are connecting at the same moment.
   */
  channelFor(incarnation: string, group: RouteGroup, queue: number): WriteChannel {
    const slot = this.#slotFor(incarnation, termsOf(group));
    const place = queue % SDK_LIMITS.writeConnectionsPerGroup;
    const channel = slot.channels.get(place);
    if (channel?.usable === true) return channel;
    const opening = [...slot.channels.values()].find(({ isOpening }) => isOpening);
    return opening ?? this.#open(slot, place);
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
    for (const { channels } of this.#slots.values())
      for (const channel of channels.values()) channel.close('the producer was closed');
    for (const channel of this.#retiring) channel.close('the producer was closed');
    this.#slots.clear();
  }

  #slotFor(incarnation: string, terms: ChannelTerms): Slot {
    const known = this.#slots.get(terms.group);
    if (known !== undefined) {
      if (known.incarnation === incarnation && !newerTerms(terms, known.terms)) return known;
      if (isLaterEpoch(known, incarnation, terms)) this.#depose(known, terms);
      else for (const channel of known.channels.values()) this.#retire(channel);
    }
    const slot = { incarnation, terms, channels: new Map<number, WriteChannel>() };
    this.#slots.set(terms.group, slot);
    return slot;
  }

  #open({ terms, channels }: Slot, place: number): WriteChannel {
    const { group, epoch, address } = terms;
    const { password, tls, waitRoundMs, onEvent } = this.#settings;
    const channel: WriteChannel = new WriteChannel(terms, {
      password,
      tls,
      waitRoundMs,
      onOpen: () => onEvent({ type: 'connected', group, epoch, address }),
      onClose: (detail) => {
        const isCurrent = this.#slots.get(group)?.channels.get(place) === channel;
        if (isCurrent) this.avoid(group);
        onEvent({ type: 'disconnected', group, epoch, detail });
      },
    });
    channels.set(place, channel);
    return channel;
  }

  #depose({ channels }: Slot, terms: ChannelTerms): void {
    for (const channel of channels.values())
      channel.close(`epoch ${terms.epoch} of ${terms.group} has begun`);
    // Only the old master failed, so do not avoid the group.
    this.#failedUntilMs.delete(terms.group);
  }

  #retire(channel: WriteChannel): void {
    this.#retiring.add(channel);
    void channel.retire().finally(() => this.#retiring.delete(channel));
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
  slot.incarnation === incarnation && terms.epoch > slot.terms.epoch;

const newerTerms = (left: ChannelTerms, right: ChannelTerms): boolean =>
  left.epoch === right.epoch ? left.syncSetVersion > right.syncSetVersion : left.epoch > right.epoch;
