/**
 * Runs at the leader. It compares the brokers of each set whose master the tier elects, and commits what a broker would
 * lack as the master. The alerts and the order of elections follow from the replicated state.
 */
import { isDeepStrictEqual } from 'node:util';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import type { Command } from '../../core/state/command.ts';
import { unlessEmpty } from '../../core/state/tier/patches.ts';
import type { BugReporter } from '../brokers/contain-bug.ts';
import type { BrokerAccessPorts } from '../brokers/host.ts';
import { connectorOf } from '../brokers/rocketmq/requests.ts';
import { type BrokerReading, READINESS_LIMITS, SetComparison, type SetToCompare } from './compare-brokers.ts';
import { readReadiness } from './read-broker.ts';

type Watch = {
  readonly comparison: SetComparison;
  /** The last figure of each slave's disk, by broker id. */
  readonly disks: Map<number, { readonly diskShare: number | null; readonly readMs: number }>;
  last: { readonly revision: string; readonly endedMs: number; readonly tookMs: number } | null;
  isReading: boolean;
};

type WatchPorts = {
  readonly node: {
    setsToCompare(): Promise<readonly SetToCompare[]>;
    propose(command: Extract<Command, { type: 'brokerSet.noteBroker' }>): Promise<unknown>;
  };
  readonly brokers: BrokerAccessPorts;
  readonly onBug: BugReporter;
};

export class ReadinessWatch {
  readonly #ports: WatchPorts;
  #watches = new Map<GroupName, Watch>();
  #readingSets = 0;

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
  }

  #isDue({ revision, brokers }: SetToCompare, { last, isReading }: Watch): boolean {
    if (isReading) return false;
    if (last?.revision !== revision) return true;
    const { readEveryMs, restPerDuration } = READINESS_LIMITS;
    const periodMs = brokers.some(({ gaps }) => gaps !== undefined)
      ? readEveryMs.withGap
      : readEveryMs.routine;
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
