/** Work on the files of a node on this machine. `src/main` supplies it, because the command line never imports the server. */
import type { Recovery } from '../backup/recovery.ts';
import type { Result } from '../core/primitives/refusal.ts';

/** `checked`: what shows that the other nodes are lost, as sentences. */
export type CheckedRecovery = Recovery & { readonly checked: readonly string[] };

export type RecoverNode = (order: {
  /** The path of the node's configuration file. */
  readonly config: string;
  readonly epoch: number | null;
  /** If false, nothing is written. */
  readonly isApplied: boolean;
  /** The operator vouches for the loss of the nodes about which the checks are in doubt. */
  readonly assumesLost?: boolean | undefined;
}) => Promise<Result<CheckedRecovery>>;
