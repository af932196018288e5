/**
 * Runs at the leader. It reads the counters of each host whose rules the leader has just checked, alerts the services'
 * owners, and keeps the figures for `/metrics`.
 */

import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { groupBy } from '../../../core/primitives/lists.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { applicationKey } from '../../../core/state/applications/application.ts';
import { type Service, type ServiceHost, serviceHostKey } from '../../../core/state/applications/service.ts';
import {
  figuresOf,
  type HostReading,
  type ServiceMeasures,
  type ServiceMeasureViews,
} from '../../applications/services/figures.ts';
import { countsToKeep, readingsOf } from '../../applications/services/host-counts.ts';
import { SERVICE_LIMITS } from '../../applications/services/limits.ts';
import {
  SERVICE_ALERT_NAMES,
  ServiceAlarms,
  type WatchedService,
} from '../../applications/services/service-alarms.ts';
import { containBug } from '../../brokers/contain-bug.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { CommandPort } from './command-port.ts';

type Ports = Pick<FeaturePorts, 'applications' | 'onBug'> & {
  readonly node: Pick<FeaturePorts['node'], 'serviceHosts' | 'raisedIds' | 'setAlerts'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'isServiceAddress'>;
};

type Watched = { readonly host: ServiceHost; reading: HostReading; checkedMs: number };

export class CallWatch implements Feature {
  readonly views: ServiceMeasureViews = { serviceMeasures: ({ limit }) => this.#measures(limit) };
  readonly #ports: Ports;
  /** It is null unless this node leads. */
  #alarms: ServiceAlarms | null = null;
  #hosts = new Map<string, Watched>();
  /** Each declared service, with the resources that its hosts have blocked lately. */
  #services = new Map<string, { readonly service: Service; readonly blocked: ReadonlySet<string> }>();
  #judged: readonly WatchedService[] = [];
  #judgedMs = Number.NEGATIVE_INFINITY;
  #mayBeRaised = true;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, applications } = this.#ports;
    if (!isLeader) {
      this.#alarms = null;
      this.#hosts.clear();
      this.#judged = [];
      this.#mayBeRaised = true;
      return;
    }
    const nowMs = this.#nowMs();
    if (nowMs - this.#judgedMs < SERVICE_LIMITS.judgeEveryMs) return;
    this.#judgedMs = nowMs;
    this.#follow(await node.serviceHosts(null), nowMs);
    this.#alarms ??= new ServiceAlarms(await node.raisedIds(SERVICE_ALERT_NAMES), nowMs);
    const hostsOf = groupBy(this.#hosts.values(), ({ host }) => host.application);
    this.#services = new Map();
    this.#judged = applications().all.flatMap((application) => {
      const { service } = application;
      if (service === undefined) return [];
      const key = applicationKey(application);
      const readings = (hostsOf.get(key) ?? []).map(({ reading }) => reading);
      const figures = figuresOf(service, readings);
      const blocked = figures.resources.filter((one) => one.blocked > 0).map(({ resource }) => resource);
      this.#services.set(key, { service, blocked: new Set(blocked) });
      return { application, figures };
    });
    const findings = this.#alarms.find(this.#judged, nowMs);
    if (findings.length > 0 || this.#mayBeRaised) await node.setAlerts(SERVICE_ALERT_NAMES, findings);
    this.#mayBeRaised = findings.length > 0;
  }

  /** Takes the outcome of the check of a host's rules. Only a host that has passed that check is read. */
  async read(host: ServiceHost, checked: Result<null>): Promise<void> {
    const { brokers, onBug } = this.#ports;
    const watched = this.#hosts.get(serviceHostKey(host));
    const declared = this.#services.get(host.application);
    if (watched === undefined || declared === undefined) return;
    const { service, blocked } = declared;
    const port = new CommandPort(host, brokers.isServiceAddress);
    const counts = checked.ok ? await containBug(port.counts('busy'), onBug) : checked;
    const { reading } = watched;
    watched.checkedMs = this.#nowMs();
    watched.reading = counts.ok
      ? {
          address: host.address,
          resources: readingsOf(service, countsToKeep(service, counts.value, blocked), reading.resources),
          problem: null,
          wasNeverRead: false,
        }
      : { ...reading, resources: null, problem: counts.refusal.message };
  }

  #follow(hosts: readonly ServiceHost[], nowMs: number): void {
    // A host that a new leader finds in the state may have ended long ago.
    const wasNeverRead = this.#alarms !== null;
    const before = this.#hosts;
    this.#hosts = new Map();
    for (const host of hosts) {
      const { address } = host;
      const watched = before.get(serviceHostKey(host)) ?? {
        host,
        reading: { address, resources: null, problem: null, wasNeverRead },
        checkedMs: nowMs,
      };
      if (nowMs - watched.checkedMs > SERVICE_LIMITS.countedMs) {
        const problem = `${address} has not been checked, because the leader waits for too many silent hosts.`;
        watched.reading = { ...watched.reading, resources: null, problem };
      }
      this.#hosts.set(serviceHostKey(host), watched);
    }
  }

  #measures(limit: number): ServiceMeasures[] {
    const all = this.#judged.flatMap(({ application, figures }) =>
      figures.resources.map((resource) => ({ party: applicationKey(application), resource })),
    );
    const chosen = new Set(takeFairly(all, limit, ({ party }) => party).map(({ resource }) => resource));
    return this.#judged.map(({ application, figures }) => ({
      application: applicationKey(application),
      owner: application.owner,
      readHosts: figures.readHosts,
      unreadHosts: figures.unread.length,
      resources: figures.resources.filter((one) => chosen.has(one)),
    }));
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
