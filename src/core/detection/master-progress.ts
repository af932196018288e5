/** What one node has measured of a master's service to its clients: acknowledgements, refused writes and connections. */

import { AcknowledgementWatch, type GroupSample } from './acknowledgements.ts';
import { RefusalStreak } from './refusal-streak.ts';

export class MasterProgress {
  /** Offsets and counters can be compared only within one epoch. */
  readonly epoch: number;
  readonly acknowledgements = new AcknowledgementWatch();
  readonly outOfMemory = new RefusalStreak({ acceptsDeletions: true });
  readonly otherRefusals = new RefusalStreak({ acceptsDeletions: false });
  readonly rejectedConnections = new RefusalStreak({ acceptsDeletions: false });
  sampledMs = Number.NEGATIVE_INFINITY;
  /** The master's offset at `sampledMs`. */
  offset = 0n;

  constructor(epoch: number) {
    this.epoch = epoch;
  }

  note(sample: GroupSample): void {
    const { report, answeredMs } = sample.master;
    this.sampledMs = answeredMs;
    this.offset = report.offset;
    this.acknowledgements.note(sample);
    // Replication pings move the offset too, but only writes move the count of changes.
    const accepted = report.disk?.unsavedChanges ?? Number(report.offset);
    this.outOfMemory.note({ refused: report.outOfMemoryErrors, accepted }, answeredMs);
    this.otherRefusals.note({ refused: report.refusedWrites, accepted }, answeredMs);
    if (report.connections !== undefined) this.rejectedConnections.note(report.connections, answeredMs);
  }

  /** Whether the next seconds decide about an outage, so that the group needs a close watch. */
  isInDoubt(nowMs: number): boolean {
    const streaks = [this.outOfMemory, this.otherRefusals, this.rejectedConnections];
    return this.acknowledgements.isWaiting || streaks.some((streak) => streak.isUndecided(nowMs));
  }
}
