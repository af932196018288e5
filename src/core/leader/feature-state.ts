/**
 * Lets a feature keep its own state for each group, without a field in `GroupRun`. The feature declares the state in
 * its own file, and reads it through the returned function. The state is created at its first use, and is dropped with
 * the group's `GroupRun`, at the latest when the Raft term ends.
 */

import type { ReplicaId } from '../primitives/identifiers.ts';
import type { GroupPhase } from '../state/state.ts';

type Feature<State> = {
  create(): State;
  /** The group has entered another phase, or the same phase of another epoch. */
  enterPhase?(state: State, phase: GroupPhase['kind']): void;
  /** The replica was removed from the group. Its id may later be given to another server. */
  forgetReplica?(state: State, id: ReplicaId): void;
};

export type FeatureStates = Map<Feature<unknown>, unknown>;

export function featureState<State>(feature: Feature<State>) {
  return ({ features }: { readonly features: FeatureStates }): State => {
    if (!features.has(feature)) features.set(feature, feature.create());
    // The cast is safe, because only the line above writes this feature's entry.
    return features.get(feature) as State;
  };
}

/** The most common kind of feature state: at most one entry for each replica of the group. */
export const statePerReplica = <Entry>() =>
  featureState<Map<ReplicaId, Entry>>({
    create: () => new Map(),
    forgetReplica: (entries, id) => entries.delete(id),
  });
