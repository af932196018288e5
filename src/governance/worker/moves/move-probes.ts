/**
 * Keeps a gap meter running for each master that a drill is moving, if the node may send probe messages to that master.
 */

import type { MoveProbeResult } from '../../../core/leader/move-probes.ts';
import { must } from '../../../core/primitives/assert.ts';
import type { ProbeConnector } from '../../brokers/probe-attempt.ts';
import { targetKey } from '../../topics/inspection/probes.ts';
import type { FeaturePorts } from '../feature.ts';
import type { MoveProbeTarget } from '../ports.ts';
import { GapMeter } from './gap-meter.ts';

type Ports = Pick<FeaturePorts, 'node' | 'brokers' | 'withBrokers' | 'onBug'>;

export class MoveProbes {
  readonly #ports: Ports;
  /** The meters, by the `row` of their target. The node passes at most `LIMITS.drillMovesAtOnce` targets. */
  readonly #meters = new Map<string, GapMeter>();
  /** The broker groups and broker sets that may get probe messages. The list is read once for each drill. */
  #allowed: { readonly drillId: string; readonly holders: ReadonlySet<string> } | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Probes exactly these targets from now on, and returns the results so far. Calls must not overlap. */
  async probe(drillId: string, targets: readonly MoveProbeTarget[]): Promise<MoveProbeResult[]> {
    const rows = this.#allowed?.drillId === drillId ? targets.map(({ row }) => row) : [];
    this.#stopAllBut(new Set(rows));
    const allowed = await this.#allowedHolders(drillId);
    if (allowed === null) return [];
    return targets.flatMap((target) => {
      const result = allowed.has(targetKey(target.holder))
        ? this.#meterOf(target).read()
        : { measurement: null };
      return result === 'starting' ? [] : { row: target.row, ...result };
    });
  }

  close(): void {
    this.#stopAllBut(new Set());
  }

  #stopAllBut(rows: ReadonlySet<string>): void {
    for (const [row, meter] of this.#meters) {
      if (rows.has(row)) continue;
      meter.stop();
      this.#meters.delete(row);
    }
  }

  /**
   * Returns the broker groups and broker sets that may get probe messages, or null while the node cannot confirm that
   * its state is current.
   */
  async #allowedHolders(drillId: string): Promise<ReadonlySet<string> | null> {
    const { node, brokers } = this.#ports;
    if (brokers.probes.everyMs === null) return new Set();
    if (this.#allowed?.drillId !== drillId) {
      const holders = await node.probeTargets(brokers.probes.probesAllSets);
      if (!holders.ok) return null;
      this.#allowed = { drillId, holders: new Set(holders.value.map(targetKey)) };
    }
    return this.#allowed.holders;
  }

  #meterOf({ row, holder, epoch, everyMs }: MoveProbeTarget): GapMeter {
    const { brokers, withBrokers } = this.#ports;
    const connect: ProbeConnector = (work) =>
      withBrokers((brokerOf) =>
        must(brokerOf(holder.kind).withProbeWriter, 'a kind that drills move has a probe writer')(
          holder,
          work,
        ),
      );
    const meter =
      this.#meters.get(row) ?? new GapMeter(connect, everyMs, () => brokers.clock.now().monotonicMs);
    this.#meters.set(row, meter);
    meter.follow(epoch).catch((error: unknown) => {
      meter.stop();
      this.#ports.onBug(error);
    });
    return meter;
  }
}
