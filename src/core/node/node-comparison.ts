/**
 * Compares the nodes' settings and clocks. Both are piggybacked on regular messages.
 * Every node compares by itself, so a difference is reported even without a leader.
 */

import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { MetadataState } from '../state/state.ts';
import { wereChanged } from '../state/tier/members.ts';
import type { NodeFinding } from './node-health.ts';
import type { NodeEffect, NodeOptions, PeerMessage, SharedSettings } from './ports.ts';
import { PEER_WORD_MS, TierClock } from './tier-clock.ts';

export const STEERING_SETTING = 'redis.steeringSecret';
/** The prefix of a value that is the digest of a secret or a list. Messages never show such a value. */
export const DIGEST_MARK = '#';

/**
 * A node's clock is reported as wrong if it is this far from the time that the nodes have agreed on. This exceeds the
 * error of a measurement plus the tolerance in `tier-clock.ts`.
 */
const CLOCK_DIFFERS_MS = 2_000;

type Stated = { readonly node: NodeName; readonly value: string };
/** A node whose value differs from the majority's. If no value has a majority, every node counts as different. */
type Difference = Stated & { readonly setting: string; readonly others: readonly Stated[] };

/**
 * Whether the message carries the sender's clock. Besides the periodic messages, votes and read barriers do, so that a
 * new leader or a follower knows the nodes' agreed time before it uses it.
 */
function carriesClock(sent: PeerMessage): boolean {
  switch (sent.kind) {
    case 'raft':
      return sent.message.type === 'vote' || sent.message.type === 'voteReply';
    case 'coordinator':
      return sent.message.type === 'evidence';
    case 'forward':
      return sent.request.type === 'readBarrier';
    case 'forwardReply':
      return sent.reply.ok && sent.reply.value.kind === 'current';
  }
}

const statedText = ({ node, value }: Stated): string =>
  value.startsWith(DIGEST_MARK) ? node : `${node} (${value})`;

const differenceText = (difference: Difference): string =>
  `${difference.setting} of ${statedText(difference)} differs from that of ${difference.others.map(statedText).join(' and ')}.`;

const ADVICE = {
  steeringSecretDiffers:
    'A node with the wrong secret can neither watch nor control Redis, so one more lost node stops all failovers. ' +
    'Give all nodes the secret with which the groups were added, and restart those that you changed, one at a time.',
  configurationDiffers:
    'The tier now behaves differently depending on which node leads or is asked. ' +
    'Make the configurations alike, and restart the nodes that you changed, one at a time.',
} as const;

const causeOf = ({ setting }: Difference): keyof typeof ADVICE =>
  setting === STEERING_SETTING ? 'steeringSecretDiffers' : 'configurationDiffers';

const clockMessage = (node: NodeName, aheadMs: number): string =>
  `The clock of ${node} is ${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} the time that the nodes agree on. ` +
  `Stops and cool-downs are not affected, but the timestamps in the log of ${node} and its checks of certificates are. ` +
  'Synchronise the clocks of the machines (NTP); no restart is needed.';

/**
 * Compares this node with its peers. Each `machine` parameter is the time by this machine's own, uncorrected clocks.
 */
export class NodeComparison {
  readonly clock: TierClock;
  readonly #self: NodeName;
  /** The voters and learners. */
  #nodes: readonly NodeName[];
  #members: MetadataState['members'] | null = null;
  #own: SharedSettings;
  readonly #peers = new Map<NodeName, { readonly settings: SharedSettings; readonly atMs: number }>();

  constructor({ raft: { self, voters }, sharedSettings = {} }: NodeOptions) {
    this.clock = new TierClock(self, voters.length);
    this.#self = self;
    this.#nodes = voters;
    this.#own = sharedSettings;
  }

