/** The state to and from bytes in one call. A node does both in steps. */
import type { Result } from '../../../src/core/primitives/refusal.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { decodeCommand } from '../../../src/core/state/command-codec.ts';
import { writeSnapshot } from '../../../src/core/state/snapshot.ts';
import type { MetadataState, MutableMetadata } from '../../../src/core/state/state.ts';
import { applyCommand } from './apply-command.ts';

export const encodeSnapshot = (state: MetadataState): Uint8Array => finish(writeSnapshot(state, 0));

/** Applies a command from the bytes of the log. Throws InvariantError, naming the index, where they cannot be read. */
export const applyEncoded = (
  store: MutableMetadata,
  encoded: Uint8Array,
  at: { readonly index: number; readonly term: number },
): Result<null> => applyCommand(store, decodeCommand(encoded, at.index), at);
