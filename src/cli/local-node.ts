/** Work on the files of a node on this machine. `src/main` supplies it, because the command line never imports the server. */
import type { Recovery } from '../backup/recovery.ts';
import type { Result } from '../core/primitives/refusal.ts';

export type RecoverNode = (order: {
  /** The path of the node's configuration file. */
  readonly config: string;
  readonly epoch: number | null;
  /** If false, nothing is written. */
  readonly isApplied: boolean;
}) => Promise<Result<Recovery>>;
