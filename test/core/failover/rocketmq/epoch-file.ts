/** A broker's epoch file, with the rules of RocketMQ's `EpochFileCache`. Offsets count messages. */

export type EpochEntry = { readonly epoch: number; readonly start: number };
type Log = { epochs: EpochEntry[]; readonly log: readonly string[] };

/** An epoch file whose epochs start at the offsets 0, 1, 2 and so on. */
export const epochFile = (...epochs: readonly number[]): EpochEntry[] =>
  epochs.map((epoch, start) => ({ epoch, start }));

/**
 * RocketMQ silently refuses an entry that starts where the last one starts. The plug-in's `CompleteEpochFile` keeps it,
 * and removes the entries of a truncated tail.
 */
export function appendEpoch(broker: Log & { readonly hasPlugIn: boolean }, added: EpochEntry): void {
  const { epochs, log, hasPlugIn } = broker;
  if (!hasPlugIn) {
    if (epochs.every(({ epoch, start }) => epoch < added.epoch && start < added.start)) epochs.push(added);
    return;
  }
  if (epochs.some(({ epoch, start }) => epoch > added.epoch && start < log.length)) return;
  broker.epochs = [
    ...epochs.filter(({ epoch, start }) => epoch < added.epoch && start <= added.start),
    added,
  ];
}

const endOf = ({ epochs, log }: Log, { epoch }: EpochEntry): number =>
  epochs.find((entry) => entry.epoch > epoch)?.start ?? log.length;

/** The offset at which a slave truncates its log in the handshake. Null if the files share no entry. */
export function consistentPoint(slave: Log, master: Log): number | null {
  const shared = slave.epochs.findLast((own) =>
    master.epochs.some(({ epoch, start }) => epoch === own.epoch && start === own.start),
  );
  return shared === undefined ? null : Math.min(endOf(slave, shared), endOf(master, shared));
}
