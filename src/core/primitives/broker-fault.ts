/**
 * What a broker's plug-in has found wrong with the broker's own store. `kind` is `logDiffers`, `queuesDiffer`, `diskFull`,
 * `logDamaged`, `masterDisputed`, `masterOutdated`, or a value of a later plug-in. `detail` is a clause in the plug-in's words.
 */
export type BrokerFault = { readonly kind: string; readonly detail: string };

/** A slave with this fault has stopped replicating, and a master with it confirms no further message. */
export const DISK_FULL = 'diskFull';
export const LOG_DAMAGED = 'logDamaged';

export const faultText = ({ kind, detail }: BrokerFault): string =>
  detail === '' ? kind : `${kind} (${detail})`;
