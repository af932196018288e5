/** The node's side of `StateMirror`: it finds what has changed since the worker last asked. */

import type { NodeApi, NodeStatus } from '../../../core/node/node-api.ts';
import type { ClockPort } from '../../../core/node/ports.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import type { TopicState } from '../../../core/state/topic-view.ts';

export const MIRRORED_FIELDS = [
  'groups',
  'topics',
  'consumerGroups',
  'externalClusters',
  'declaredTopics',
  'rocketmqQueueChanges',
] as const;
export type MirroredField = (typeof MIRRORED_FIELDS)[number];

/** Copying values to the worker blocks the consensus thread, so a large state is sent in several updates. */
const VALUES_PER_UPDATE = 500;

export type MirrorHead = Pick<TopicState, 'tierId' | 'appliedIndex'> &
  Pick<NodeStatus, 'node' | 'role' | 'term'> & { readonly isCurrent: boolean; readonly wallMs: number };

export type MirrorUpdate = {
  /** Counts the updates since the mirror was empty. */
  readonly serial: number;
  /** A value of null is a removal. */
  readonly changes: readonly (readonly [field: MirroredField, key: string, value: unknown])[];
  /** The node's status and log index. It is null if further updates are needed to complete the copy. */
  readonly head: MirrorHead | null;
};

export class MirrorSource {
  readonly #nodeApi: Pick<NodeApi, 'state' | 'status' | 'isCurrent'>;
  readonly #clock: ClockPort;
  readonly #sent = new Map<MirroredField, Map<string, unknown>>();
  #serial = 0;
  #completeAtIndex = -1;

  constructor(nodeApi: Pick<NodeApi, 'state' | 'status' | 'isCurrent'>, clock: ClockPort) {
    this.#nodeApi = nodeApi;
    this.#clock = clock;
  }

  /**
   * Returns the next update. `known` is the serial of the last update that the worker received. If that is not the last
   * one sent, the whole state is sent again.
   */
  next(known: number): MirrorUpdate {
    if (known !== this.#serial) {
      this.#sent.clear();
      this.#serial = 0;
      this.#completeAtIndex = -1;
    }
    this.#serial += 1;
    const state = this.#nodeApi.state();
    const { tierId, appliedIndex } = state;
    const changes = appliedIndex === this.#completeAtIndex ? [] : this.#changes(state);
    if (changes.length === VALUES_PER_UPDATE) return { serial: this.#serial, changes, head: null };
    this.#completeAtIndex = appliedIndex;
    const { node, role, term } = this.#nodeApi.status();
    const standing = {
      node,
      role,
      term,
      isCurrent: this.#nodeApi.isCurrent(),
      wallMs: this.#clock.now().wallMs,
    };
    return { serial: this.#serial, changes, head: { tierId, appliedIndex, ...standing } };
  }

  /** The state replaces a value when it changes, so a comparison of references is enough. */
  #changes(state: MetadataState): MirrorUpdate['changes'] {
    const changes: MirrorUpdate['changes'][number][] = [];
    for (const field of MIRRORED_FIELDS) {
      const values: ReadonlyMap<string, unknown> = state[field];
      const sent = this.#sent.get(field) ?? new Map<string, unknown>();
      this.#sent.set(field, sent);
      for (const [key, value] of values) {
        if (sent.get(key) === value) continue;
        sent.set(key, value);
        if (changes.push([field, key, value]) === VALUES_PER_UPDATE) return changes;
      }
      for (const key of sent.size > values.size ? sent.keys() : []) {
        if (values.has(key)) continue;
        sent.delete(key);
        if (changes.push([field, key, null]) === VALUES_PER_UPDATE) return changes;
      }
    }
    return changes;
  }
}
