/** What a job may use: the connections to brokers, its node, and the results of other jobs. */

import type { BirpcReturn } from 'birpc';
import type { TimerPort } from '../../core/node/ports.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import type { BrokerAccessPorts, HostCalls } from '../brokers/host.ts';
import type { WithBrokers } from '../brokers/kinds.ts';
import type { FindingOf } from '../topics/samples.ts';
import type { SdkReader } from '../topics/sdk-topics.ts';
import type { ProbeMessageSettings } from './inspection/settings.ts';
import type { WebhookSettings } from './notifications/settings.ts';
import type { NodeCalls } from './ports.ts';
import type { ReportSettings } from './report/settings.ts';
import type { SharedResults } from './shared-results.ts';

export type RemoteNode = Pick<BirpcReturn<NodeCalls>, keyof NodeCalls> & Pick<HostCalls, 'setTask'>;

/** How this node reaches brokers. */
export type BrokerPorts = BrokerAccessPorts & {
  readonly timers: TimerPort;
  readonly isServiceAddress: AddressFilter;
  /** Where this node keeps the unreplicated writes of old masters. */
  readonly dataDirectory: string;
  readonly webhooks: WebhookSettings;
  readonly probes: ProbeMessageSettings;
  readonly report: ReportSettings;
};

export type JobPorts = {
  readonly node: RemoteNode;
  readonly brokers: BrokerPorts;
  readonly withBrokers: WithBrokers;
  readonly results: () => SharedResults;
  readonly sdkReaders: () => readonly SdkReader[];
  /** What a change of queues waits for, if this node drives it. */
  readonly obstacles: (key: string) => Promise<Result<FindingOf<'queueChange'>>>;
};
