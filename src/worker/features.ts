/** The list of the worker's features, and the tick that drives them. */

import { withBrokers } from '../brokers/kinds.ts';
import { SearchPace } from '../brokers/search-pace.ts';
import type { TailFinder } from '../brokers/streams/messages/tails.ts';
import { ownershipOf } from '../core/state/applications/ownership.ts';
import { HostedTopics } from './external/hosted-topics.ts';
import { ExternalWatch } from './external/watch.ts';
import type { Applications, Feature, FeaturePorts } from './feature.ts';
import { Flows } from './flows.ts';
import type { Views } from './governance-port.ts';
import { Inspection } from './inspection/inspection.ts';
import { messageViews } from './messages/requests.ts';
import { Notifier } from './notifications/notifier.ts';
import { Reporter } from './report/reporter.ts';
import { Readings } from './sampling/readings.ts';
import { RulePusher } from './services/rule-pusher.ts';
import { TrafficReader } from './services/traffic-reader.ts';
import { WriteStops } from './write-stops.ts';

export class Features {
  readonly views: Views;
  readonly #node: FeaturePorts['node'];
  readonly #all: readonly Feature[];
  readonly #ticking = new Set<Feature>();
  #applications: Applications = { all: [], ...ownershipOf([]) };
  #revision: number | null = null;

  constructor(shared: Omit<FeaturePorts, 'applications'>, findInTail: TailFinder) {
    const ports = { ...shared, applications: () => this.#applications };
    const readings = new Readings(ports);
    const flows = new Flows(ports, readings);
    const hosted = new HostedTopics(ports);
    const external = new ExternalWatch(ports, hosted);
    const inspection = new Inspection(ports, flows, external);
    const report = new Reporter(ports, flows, inspection);
    const notifier = new Notifier(ports);
    const traffic = new TrafficReader(ports);
    const host = { ...ports, pace: new SearchPace(ports.brokers.clock), findInTail };
    this.#node = ports.node;
    this.#all = [
      readings,
      flows,
      inspection,
      report,
      notifier,
      new WriteStops(ports, flows),
      new RulePusher(ports),
      traffic,
      hosted,
      external,
    ];
    this.views = {
      ...readings.views,
      ...flows.views,
      ...inspection.views,
      ...report.views,
      ...notifier.views,
      ...traffic.views,
      ...external.views,
      ...messageViews(ports, (request) => withBrokers(host, request)),
    };
  }

  async refreshApplications(): Promise<boolean> {
    const { isLeader, revision, applications } = await this.#node.standing(this.#revision);
    if (applications !== null) this.#applications = { all: applications, ...ownershipOf(applications) };
    this.#revision = revision;
    return isLeader;
  }

  /** A feature that is slow or fails does not delay the others. */
  async tick(onBug: (error: unknown) => void): Promise<void> {
    const isLeader = await this.refreshApplications();
    for (const feature of this.#all) {
      if (this.#ticking.has(feature)) continue;
      this.#ticking.add(feature);
      void feature
        .tick(isLeader)
        .catch(onBug)
        .finally(() => this.#ticking.delete(feature));
    }
  }
}
