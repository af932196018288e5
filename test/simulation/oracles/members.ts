/** Who the members are, as the oracles read it from the entries. */
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { RaftEntry } from '../../../src/core/raft/types.ts';
import type { SimulatedDisk } from '../world/simulated-disk.ts';
import { type ListedMember, membersOf } from './entries.ts';

type Listed = { readonly index: number; readonly members: readonly ListedMember[] };

export const votersIn = (members: readonly ListedMember[]): NodeName[] =>
  members.flatMap(({ name, isLearner }) => (isLearner ? [] : name));

/**
 * Whether every majority of the voters has one of these nodes. That holds for a majority of these voters, and for a
 * majority of the voters after one more change. With an odd number of voters it is a majority.
 */
export const meetsEveryMajority = (nodes: readonly NodeName[], voters: readonly NodeName[]): boolean =>
  voters.filter((voter) => nodes.includes(voter)).length * 2 >= voters.length;

export class Members {
  readonly #decided: [Listed, ...Listed[]];

  constructor(founders: readonly NodeName[]) {
    this.#decided = [{ index: 0, members: founders.map((name) => ({ name })) }];
  }

  decided(entry: RaftEntry): void {
    const members = membersOf(entry);
    if (members !== null) this.#decided.push({ index: entry.index, members });
  }

  /** The decided members as of this index. */
  at(index = Number.POSITIVE_INFINITY): readonly ListedMember[] {
    return (this.#decided.findLast((listed) => listed.index <= index) ?? this.#decided[0]).members;
  }

  /** The voters by the newest change on this disk, decided or not. */
  votersOn(disk: SimulatedDisk): NodeName[] {
    for (let index = disk.lastIndex; index > disk.snapshotIndex; index -= 1) {
      const entry = disk.entries.get(index);
      const members = entry && membersOf(entry);
      if (members) return votersIn(members);
    }
    return votersIn(this.at(disk.snapshotIndex));
  }
}
