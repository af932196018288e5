/** The worker's one scheduler: the list of all periodic work on topics, and the tick that drives it. */

import { ownershipOf } from '../../core/state/applications/ownership.ts';
import { RuleHistory } from '../applications/services/rule-history.ts';
import type { PendingCheck } from '../brokers/rocketmq/pending/orders.ts';
import { rocketmqProcedure } from '../brokers/rocketmq/queue-change.ts';
import { StreamsProcedure } from '../brokers/streams/changes/procedure.ts';
import { MAINTENANCE_TIMING } from '../brokers/streams/limits.ts';
import { streamMaintenance } from '../brokers/streams/maintenance.ts';
import { ReadinessWatch } from '../readiness/readiness-watch.ts';
import { BrokerSetGovernance } from './broker-sets.ts';
import { CertificateWatch } from './certificates/certificate-watch.ts';
import { QueueChangeDriver } from './changes/driver.ts';
import { moveProcedure } from './changes/move.ts';
import { StalledChanges } from './changes/stalled-changes.ts';
import { ClosingWatch } from './closing-watch.ts';
import { CollisionWatch } from './collision-watch.ts';
import { detailViews } from './details.ts';
import { ExternalWatch } from './external-watch.ts';
import type { Applications, Feature, FeaturePorts } from './feature.ts';
import { Flows } from './flows.ts';
import type { Views } from './governance-port.ts';
import { HookReports } from './hook-reports.ts';
import { Inspection } from './inspection/inspection.ts';
import { messageViews } from './messages/requests.ts';
import { MoveProbes } from './moves/move-probes.ts';
import { SetMoveSteps } from './moves/set-move-steps.ts';
import { Notifier } from './notifications/notifier.ts';
import { StandbyNotifier } from './notifications/standby.ts';
import { Provisioning } from './provisioning.ts';
import { Reporter } from './report/reporter.ts';
import { ResendWatch } from './resend-watch.ts';
import { SampleChecks } from './sampling/checks.ts';
import { Readings } from './sampling/readings.ts';
import { CallWatch } from './services/call-watch.ts';
import { RulePusher } from './services/rule-pusher.ts';
import { TrafficReader } from './services/traffic-reader.ts';
import { WriteStops } from './write-stops.ts';

/** The work on Streams that only the leader does. A node without settings for Redis has none. */
function streamsWork({ brokers, mirror, applications, logger, onBug }: FeaturePorts) {
  const { redis: settings, timers, openConnection } = brokers;
  if (settings === null) return null;
  const { clock, catalog } = mirror;
  const ports = {
    nodeApi: mirror,
    clock,
    catalog,
    settings,
    timers,
    openConnection,
    logger,
    onBug,
    timing: MAINTENANCE_TIMING,
  };
  return {
    maintenance: streamMaintenance({ ...ports, applications }),
    procedure: new StreamsProcedure(ports),
  };
}

function serviceWork(ports: FeaturePorts) {
  const history = new RuleHistory(() => ports.applications().all);
  const calls = new CallWatch(ports);
  const rules = new RulePusher(ports, history, (host, checked) => calls.read(host, checked));
  const traffic = new TrafficReader(ports, history);
  return { features: [calls, rules, traffic], views: { ...calls.views, ...rules.views, ...traffic.views } };
}

export class Scheduler {
  readonly views: Views;
  readonly readings: Readings;
  readonly changes: QueueChangeDriver;
  readonly moveProbes: MoveProbes;
  readonly setMoveSteps: SetMoveSteps;
  readonly #ports: FeaturePorts;
  readonly #all: readonly Feature[];
  readonly #streams: ReturnType<typeof streamsWork>;
  readonly #ticking = new Set<Feature>();
  #applications: Applications = { all: [], ...ownershipOf([]) };
  #revision: number | null = null;

  constructor(shared: Omit<FeaturePorts, 'applications'>, checkPending: PendingCheck) {
    const ports = { ...shared, applications: () => this.#applications };
    const streams = streamsWork(ports);
    const readings = new Readings(ports);
    const flows = new Flows(ports, readings);
    const closings = new ClosingWatch(ports);
    const closingPorts = { ...ports, withBrokers: closings.withBrokers };
    const provisioning = new Provisioning(closingPorts, readings);
    const external = new ExternalWatch(ports, provisioning);
    const certificates = new CertificateWatch({ ...ports, discoveredAt: (key) => external.brokersOf(key) });
    const inspection = new Inspection(ports, flows, external);
    const report = new Reporter(ports, flows, inspection);
    const notifier = new Notifier(ports);
    const services = serviceWork(ports);
    this.#ports = ports;
    this.#streams = streams;
    this.readings = readings;
    this.moveProbes = new MoveProbes(ports);
    this.setMoveSteps = new SetMoveSteps(ports);
    this.changes = new QueueChangeDriver({
      mirror: ports.mirror,
      logger: ports.logger,
      onBug: ports.onBug,
      timers: ports.brokers.timers,
      timing: MAINTENANCE_TIMING,
      propose: (command) => ports.node.propose(command),
      procedures: {
        rocketmq: rocketmqProcedure(ports, checkPending),
        move: moveProcedure(closingPorts),
        ...(streams && { streams: streams.procedure }),
      },
    });
    this.#all = [
      { tick: async () => streams?.maintenance.tick() },
      this.changes,
      new StalledChanges(ports.node, this.changes, ports.applications),
      new BrokerSetGovernance(ports),
      new ReadinessWatch(ports),
      this.setMoveSteps,
      provisioning,
      closings,
      new ResendWatch(ports),
      readings,
      new SampleChecks(ports, readings),
      flows,
      inspection,
      report,
      notifier,
      new StandbyNotifier(ports),
      new WriteStops(ports, flows),
      new HookReports(ports),
      new CollisionWatch(ports),
      ...services.features,
      external,
      certificates,
    ];
    this.views = {
      ...readings.views,
      ...provisioning.views,
      ...flows.views,
      ...inspection.views,
      ...report.views,
      ...notifier.views,
      ...services.views,
      ...external.views,
      ...certificates.views,
      ...messageViews(ports),
      ...detailViews(ports),
    };
  }

  /** Ends the work that has timers and connections of its own. */
  close(): void {
    this.#streams?.maintenance.close();
    this.changes.close();
    this.moveProbes.close();
  }

  applications(): Applications {
    return this.#applications;
  }

  async refreshApplications(): Promise<boolean> {
    const { isLeader, revision, applications } = await this.#ports.node.standing(this.#revision);
    if (applications !== null) this.#applications = { all: applications, ...ownershipOf(applications) };
    this.#revision = revision;
    return isLeader;
  }

  /**
   * Starts a tick of every feature that has finished its previous one. A feature that is slow or fails does not delay
   * the others.
   */
  async tick(): Promise<void> {
    const { results, mirror } = this.#ports;
    results.expire();
    const isLeader = await this.refreshApplications();
    // Refresh the mirror once more after this node has lost the leadership, so that the features which read the mirror
    // see that they have to stop.
    if (isLeader || mirror.status().role === 'leader') await mirror.refresh();
    for (const feature of this.#all) {
      if (this.#ticking.has(feature)) continue;
      this.#ticking.add(feature);
      void feature
        .tick(isLeader)
        .catch(this.#ports.onBug)
        .finally(() => this.#ticking.delete(feature));
    }
  }
}
