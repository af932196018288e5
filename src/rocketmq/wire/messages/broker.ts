/** Bodies that brokers, tools and the controller exchange: epochs of a log, sync state sets and names of broker sets. */
import { z } from 'zod';
import type { BrokerFault } from '../../../core/primitives/broker-fault.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { visibleText } from '../../../core/primitives/visible-text.ts';
import type { Read } from '../damage.ts';
import { REMOTING_LIMITS } from '../limits.ts';
import { jsonBody, listOf, offset, parseBody } from '../parse.ts';

type EpochEntry = {
  readonly epoch: number;
  readonly startOffset: bigint;
  /** The last epoch is open: its end is the largest offset that there is. */
  readonly endOffset: bigint;
};

type BrokerEpochCache = {
  readonly clusterName: string;
  readonly brokerName: string;
  /** 0 for a master, whatever its id at the controller is. */
  readonly brokerId: number;
  readonly epochList: readonly EpochEntry[];
  readonly maxOffset: bigint;
};

const entrySchema = z.object(
  { epoch: z.int32('an epoch'), startOffset: offset, endOffset: offset },
  'an epoch and its offsets',
);

const epochCacheSchema = z.object(
  {
    clusterName: z.string('a name'),
    brokerName: z.string('a name'),
    brokerId: z.int('the id of a broker'),
    epochList: listOf(entrySchema, REMOTING_LIMITS.epochsPerBroker),
    maxOffset: offset,
  },
  'the epochs of a broker',
);

/** The answer to 1007. A broker reads it from its log at that moment, so it is newer than any heartbeat. */
export const decodeBrokerEpochCache = (body: Buffer): Read<BrokerEpochCache> =>
  parseBody(epochCacheSchema, body);

/** The fault that a broker's plug-in names in the fields of a heartbeat, or of the answer to 1007. */
export function faultIn(fields: ReadonlyMap<string, string>): BrokerFault | null {
  // The texts go to other nodes, into the history, and onto operators' screens.
  const textOf = (name: string): string =>
    visibleText((fields.get(name) ?? '').slice(0, LIMITS.brokerFaultCharacters).trim()).slice(
      0,
      LIMITS.brokerFaultCharacters,
    );
  const kind = textOf('polluxFault');
  return kind === '' ? null : { kind, detail: textOf('polluxFaultDetail') };
}

/** Whether the plug-in says that its broker has begun an orderly stop. */
export const isStopping = (fields: ReadonlyMap<string, string>): boolean =>
  fields.get('polluxStopping') === 'true';

/**
 * The ids of the brokers that hold every acknowledged message, and the epoch of that list, which rises with each
 * change.
 */
type SyncStateSet = {
  readonly syncStateSet: readonly number[];
  readonly syncStateSetEpoch: number;
};

const ID = 'the id of a broker';

const syncStateSetSchema = z.object(
  {
    syncStateSet: listOf(z.int(ID).min(0, ID), REMOTING_LIMITS.brokersPerSet),
    syncStateSetEpoch: z.int32('an epoch').default(0),
  },
  'a sync state set',
);

export const decodeSyncStateSet = (body: Buffer): Read<SyncStateSet> => parseBody(syncStateSetSchema, body);

export const encodeSyncStateSet = ({ syncStateSet, syncStateSetEpoch }: SyncStateSet): Buffer =>
  jsonBody({ syncStateSet, syncStateSetEpoch });

const namesSchema = listOf(z.string('a name'), REMOTING_LIMITS.namesPerQuestion);

/** The body of 1006: the broker sets that a tool asks about. */
export const decodeBrokerNames = (body: Buffer): Read<readonly string[]> => parseBody(namesSchema, body);
