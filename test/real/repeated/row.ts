import type { EndpointName } from '../../../src/contract/endpoints.ts';
import type { Scene } from './scene.ts';

/** A command line that is run twice. The rows build on each other. */
export type Row = {
  /** A word in braces stands for one of the scene's `values`. */
  readonly line: string;
  /** The changing endpoints that the command calls. */
  readonly calls: readonly EndpointName[];
  /** Prepares a situation in which the first run has work to do. */
  readonly given?: (scene: Scene) => unknown;
  /** Waits for the work that the first run has left to the tier. */
  readonly until?: (scene: Scene) => unknown;
  /** The fields that the second run may change: a period that counts from now, or the record of the request. */
  readonly renews?: readonly string[];
  /** Why even the first run changes nothing in the picture. */
  readonly changesNothing?: string;
  readonly token?: string;
};

export const row = (
  line: string,
  calls: EndpointName | readonly EndpointName[],
  more: Omit<Row, 'line' | 'calls'> = {},
): Row => ({ line, calls: [calls].flat(), ...more });
