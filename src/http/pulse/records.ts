/** Finds the history records that have changed. Records are immutable, so a changed record is a new object. */
import type { PulseEvent } from '../../contract/pulse.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { brokerSetRecordView } from '../endpoints/broker-sets.ts';
import { historyView } from '../endpoints/history.ts';
import { PULSE_LIMITS } from './limits.ts';

export class RecordChanges {
  readonly #seen = new WeakSet<object>();
  #appliedIndex: number;

  /** The records of the initial state count as already seen. */
  constructor({ history, brokerSetHistory, appliedIndex }: MetadataState) {
    this.#takeNew([...history, ...brokerSetHistory]);
    this.#appliedIndex = appliedIndex;
  }

  /** The changes since the last call, oldest first. After a snapshot is installed, all records count as changed. */
  next({ history, brokerSetHistory, appliedIndex }: MetadataState): PulseEvent[] {
    if (appliedIndex === this.#appliedIndex) return [];
    this.#appliedIndex = appliedIndex;
    const ofGroups = this.#takeNew(history);
    const ofSets = this.#takeNew(brokerSetHistory);
    const { recordsAtOnce } = PULSE_LIMITS;
    const events = [
      ...ofGroups
        .slice(-recordsAtOnce)
        .map((one): PulseEvent => ({ type: 'record', record: historyView(one) })),
      ...ofSets
        .slice(-recordsAtOnce)
        .map((one): PulseEvent => ({ type: 'brokerSetRecord', record: brokerSetRecordView(one) })),
    ];
    const count = ofGroups.length + ofSets.length - events.length;
    return count === 0 ? events : [...events, { type: 'recordsLeftOut', count }];
  }

  #takeNew<Kept extends object>(records: readonly Kept[]): Kept[] {
    const changed = records.filter((record) => !this.#seen.has(record));
    for (const record of changed) this.#seen.add(record);
    return changed;
  }
}
