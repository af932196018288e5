/**
 * Runs at the leader. It stops the writes to a topic that exceeds its rate limit, if the owner has set `stopWritesFor`.
 * It also ends each write stop when it expires, and alerts the owner while the stop lasts.
 */

import type { AlertFinding } from '../../core/alerts/board.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { writeStopCommand } from '../../core/state/topic-view.ts';
import { isOverLimit } from '../applications/alert-rules.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import { closingPlan } from './closing-plan.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { Flows } from './flows.ts';
import type { WriteStop } from './ports.ts';

/**
 * After a write stop has ended, the topic is not stopped again for this long, so that its rate comes from two samples
 * taken after the stop.
 */
const SETTLE_MS = 2 * GOVERNANCE_LIMITS.samplePeriodMs;
/** If `stopWritesFor` could not stop a topic, its brokers are asked again after this time. */
const ASK_AGAIN_MS = 30_000;

type Named = Pick<WriteStop, 'cluster' | 'name'>;
/** A topic that `stopWritesFor` could not stop, with the reason and the time at which the brokers were last asked. */
type LeftOpen = Named & { readonly why: string; readonly askedMs: number };

const stoppedText = ({ cluster, name, untilWallMs, by }: WriteStop): string =>
  `The writes to topic ${name} are stopped by ${by}, until ${new Date(untilWallMs).toISOString()}. Allow writes again now with: ${commandLine('topic resume-writes', [name], { cluster })}`;

const leftOpenText = ({ name, why }: LeftOpen): string =>
  `Topic ${name} is over its limit, but the rule stopWritesFor has not stopped its writes. ${why}`;

export class WriteStops implements Feature {
  readonly #ports: FeaturePorts;
  readonly #flows: Pick<Flows, 'overLimit'>;
  /** When each topic was last seen stopped. */
  readonly #stoppedMs = new Map<string, number>();
  #leftOpen: readonly LeftOpen[] = [];
  #mayBeRaised = true;

  constructor(ports: FeaturePorts, flows: Pick<Flows, 'overLimit'>) {
    this.#ports = ports;
    this.#flows = flows;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers } = this.#ports;
    const stops = await node.writeStops();
    const { wallMs, monotonicMs } = brokers.clock.now();
    for (const { cluster, name } of stops) this.#stoppedMs.set(`${cluster}/${name}`, monotonicMs);
    for (const [topic, atMs] of this.#stoppedMs)
      if (monotonicMs - atMs > SETTLE_MS) this.#stoppedMs.delete(topic);
    this.#mayBeRaised ||= !isLeader;
    if (!isLeader) return;
    for (const stop of stops) if (stop.untilWallMs <= wallMs) await this.#set(stop, null, 'pollux');
    await this.#stopTopicsOverLimit(monotonicMs);
    const alerts = [
      ...stops.flatMap((stop) => this.#alertOf('writesStopped', stop, stoppedText(stop))),
      ...this.#leftOpen.flatMap((one) => this.#alertOf('writesNotStopped', one, leftOpenText(one))),
    ];
    if (alerts.length > 0 || this.#mayBeRaised)
      await node.setAlerts(['writesStopped', 'writesNotStopped'], alerts);
    this.#mayBeRaised = alerts.length > 0;
  }

  async #stopTopicsOverLimit(nowMs: number): Promise<void> {
    const leftOpen: LeftOpen[] = [];
    for (const { cluster, topic: name, perSecond } of this.#flows.overLimit()) {
      const { perSecond: limit, stopWritesForMs } =
        this.#ports.applications().ofTopic(cluster, name)?.limits ?? {};
      if (limit === undefined || stopWritesForMs === undefined) continue;
      if (this.#stoppedMs.has(`${cluster}/${name}`) || !isOverLimit(perSecond, limit)) continue;
      const earlier = this.#leftOpen.find((one) => one.cluster === cluster && one.name === name);
      if (earlier !== undefined && nowMs - earlier.askedMs < ASK_AGAIN_MS) {
        leftOpen.push(earlier);
        continue;
      }
      const why = await this.#obstacleAt({ cluster, name });
      if (why === null) await this.#set({ cluster, name }, stopWritesForMs, 'the rule stopWritesFor');
      else leftOpen.push({ cluster, name, why, askedMs: nowMs });
    }
    this.#leftOpen = leftOpen;
  }

  /**
   * Returns why the topic must not be stopped automatically, or null. Brokers that do not answer are an obstacle too,
   * because no person is there to read a warning and decide.
   */
  async #obstacleAt({ cluster, name }: Named): Promise<string | null> {
    const found = await this.#ports.node.stoppedAt(cluster, name);
    if (found?.record !== 'topic') return null;
    const plan = await closingPlan(this.#ports, { key: `${cluster}/${name}`, purpose: 'automaticStop' });
    return plan.ok ? plan.value.obstacle : plan.refusal.message;
  }

  async #set(
    { cluster, name, record }: Named & Partial<WriteStop>,
    forMs: number | null,
    by: string,
  ): Promise<void> {
    const { node, results, brokers } = this.#ports;
    const found = await node.stoppedAt(cluster, name);
    if (found === null) return;
    const { wallMs } = brokers.clock.now();
    const order = { untilWallMs: forMs === null ? null : wallMs + forMs, isExpiry: true, by, wallMs };
    const committed = await node.propose(
      writeStopCommand({ record: record ?? found.record, name }, cluster, order),
    );
    for (const { set, nodes } of committed.ok ? found.sets : [])
      void results.refresh({ job: { kind: 'reconcile', set }, nodes }, true);
  }

  #alertOf(
    name: 'writesStopped' | 'writesNotStopped',
    { cluster, name: topic }: Named,
    message: string,
  ): AlertFinding[] {
    const owned = this.#ports.applications().ofTopic(cluster, topic);
    if (owned === null) return [];
    const subject = {
      kind: 'application',
      application: `${cluster}/${owned.application.name}`,
      topic,
    } as const;
    return [{ name, subject, message: visibleText(message) }];
  }
}
