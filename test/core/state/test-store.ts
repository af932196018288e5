/** The empty store of a fixture. A new tier runs at the newest feature level, so a test does too unless it names another. */
import { createMetadata } from '../../../src/core/state/apply.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { MutableMetadata } from '../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';

const atDefaultLevel = new WeakSet<MutableMetadata>();

export function testStore(featureLevel?: number): MutableMetadata {
  const store = createMetadata();
  store.featureLevel = featureLevel ?? FEATURE_LEVEL;
  if (featureLevel === undefined) atDefaultLevel.add(store);
  return store;
}

/**
 * A test may also name its level with its first `tier.raiseLevel`. That command never lowers a level, so the store gives up
 * the default first. Otherwise a test of an older level would run at the newest one, and nobody would notice.
 */
export function dropDefaultLevelFor(command: Command, store: MutableMetadata): void {
  if (
    command.type === 'tier.raiseLevel' &&
    atDefaultLevel.delete(store) &&
    store.featureLevel === FEATURE_LEVEL
  )
    store.featureLevel = 0;
}
