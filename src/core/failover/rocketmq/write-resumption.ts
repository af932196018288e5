/**
 * Records when a set takes writes again after an election, which ends the time of its failover. A new master that has
 * taken its role may still refuse writes, until slaves join it or an operator changes a setting.
 */

import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { TAKES_WRITES } from '../../primitives/stored-details.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet, BrokerSetRecord } from '../../state/rocketmq/broker-set-state.ts';
import { predictWrites } from '../../state/rocketmq/predictions.ts';
import { masterHeartbeatOf } from './confirmed-offset.ts';
import { addLine, recordOf } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

/** The step that says why a new master is not known to take writes. It also tells the next leader to go on watching. */
const AWAITS_SLAVES = 'awaitsSlaves';
/** Without that step, a new leader completes only a record of at most this age. Writes may have resumed long ago. */
const RECENT_MS = 30_000;

type Watch = {
  readonly masterEpoch: number;
  /** The record that lacks its end. Null once nothing is left to record in this epoch. */
  record: BrokerSetRecord | null;
  isExplained: boolean;
  /** The end of the master's log in the first heartbeat that showed this epoch. */
  firstOffset: bigint | null;
};

export class WriteResumption {
  readonly #sets: SetContext;
  /** A watch ends with the set's working state, when the term ends or the set is removed. */
  readonly #watches = new WeakMap<SetRun, Watch>();

  constructor(sets: SetContext) {
    this.#sets = sets;
  }

  look(set: BrokerSet, run: SetRun, now: Instant): void {
    const watch = this.#watchOf(set, run, now);
    const { record } = watch;
    const master = masterBrokerOf(set);
    if (record === null || master === null) return;
    // Only a broker in the role of master reports a larger sync state set.
    if (run.tellings.get(master.id)?.done !== true && set.syncStateSet.length < 2) return;
    const { state, detail } = predictWrites(set, master, set.syncStateSet);
    const isPredicted = state === 'met' || state === 'degraded';
    if (isPredicted || this.#hasConfirmed(set, master, watch)) {
      watch.record = null;
      addLine(
        this.#sets,
        record,
        TAKES_WRITES,
        isPredicted ? detail : `broker ${master.id} confirms new messages`,
        now,
      );
      this.#sets.context.log('info', 'brokerSet.takesWrites', {
        set: set.name,
        masterEpoch: set.masterEpoch,
      });
    } else if (!watch.isExplained) {
      watch.isExplained = true;
      addLine(this.#sets, record, AWAITS_SLAVES, detail.slice(0, LIMITS.textCharacters), now);
    }
  }

  #watchOf(set: BrokerSet, run: SetRun, now: Instant): Watch {
    const { masterEpoch } = set;
    const known = this.#watches.get(run);
    if (known?.masterEpoch === masterEpoch) return known;
    const record = recordOf(this.#sets, set);
    const steps = record?.steps.map(({ step }) => step) ?? [];
    const isExplained = steps.includes(AWAITS_SLAVES);
    const isRecent = record !== null && now.wallMs - record.wallMs < RECENT_MS;
    const isOpen = (isExplained || isRecent) && !steps.includes(TAKES_WRITES);
    const watch = { masterEpoch, record: isOpen ? record : null, isExplained, firstOffset: null };
    this.#watches.set(run, watch);
    return watch;
  }

  /** Whether the master has confirmed a message of its own epoch. That outweighs settings which are unknown or outdated. */
  #hasConfirmed(set: BrokerSet, master: Broker, watch: Watch): boolean {
    const heartbeat = masterHeartbeatOf(this.#sets, set, master);
    if (heartbeat?.confirmOffset === undefined || heartbeat.epoch !== set.masterEpoch) return false;
    watch.firstOffset ??= heartbeat.maxOffset;
    return heartbeat.confirmOffset > watch.firstOffset;
  }
}
