/** Measures a slave's tail, and predicts whether RocketMQ's handshake would truncate it. */

import type { BrokerEpoch } from '../../leader/rocketmq-port.ts';
import { lower } from '../../primitives/lists.ts';
import type { Fork } from '../../state/rocketmq/broker-set-state.ts';

/** What a probe or a heartbeat says about a broker's log. A heartbeat gives no `epochs`. */
export type LogOutline = {
  readonly lastEpoch: number;
  readonly epochs: readonly Pick<BrokerEpoch, 'epoch' | 'startOffset'>[];
  readonly maxOffset: bigint;
};

type TailVerdict = { readonly tailBytes: bigint; readonly keepsTail: boolean };

/**
 * Whether the slave would truncate its log at `offset` or earlier. As in `EpochFileCache.findConsistentPoint`, it takes
 * the newest entry that both files share, and truncates where the first of them ends that epoch.
 */
function truncatesBy(offset: bigint, slave: LogOutline, master: LogOutline): boolean {
  return endsOfSharedEpoch(slave, master)?.some((end) => end <= offset) ?? false;
}

/** Where the epochs after the newest shared one start, in either file. Null if the files share no epoch. */
function endsOfSharedEpoch(slave: LogOutline, master: LogOutline): bigint[] | null {
  const shared = slave.epochs.findLast((own) =>
    master.epochs.some(({ epoch, startOffset }) => epoch === own.epoch && startOffset === own.startOffset),
  );
  if (shared === undefined) return null;
  return [...slave.epochs, ...master.epochs]
    .filter(({ epoch }) => epoch > shared.epoch)
    .map(({ startOffset }) => startOffset);
}

/** The verdict on a slave whose tail a replaced tier may have acknowledged. Any tail keeps it from its master. */
function compareRetained(fork: Fork, afterEpoch: number, slave: LogOutline, master: LogOutline): TailVerdict {
  // A slave stays connected to a master that is elected again, and has then copied the new epoch already.
  if (slave.lastEpoch >= fork.masterEpoch && !fork.isRepeated) return { tailBytes: 0n, keepsTail: false };
  const entry = fork.isRepeated ? undefined : master.epochs.find(({ epoch }) => epoch === fork.masterEpoch);
  // Without the epoch files, nothing shows where a log of another epoch begins to differ.
  const ends = endsOfSharedEpoch(slave, master) ?? (slave.lastEpoch === afterEpoch ? [] : [0n]);
  const agreed = ends.reduce(lower, entry?.startOffset ?? fork.offset);
  const tailBytes = slave.maxOffset > agreed ? slave.maxOffset - agreed : 0n;
  return { tailBytes, keepsTail: tailBytes > 0n };
}

/**
 * Says how many bytes the slave holds beyond the fork, and whether it would keep them if it followed the master. Where
 * the epoch files may hide the fork, the slave is assumed to keep them until the brokers' epochs show that it truncates them.
 *
 * Both brokers must have been read after they took their new roles, because a change of role changes the epoch file.
 * Returns null if the answer depends on the master's log, and the master has not been read yet.
 */
export function compareLogs(fork: Fork, slave: LogOutline, master: LogOutline | null): TailVerdict | null {
  if (fork.retainedAfterEpoch !== undefined)
    return master && compareRetained(fork, fork.retainedAfterEpoch, slave, master);
  if (slave.maxOffset <= fork.offset) return { tailBytes: 0n, keepsTail: false };
  if (master === null) return null;
  const entry = fork.isRepeated ? undefined : master.epochs.find(({ epoch }) => epoch === fork.masterEpoch);
  const offset = entry?.startOffset ?? fork.offset;
  if (slave.maxOffset <= offset) return { tailBytes: 0n, keepsTail: false };
  const isRecorded = !fork.isRepeated && (entry !== undefined || master.lastEpoch === fork.masterEpoch);
  const hasBothFiles = slave.epochs.length > 0 && master.epochs.length > 0;
  const truncates = hasBothFiles ? truncatesBy(offset, slave, master) : isRecorded;
  return { tailBytes: slave.maxOffset - offset, keepsTail: fork.mayBeHidden && !truncates };
}