  /** Follows the members of the applied state. It costs nothing unless they have changed. */
  adoptMembers(state: Pick<MetadataState, 'members'>): void {
    if (state.members === this.#members || state.members.size === 0) return;
    this.#members = state.members;
    this.#nodes = [...state.members.keys()];
    this.clock.setNodeCount(this.#nodes.length);
    for (const node of this.#peers.keys()) if (!state.members.has(node)) this.#peers.delete(node);
    if (!wereChanged(state.members.values())) return;
    // From now on these settings only say how to find the tier, and a new node's file differs from the older ones.
    const { nodes: _nodes, sites: _sites, ...compared } = this.#own;
    this.#own = compared;
  }

  /** Adds this node's clock and settings to an outgoing message of a kind that carries them. */
  annotate(effect: NodeEffect, machine: Instant): NodeEffect {
    if (effect.kind !== 'send' || !carriesClock(effect.message)) return effect;
    const message = { ...effect.message, clock: this.clock.noteFor(effect.to, machine) };
    return {
      ...effect,
      message: message.kind === 'coordinator' ? { ...message, settings: this.#own } : message,
    };
  }

  heard(from: NodeName, { clock, settings }: PeerMessage, machine: Instant): void {
    if (clock === undefined || !this.#nodes.includes(from)) return;
    this.clock.heard(from, clock, machine);
    if (settings !== undefined) this.#peers.set(from, { settings, atMs: machine.monotonicMs });
  }

  /**
   * The nodes whose settings or clocks differ from the others'. There is at most one finding for each node and cause.
   */
  findings(machine: Instant): readonly NodeFinding[] {
    const differences = this.#differences(machine.monotonicMs);
    const clocks = this.clock.aheadMs(machine);
    return this.#nodes.flatMap((node): NodeFinding[] => {
      const ofNode = differences.filter((difference) => difference.node === node);
      const found = [...new Set(ofNode.map(causeOf))].map((cause) => {
        const texts = ofNode.filter((difference) => causeOf(difference) === cause).map(differenceText);
        return { node, name: cause, message: [...texts, ADVICE[cause]].join(' ') };
      });
      const aheadMs = clocks.get(node) ?? 0;
      if (Math.abs(aheadMs) < CLOCK_DIFFERS_MS) return found;
      return [...found, { node, name: 'nodeClockDiffers', message: clockMessage(node, aheadMs) }];
    });
  }

  /** This node and the peers that have recently stated the same value for a setting. Empty if this node has none. */
  sharing(setting: string, nowMs: number): readonly NodeName[] {
    const own = this.#own[setting];
    const alike = [...this.#peers].filter(
      ([, { settings, atMs }]) => settings[setting] === own && nowMs - atMs < PEER_WORD_MS,
    );
    return own === undefined ? [] : [this.#self, ...alike.map(([node]) => node)];
  }

  /** If the Redis settings of `suspect` differ from the majority's, returns the nodes of that majority. */
  outvotedBy(suspect: NodeName, nowMs: number): readonly NodeName[] {
    const differences = this.#differences(nowMs).filter(({ setting }) => setting.startsWith('redis.'));
    const others = differences.find(({ node }) => node === suspect)?.others ?? [];
    return others.map(({ node }) => node).filter((other) => differences.every(({ node }) => node !== other));
  }

  #differences(nowMs: number): readonly Difference[] {
    const nodes = this.#nodes.map((node) => {
      const peer = this.#peers.get(node);
      const said = peer !== undefined && nowMs - peer.atMs < PEER_WORD_MS ? peer.settings : {};
      return { node, settings: new Map(Object.entries(node === this.#self ? this.#own : said)) };
    });
    return [...new Set(nodes.flatMap(({ settings }) => [...settings.keys()]))].flatMap((setting) => {
      const stated = nodes.flatMap(({ node, settings }): Stated[] => {
        const value = settings.get(setting);
        return value === undefined ? [] : [{ node, value }];
      });
      return stated
        .map((one) => ({ ...one, setting, others: stated.filter(({ value }) => value !== one.value) }))
        .filter(({ others }) => others.length * 2 >= stated.length);
    });
  }
}
