/** What the node's side of each of the worker's features may use. It runs on the consensus thread. */

import type { NodeApi } from '../../../core/node/node-api.ts';
import type { ClockPort } from '../../../core/node/ports.ts';
import type { NodeName, SiteName } from '../../../core/primitives/identifiers.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import type { Steps } from '../../../core/primitives/steps.ts';
import type { Catalog } from '../../brokers/streams/catalog.ts';

export type NodeSide = {
  readonly nodeApi: Pick<
    NodeApi,
    | 'state'
    | 'status'
    | 'submit'
    | 'alerts'
    | 'figures'
    | 'nodeHealth'
    | 'isCurrent'
    | 'meetsPredecessor'
    | 'routesRevision'
    | 'onApplied'
  >;
  readonly clock: ClockPort;
  readonly catalog: Catalog;
  /** The connected nodes, in the order in which they are asked to run a job for this IDC. */
  readonly nodesFor: (idc: SiteName | null) => readonly NodeName[];
  /** Passes a Raft read barrier. */
  readonly current: () => Promise<Result<unknown>>;
  /** Runs a long scan of the state with pauses for the node's loop. */
  readonly inSlices: <Value>(steps: Steps<Value>) => Promise<Value>;
};
