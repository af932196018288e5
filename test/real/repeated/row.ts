import type { EndpointName } from '../../../src/contract/endpoints.ts';
import type { Scene } from './scene.ts';

/** A command line that is run twice. The rows build on each other. */
export type Row = {
  /** A word in braces stands for one of the scene's `values`. */
  readonly line: string;
  /** The changing endpoints that the command calls. */
  readonly calls: readonly EndpointName[];
  /** Part of a line of the scene's picture that the first run has to add or remove. It shows that the run did its job. */
  readonly changes: string;
  /** Prepares a situation in which the first run has work to do. */
  readonly given?: (scene: Scene) => unknown;
  /** Waits for the work that the first run has left to the tier. */
  readonly until?: (scene: Scene) => unknown;
  /** The fields that the second run may change: a period that counts from now, or the record of the request. */
  readonly renews?: readonly string[];
  readonly token?: string;
};

export const row = (
  line: string,
  calls: EndpointName | readonly EndpointName[],
  changes: string,
  more: Omit<Row, 'line' | 'calls' | 'changes'> = {},
): Row => ({ line, calls: [calls].flat(), changes, ...more });
