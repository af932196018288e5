/** What clients were told: every write that was acknowledged under a promise, until an operator gave the promise up. */
import type { GroupKey } from '../../../src/core/primitives/identifiers.ts';

export type Acknowledged = {
  readonly id: string;
  readonly version: number;
  readonly waitCount: number;
  readonly server: string;
  readonly atMs: number;
};

export class ServerRecords {
  readonly #acknowledged = new Map<GroupKey, Map<string, Acknowledged>>();

  acknowledge(group: GroupKey, write: Acknowledged): void {
    const known = this.#acknowledged.get(group) ?? new Map<string, Acknowledged>();
    known.set(write.id, write);
    this.#acknowledged.set(group, known);
  }

  of(group: GroupKey): ReadonlyMap<string, Acknowledged> {
    return this.#acknowledged.get(group) ?? new Map();
  }

  /** It reached no disk before the power failed, or an operator has released the server that held it. */
  giveUpWrite(group: GroupKey, id: string): void {
    this.#acknowledged.get(group)?.delete(id);
  }

  /** An operator accepted that whatever was acknowledged so far may be lost. */
  giveUp(group: GroupKey): void {
    this.#acknowledged.delete(group);
  }
}
