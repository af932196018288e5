/** A feature of the worker keeps its own state, and is driven by the scheduler's tick. */

import type { Application } from '../../core/state/applications/application.ts';
import type { Ownership } from '../../core/state/applications/ownership.ts';
import type { DriverLogger } from '../../redis/redis-driver.ts';
import type { BugReporter } from '../brokers/contain-bug.ts';
import type { WithBrokers } from '../brokers/kinds.ts';
import type { BrokerPorts, RemoteNode } from './job-ports.ts';
import type { StateMirror } from './mirror.ts';
import type { SharedResults } from './shared-results.ts';

/** The applications as of the last tick. The object is replaced whenever one of them changes. */
export type Applications = Ownership & { readonly all: readonly Application[] };

export type FeaturePorts = {
  readonly node: RemoteNode;
  readonly results: SharedResults;
  readonly brokers: BrokerPorts;
  readonly withBrokers: WithBrokers;
  /** The copy of the replicated state about topics. It is kept up to date only while this node leads. */
  readonly mirror: StateMirror;
  readonly logger: Pick<DriverLogger, 'warn'>;
  readonly onBug: BugReporter;
  readonly applications: () => Applications;
};

export type Feature = {
  /**
   * Called about once a second on every node, and never while the previous call runs. Only the leader starts jobs,
   * raises alerts and calls owners' webhooks. The other nodes follow the shared results, so that they can take over.
   */
  tick(isLeader: boolean): Promise<void>;
};
