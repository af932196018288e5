/**
 * Which processes this node talks to, and where it dials them. The replicated members decide. The configuration file
 * supplies the peers until the tier is known, and their addresses until the state has them.
 *
 * A node that lags may not know the current leader, or its address. So each hello announces the sender's address, and a
 * sender that was admitted after this node's applied index is a guest until this node has caught up.
 */

import { splitAddress } from '../../core/primitives/address.ts';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { isRetired } from '../../core/state/tier/members.ts';
import type { PeerAddress } from './connection.ts';
import type { Hello, PeerRefusal } from './handshake.ts';

export type KnownMembers = Pick<MetadataState, 'members' | 'appliedIndex'>;

type Announced = { readonly address: PeerAddress; readonly admittedIndex: number };

function parsed(address: string): PeerAddress {
  const { host, port } = splitAddress(address);
  return { host, port: Number(port) };
}

export class PeerRoster {
  readonly #self: NodeName;
  readonly #configured: ReadonlyMap<NodeName, PeerAddress>;
  readonly #known: () => KnownMembers;
  /** What the most recent peers have announced, the oldest first. */
  readonly #announced = new BoundedMap<NodeName, Announced>(LIMITS.tierMembers);

  constructor(self: NodeName, configured: ReadonlyMap<NodeName, PeerAddress>, known: () => KnownMembers) {
    this.#self = self;
    this.#configured = configured;
    this.#known = known;
  }

  /** The nodes to keep a link to. A joining node that is still replaying older members keeps those of its file too. */
  peers(): ReadonlySet<NodeName> {
    const known = this.#known();
    const guests = [...this.#announced].filter(([node, one]) => !isRetired(known, node, one.admittedIndex));
    const names = new Set([
      ...known.members.keys(),
      ...(known.members.has(this.#self) ? [] : this.#configured.keys()),
      ...guests.map(([node]) => node),
    ]);
    names.delete(this.#self);
    return names;
  }

  /** The file's address stays a candidate, because behind NAT each node may reach a peer at a different one. */
  addressesOf(node: NodeName): readonly PeerAddress[] {
    const replicated = this.#known().members.get(node)?.addresses?.peer;
    const all = [
      replicated && parsed(replicated),
      this.#configured.get(node),
      this.#announced.get(node)?.address,
    ];
    return [
      ...new Map(all.flatMap((one) => (one ? [[`${one.host} ${one.port}`, one] as const] : []))).values(),
    ];
  }

  /**
   * The refusal for a process that was removed or replaced. A node exits when it is told `retired`. So one that names no
   * tier yet gets another code: it may just have founded a different tier.
   */
  retirementOf({ node, admittedIndex, tierId }: Hello): PeerRefusal | null {
    if (admittedIndex === null || !isRetired(this.#known(), node, admittedIndex)) return null;
    return tierId === null ? 'unknownNode' : 'retired';
  }

  objectionTo(hello: Hello): PeerRefusal | null {
    const { node, admittedIndex, address, tierId } = hello;
    const retirement = this.retirementOf(hello);
    if (retirement !== null) return retirement;
    // The former machine may be restarting with an empty disk, and must not take the place of its successor.
    const member = this.#known().members.get(node);
    const isElsewhere = address?.toLowerCase() !== member?.addresses?.peer.toLowerCase();
    if (admittedIndex === null && member?.isLearner && isElsewhere) return 'otherAddress';
    const isGuest = tierId !== null && admittedIndex !== null && address !== null;
    return isGuest || this.peers().has(node) ? null : 'unknownNode';
  }

  /** Records what an admitted peer has announced. */
  heard({ node, admittedIndex, address }: Hello): void {
    if (address === null) return;
    this.#announced.set(node, { address: parsed(address), admittedIndex: admittedIndex ?? 0 });
  }
}
