/**
 * Runs at the leader. It compares the brokers of each set whose master the tier elects, and commits what a broker would
 * lack as the master. The alerts and the order of elections follow from the replicated state. Only `brokerUnprotected` is
 * raised here, because no election depends on it.
 */
import { isDeepStrictEqual } from 'node:util';
import type { AlertFinding } from '../../core/alerts/board.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import type { Command } from '../../core/state/command.ts';
import { unlessEmpty } from '../../core/state/tier/patches.ts';
import type { BugReporter } from '../brokers/contain-bug.ts';
import type { BrokerAccessPorts } from '../brokers/host.ts';
import { connectorOf } from '../brokers/rocketmq/requests.ts';
import { limited } from '../topics/limited-alerts.ts';
import {
  type BrokerReading,
  READINESS_LIMITS,
  SetComparison,
  type SetToCompare,
  type Unprotected,
} from './compare-brokers.ts';
import { readReadiness } from './read-broker.ts';
import { unprotectedAlert } from './unprotected-alert.ts';

type Watch = {
  readonly comparison: SetComparison;
  /** The last figure of each slave's disk, by broker id. */
  readonly disks: Map<number, { readonly diskShare: number | null; readonly readMs: number }>;
  /** What each registered broker had when it last answered, by broker id. */
  readonly unprotected: Map<number, Unprotected>;
  alert: AlertFinding | null;
  last: { readonly revision: string; readonly endedMs: number; readonly tookMs: number } | null;
  isReading: boolean;
};

type WatchPorts = {
  readonly node: {
    setsToCompare(): Promise<readonly SetToCompare[]>;
    propose(command: Extract<Command, { type: 'brokerSet.noteBroker' }>): Promise<unknown>;
    setAlerts(names: readonly ['brokerUnprotected'], alerts: readonly AlertFinding[]): Promise<unknown>;
  };
  readonly brokers: BrokerAccessPorts;
  readonly onBug: BugReporter;
};

function noteUnprotected(
  set: SetToCompare,
  watch: Watch,
  readings: ReadonlyMap<number, BrokerReading>,
): void {
  for (const id of watch.unprotected.keys()) {
    // A broker that is down has an alert of its own, and may return with other settings.
    if (!readings.has(id)) watch.unprotected.delete(id);
  }
  for (const [id, reading] of readings) {
    if (reading.kind === 'read') watch.unprotected.set(id, reading.unprotected);
  }
  watch.alert = unprotectedAlert(set, watch.unprotected);
}

export class ReadinessWatch {
  readonly #ports: WatchPorts;
  #watches = new Map<GroupName, Watch>();
  #readingSets = 0;
  /** Also true before this node has judged the sets as the leader, because its predecessor may have raised the alert. */
  #mayBeRaised = true;

  constructor(ports: WatchPorts) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const sets = isLeader ? await this.#ports.node.setsToCompare() : [];
    const watched = sets.map((set) => ({
      set,
      watch: this.#watches.get(set.name) ?? {
        comparison: new SetComparison(),
        disks: new Map(),
        unprotected: new Map(),
        alert: null,
        last: null,
        isReading: false,
      },
    }));
    this.#watches = new Map(watched.map(({ set, watch }) => [set.name, watch]));
    const due = watched.filter(({ set, watch }) => this.#isDue(set, watch));
    // A new master with a recorded gap comes first, because its alert waits only briefly for this reading.
    const isUrgent = ({ master, brokers }: SetToCompare): boolean =>
      brokers.some(({ id, gaps }) => id === master && gaps !== undefined);
    const ordered = sortedBy(due, ({ set, watch }) => (isUrgent(set) ? -1 : (watch.last?.endedMs ?? 0)));
    for (const { set, watch } of ordered.slice(0, READINESS_LIMITS.setsAtOnce - this.#readingSets))
      void this.#compareOnce(set, watch);
    if (isLeader) await this.#setAlerts();
    else this.#mayBeRaised = true;
  }

  async #setAlerts(): Promise<void> {
    const watches = [...this.#watches.values()];
    // Wait for the first reading of every set, or a new leader would clear alerts whose cause persists.
    if (watches.some(({ last }) => last === null)) return;
    const alerts = limited(watches.flatMap(({ alert }) => alert ?? []));
    if (alerts.length > 0 || this.#mayBeRaised)
      await this.#ports.node.setAlerts(['brokerUnprotected'], alerts);
    this.#mayBeRaised = alerts.length > 0;
  }

  #isDue({ revision, brokers }: SetToCompare, { last, isReading, alert }: Watch): boolean {
    if (isReading) return false;
    if (last?.revision !== revision) return true;
    const { readEveryMs, restPerDuration } = READINESS_LIMITS;
    const awaitsRepair = alert !== null || brokers.some(({ gaps }) => gaps !== undefined);
    const periodMs = awaitsRepair ? readEveryMs.withGap : readEveryMs.routine;
    return this.#nowMs() - last.endedMs >= Math.max(periodMs, restPerDuration * last.tookMs);
  }

  async #compareOnce(set: SetToCompare, watch: Watch): Promise<void> {
    const beganMs = this.#nowMs();
    watch.isReading = true;
    this.#readingSets += 1;
    await this.#compare(set, watch).catch(this.#ports.onBug);
    this.#readingSets -= 1;
    watch.isReading = false;
    watch.last = { revision: set.revision, endedMs: this.#nowMs(), tookMs: this.#nowMs() - beganMs };
  }

  async #compare(set: SetToCompare, watch: Watch): Promise<void> {
    const registered = set.brokers.filter(({ isRegistered }) => isRegistered);
    const readings = await Promise.all(
      registered.map(async (broker) => [broker.id, await this.#read(set, broker, watch)] as const),
    );
    noteUnprotected(set, watch, new Map(readings));
    const found = watch.comparison.next(set, new Map(readings), this.#nowMs());
    for (const { id, gaps: recorded = {} } of set.brokers) {
      const gaps = found.get(id);
      if (gaps === undefined || isDeepStrictEqual(gaps, recorded)) continue;
      await this.#ports.node.propose({
        type: 'brokerSet.noteBroker',
        name: set.name,
        brokerId: id,
        gaps: unlessEmpty(gaps),
      });
    }
  }

  async #read(
    { cluster, master }: SetToCompare,
    { id, address }: SetToCompare['brokers'][number],
    { disks }: Watch,
  ): Promise<BrokerReading> {
    const known = disks.get(id);
    const isFresh =
      known !== undefined && this.#nowMs() - known.readMs < READINESS_LIMITS.readEveryMs.routine;
    // The samples of a master have its disk.
    const disk = id === master ? { diskShare: null } : isFresh ? known : 'read';
    const reading = await readReadiness(connectorOf(this.#ports.brokers, cluster), address, disk);
    if (disk === 'read' && reading.kind === 'read')
      disks.set(id, { diskShare: reading.diskShare, readMs: this.#nowMs() });
    return reading;
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
