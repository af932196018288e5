/**
 * Decides whether a node with an empty log may take part in Raft. The gate checks whether any peer belongs to a tier (a
 * bootstrapped Raft group), asks to join that tier, and interprets the answer. It is pure: `first-start.ts` supplies
 * the time, carries the messages, and explains why this is safe. The node's loop gets no message until the gate has
 * decided.
 */

import type { PeerMessage } from '../core/node/ports.ts';
import { commandLine } from '../core/primitives/command-line.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import type { RestoredLog, SnapshotMeta } from '../core/raft/types.ts';
import type { Command } from '../core/state/command.ts';

export const LOOK_INTERVAL_MS = 20;
/** How long a connected majority waits for the remaining nodes before it bootstraps a new Raft group. */
const FOUNDING_TIMEOUT_MS = 1_000;
const ASK_INTERVAL_MS = 300;

/** The connection to a peer. `tierId` is what the peer stated in its handshake. */
export type PeerSeen = { readonly connected: boolean; readonly tierId: string | null };
export type FirstStart = 'wait' | 'found' | 'askToJoin';

export type JoiningNode = {
  readonly node: NodeName;
  readonly directoryId: string;
  /** Set by `serve --rejoin`: the operator confirms that this node's former data directory is gone for good. */
  readonly isReplacement?: boolean | undefined;
  /** Set by `join: true` in the configuration: the node waits for a running tier, and never founds one. */
  readonly onlyJoins?: boolean | undefined;
};

/**
 * A node in term 0 has never voted or acknowledged an entry, because the term is persisted before either is
 * sent.
 */
export const hasNeverTakenPart = (restored: RestoredLog): boolean => restored.hardState.term === 0;

export const joinCommand = ({ node, directoryId, isReplacement }: JoiningNode): Command => ({
  type: 'member.join',
  node,
  directoryId,
  ...(isReplacement === true ? { isReplacement } : {}),
});

export const isMajority = (peers: ReadonlyMap<NodeName, PeerSeen>): boolean => {
  const present = 1 + [...peers.values()].filter(({ connected }) => connected).length;
  return present * 2 > peers.size + 1;
};

/**
 * Decides whether a node with an empty log waits, founds a new tier (Raft group), or asks to join one. `peers` are all
 * other configured nodes, and `majorityForMs` is how long a majority has been connected. A node that knows that
 * a tier exists never founds one.
 */
export function judgeFirstStart(
  peers: ReadonlyMap<NodeName, PeerSeen>,
  majorityForMs: number | null,
  knowsOfTier = false,
): FirstStart {
  const seen = [...peers.values()];
  if (seen.some(({ tierId }) => tierId !== null)) return 'askToJoin';
  if (majorityForMs === null || knowsOfTier) return 'wait';
  const areAllHere = seen.every(({ connected }) => connected);
  return areAllHere || majorityForMs >= FOUNDING_TIMEOUT_MS ? 'found' : 'wait';
}

export const lostDiskMessage = (node: NodeName, dataDirectory: string): string =>
  `${node} has taken part in this tier before, with a data directory other than ${dataDirectory}: its disk was ` +
  'lost, or dataDirectory names another place. It does not start, because it no longer knows what it voted for and ' +
  'acknowledged, and could undo what the tier promised. What to do: mount or name the directory that it had (not an ' +
  'older copy of it). If it is gone for good, run ' +
  `\`${commandLine('member replace', [node])}\` and start this node again, or start it once with \`pollux serve --rejoin\` while ` +
  'the others run. Never use the former directory again. The other nodes go on without it.';

/** `at` is the entry that admitted the node. */
export type JoinVerdict =
  | { readonly kind: 'admitted'; readonly at: SnapshotMeta }
  | { readonly kind: 'refused'; readonly message: string };

/**
 * The gate's decision, and the request to join if one is due. `ask` is sent to every peer, because the leader is not
 * known yet. The followers refuse it.
 */
export type JoinDecision = { readonly judgement: FirstStart; readonly ask: PeerMessage | null };

export class JoinGate {
  readonly #joining: JoiningNode;
  readonly #dataDirectory: string;
  readonly #forwardId: number;
  #majoritySinceMs: number | null = null;
  #askedMs = Number.NEGATIVE_INFINITY;

  /** `forwardId` identifies the request to join. No earlier process of this node may have used the same one. */
  constructor(joining: JoiningNode, dataDirectory: string, forwardId: number) {
    this.#joining = joining;
    this.#dataDirectory = dataDirectory;
    this.#forwardId = forwardId;
  }

  look(peers: ReadonlyMap<NodeName, PeerSeen>, nowMs: number): JoinDecision {
    this.#majoritySinceMs = isMajority(peers) ? (this.#majoritySinceMs ?? nowMs) : null;
    const majorityForMs = this.#majoritySinceMs === null ? null : nowMs - this.#majoritySinceMs;
    const { isReplacement = false, onlyJoins = false } = this.#joining;
    const judgement = judgeFirstStart(peers, majorityForMs, isReplacement || onlyJoins);
    if (judgement !== 'askToJoin' || nowMs - this.#askedMs < ASK_INTERVAL_MS) return { judgement, ask: null };
    this.#askedMs = nowMs;
    const request = { type: 'propose', command: joinCommand(this.#joining) } as const;
    return { judgement, ask: { kind: 'forward', forwardId: this.#forwardId, request } };
  }

  /** Returns null unless the message is a final answer to the request to join. */
  heard(message: PeerMessage): JoinVerdict | null {
    if (message.kind !== 'forwardReply' || message.forwardId !== this.#forwardId) return null;
    const { reply } = message;
    if (reply.ok) {
      const { value } = reply;
      return value.kind === 'committed'
        ? { kind: 'admitted', at: { index: value.index, term: value.term ?? 0 } }
        : null;
    }
    switch (reply.refusal.code) {
      case 'duplicateName':
        return { kind: 'refused', message: lostDiskMessage(this.#joining.node, this.#dataDirectory) };
      case 'invalidRequest': {
        const { message: why, expected } = reply.refusal;
        return { kind: 'refused', message: `${why} Its nodes are ${expected ?? 'others'}.` };
      }
      default:
        return null;
    }
  }
}
