/**
 * The wall-clock time that all nodes agree on: the "tier's time". One node sets the end of a pause of automation, a
 * cool-down or a request, and another node may have to judge it, so no single machine's clock may decide.
 *
 * Nodes measure each other's clocks by round trips. The tier's time advances with monotonic time, and is adjusted only
 * when a majority of the clocks is ahead of it or behind it. With all nodes present it is their median. Leases and
 * timeouts never depend on it.
 */

import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { majorityOf } from '../raft/quorum.ts';

/** If this machine's clock is within this distance of the agreed time, the node uses its own clock uncorrected. */
const NEAR_MS = 1_000;
/** Smaller corrections are measurement noise, and are ignored. */
const SMALLEST_STEP_MS = 250;
/** Clock readings with a longer round trip are dropped, because a reading is off by up to half of its round trip. */
const LONGEST_ROUND_TRIP_MS = 1_000;
/** How long a peer's clock reading and settings stay valid. Peers send them twice a second. */
export const PEER_WORD_MS = 5_000;

/** The sender's clocks and its view of the agreed time. It is piggybacked on messages that nodes send anyway. */
export type ClockNote = Instant & {
  readonly tierMs: number;
  /** Whether a majority of the nodes' clocks has ever agreed with the sender's `tierMs`. */
  readonly isConfirmed: boolean;
  /** For measuring the round trip: `monotonicMs` of the receiver's last note, plus the time since that note arrived. */
  readonly echoMs: number | null;
};

/** A wall time is stored as an origin: what that clock showed when this node's monotonic time was 0. */
type TierTime = { readonly originMs: number; readonly isConfirmed: boolean };
type Reading = { readonly atMs: number; readonly wallOriginMs: number; readonly tier: TierTime };

/** Computes the agreed time. Each `machine` parameter is the time by this machine's own, uncorrected clocks. */
export class TierClock {
  readonly #self: NodeName;
  #majority = 1;
  /** For each peer, the monotonic time in its last note minus this node's monotonic time when that note arrived. */
  readonly #echoes = new Map<NodeName, number>();
  readonly #readings = new Map<NodeName, Reading>();
  /**
   * The agreed time. Null until a majority of the clocks was measured. It stays null if there is only one node, and
   * among releases that send no clock.
   */
  #time: TierTime | null = null;

  constructor(self: NodeName, voters: number) {
    this.#self = self;
    this.setNodeCount(voters);
  }

  setNodeCount(nodes: number): void {
    this.#majority = majorityOf(nodes);
  }

  timeAt(machine: Instant): Instant {
    if (this.#time === null) return machine;
    const { monotonicMs } = machine;
    const wallMs = Math.max(0, Math.round(monotonicMs + this.#time.originMs));
    return Math.abs(wallMs - machine.wallMs) < NEAR_MS ? machine : { monotonicMs, wallMs };
  }

  noteFor(peer: NodeName, { monotonicMs, wallMs }: Instant): ClockNote {
    const echo = this.#echoes.get(peer);
    return {
      monotonicMs,
      wallMs,
      tierMs: this.#time === null ? wallMs : monotonicMs + this.#time.originMs,
      isConfirmed: this.#time?.isConfirmed ?? false,
      echoMs: echo === undefined ? null : monotonicMs + echo,
    };
  }

  heard(peer: NodeName, note: ClockNote, machine: Instant): void {
    const atMs = machine.monotonicMs;
    this.#echoes.set(peer, note.monotonicMs - atMs);
    if (note.echoMs === null) return;
    // Drift can make a short round trip negative.
    const roundTripMs = Math.abs(atMs - note.echoMs);
    if (roundTripMs > LONGEST_ROUND_TRIP_MS) return;
    this.#readings.set(peer, {
      atMs,
      wallOriginMs: note.wallMs + roundTripMs / 2 - atMs,
      // Use the upper bound of the measurement. Otherwise two nodes would keep pulling each other back by their errors.
      tier: { originMs: note.tierMs + roundTripMs - atMs, isConfirmed: note.isConfirmed },
    });
    this.#agree(machine);
  }

  /** How far the clock of each machine, this one included, is ahead of the agreed time. */
  aheadMs(machine: Instant): ReadonlyMap<NodeName, number> {
    const originMs = this.timeAt(machine).wallMs - machine.monotonicMs;
    return new Map(this.#current(machine).map(([node, reading]) => [node, reading.wallOriginMs - originMs]));
  }

  #current({ monotonicMs: atMs, wallMs }: Instant): readonly (readonly [NodeName, Reading])[] {
    const wallOriginMs = wallMs - atMs;
    const tier = this.#time ?? { originMs: wallOriginMs, isConfirmed: false };
    const peers = [...this.#readings].filter(([, reading]) => atMs - reading.atMs < PEER_WORD_MS);
    return [[this.#self, { atMs, wallOriginMs, tier }], ...peers];
  }

  #agree(machine: Instant): void {
    const readings = this.#current(machine).map(([, reading]) => reading);
    const clocks = readings.map(({ wallOriginMs }) => wallOriginMs).sort((one, other) => one - other);
    const earliestMs = clocks.at(-this.#majority);
    const latestMs = clocks.at(this.#majority - 1);
    if (earliestMs === undefined || latestMs === undefined) return;
    // If no majority of the clocks is ahead or behind, keep the time that was confirmed before. Without a confirmed
    // one, take the earliest, so that nothing expires too soon.
    const confirmed = readings.filter(({ tier }) => tier.isConfirmed);
    const keptMs = Math.min(
      ...(confirmed.length > 0 ? confirmed : readings).map(({ tier }) => tier.originMs),
    );
    const agreedMs = Math.min(latestMs, Math.max(earliestMs, keptMs));
    const formerMs = this.#time?.originMs ?? agreedMs;
    this.#time = {
      originMs: Math.abs(agreedMs - formerMs) < SMALLEST_STEP_MS ? formerMs : agreedMs,
      isConfirmed: confirmed.length > 0 || latestMs - earliestMs < NEAR_MS,
    };
  }
}
