/** A consumer of the set's one queue. It keeps its position when the master changes, as RocketMQ's consumers do. */

import type { SiteName } from '../../../../src/core/primitives/identifiers.ts';
import type { FakeBroker } from './fake-brokers.ts';

export class FakeConsumer {
  readonly site: SiteName;
  /** The messages that have reached its handler. */
  readonly handled = new Set<string>();
  /** The master in the last route that it could fetch. */
  master: FakeBroker | null = null;
  #position = 0;

  constructor(site: SiteName) {
    this.site = site;
  }

  pull({ log, confirmOffset }: FakeBroker): void {
    for (const message of log.slice(this.#position, confirmOffset)) this.handled.add(message);
    // A broker also moves a position that is beyond the end of its queue back to that end.
    this.#position = confirmOffset;
  }
}
