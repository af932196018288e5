/**
 * Runs at the leader. It checks that the topics which the tier has closed stay closed, and closes them again if
 * somebody has reopened them. It alerts to that, and to a topic that refuses writes although the tier has opened it.
 */

import type { AlertFinding } from '../../core/alerts/board.ts';
import { must } from '../../core/primitives/assert.ts';
import { clusterName, topicName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { containBug } from '../brokers/contain-bug.ts';
import { holderKey, placeKey } from '../brokers/host.ts';
import type { WithBrokers } from '../brokers/kinds.ts';
import { EXTERNAL_LIMITS, type TopicBroker } from '../brokers/port.ts';
import type { Closing, ClosingCheck } from '../topics/closings.ts';
import { limited } from '../topics/limited-alerts.ts';
import type { Side } from '../topics/sides.ts';
import type { Feature, FeaturePorts } from './feature.ts';

export const CLOSING_LIMITS = {
  /** A running move closes its old side in every round, so that side needs no check of its own. */
  checkEveryMs: { stop: 10_000, left: 30_000 },
  /** Checks that fail for this long raise the alert. A short outage of a cluster does not concern those who have left it. */
  failingMs: { stop: 30_000, left: 300_000 },
  /** The checks that run at once, and so the most that begin in a second. With more closings, the periods grow. */
  checksAtOnce: 8,
  /** For this long after a closing, a broker that shows the topic as open may only be lagging. */
  settleMs: 3_000,
  /** The alert lasts this long after a reopening, so that it does not flap with a tool that reopens the topic periodically. */
  reopenedAlertMs: 900_000,
  /** Provisioning opens each topic periodically. A finding that it does not repeat belongs to a topic that is gone. */
  stillClosedMs: 2.5 * EXTERNAL_LIMITS.provisionEveryMs,
} as const;

const ALERT_NAMES = ['topicNotClosed', 'topicNotOpen'] as const;

const CLOSED_BECAUSE: Readonly<Record<Closing['reason'], string>> = {
  stop: 'its writes are stopped',
  move: 'it is moving away from there',
  left: 'it has moved away, and its consumer groups no longer read there',
};

type Watched = {
  closing: Closing;
  dueMs: number;
  /** When this leader first found the side closed. */
  confirmedMs: number | null;
  reopenedWallMs: number | null;
  failure: { readonly sinceMs: number; readonly message: string } | null;
};

type Ports = Pick<FeaturePorts, 'node' | 'mirror' | 'brokers' | 'withBrokers' | 'onBug' | 'applications'>;

const firstPlace = ({ places }: Side) => must(places[0], 'a side has a place');
const keyOf = (side: Side): string => `${side.kind} ${placeKey(firstPlace(side))}`;
const subjectOf = (side: Side) =>
  ({ kind: 'topic', group: holderKey(firstPlace(side)), topic: side.topic }) as const;

const isSame = (one: Closing, other: Closing): boolean =>
  keyOf(one.side) === keyOf(other.side) &&
  one.reason === other.reason &&
  one.side.closedAtIndex === other.side.closedAtIndex;

export class ClosingWatch implements Feature {
  readonly #ports: Ports;
  #listed: { readonly appliedIndex: number; readonly closings: readonly Closing[] } | null = null;
  #watched = new Map<string, Watched>();
  readonly #checks = new Map<string, Promise<void>>();
  readonly #stillClosed = new Map<string, { readonly alert: AlertFinding; readonly foundMs: number }>();
  #mayBeRaised = true;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Provisioning and moves use this function, so that the watch learns what their closings and openings find. */
  readonly withBrokers: WithBrokers = (request) =>
    this.#ports.withBrokers((brokerOf) =>
      request((kind) => ({
        ...brokerOf(kind),
        setWritable: (side, isWritable) =>
          isWritable ? this.#open(brokerOf(kind), side) : this.#close(brokerOf(kind), side),
      })),
    );

  async tick(isLeader: boolean): Promise<void> {
    const closings = isLeader ? await this.#closings() : [];
    this.#watched = new Map(closings.map((closing) => [keyOf(closing.side), this.#follow(closing)]));
    for (const [key, { foundMs }] of this.#stillClosed)
      if (this.#nowMs() - foundMs > CLOSING_LIMITS.stillClosedMs) this.#stillClosed.delete(key);
    this.#mayBeRaised ||= !isLeader;
    if (!isLeader) return;
    this.#beginDueChecks();
    const ownership = this.#ports.applications();
    const alerts = [
      ...limited(
        [...this.#watched.values()].flatMap((one) => this.#alertsOf(one)),
        ownership,
      ),
      ...limited(
        [...this.#stillClosed.values()].map(({ alert }) => alert),
        ownership,
      ),
    ];
    if (alerts.length > 0 || this.#mayBeRaised) await this.#ports.node.setAlerts(ALERT_NAMES, alerts);
    this.#mayBeRaised = alerts.length > 0;
  }

  /** Asks the consensus thread only after the state has changed. */
  async #closings(): Promise<readonly Closing[]> {
    const { appliedIndex } = this.#ports.mirror.state();
    if (this.#listed?.appliedIndex !== appliedIndex)
      this.#listed = { appliedIndex, closings: await this.#ports.node.closings() };
    return this.#listed.closings;
  }

  #follow(closing: Closing): Watched {
    const known = this.#watched.get(keyOf(closing.side));
    if (known !== undefined && isSame(known.closing, closing)) return Object.assign(known, { closing });
    return { closing, dueMs: this.#nowMs(), confirmedMs: null, reopenedWallMs: null, failure: null };
  }

  async #open(broker: TopicBroker, side: Side): ReturnType<TopicBroker['setWritable']> {
    const key = keyOf(side);
    // A running check may have read the state before the closing ended, and would undo this opening.
    await this.#checks.get(key);
    this.#watched.delete(key);
    const done = await broker.setWritable(side, true);
    if (!done.ok) return done;
    const { stillClosed: message } = done.value;
    if (message === undefined) this.#stillClosed.delete(key);
    else
      this.#stillClosed.set(key, {
        alert: { name: 'topicNotOpen', subject: subjectOf(side), message },
        foundMs: this.#nowMs(),
      });
    return done;
  }

  async #close(broker: TopicBroker, side: Side): ReturnType<TopicBroker['setWritable']> {
    const beganMs = this.#nowMs();
    this.#stillClosed.delete(keyOf(side));
    const done = await broker.setWritable(side, false);
    const watched = this.#watched.get(keyOf(side));
    if (done.ok && watched?.closing.side.closedAtIndex === side.closedAtIndex)
      this.#record(watched, beganMs, { found: done.value.wasOpen ? 'open' : 'closed' });
    return done;
  }

  #beginDueChecks(): void {
    // Stops come first, so that the old topics on a cluster that is down do not delay their checks.
    const rankOf = ({ closing }: Watched): number => (closing.reason === 'stop' ? 0 : 1);
    const due = [...this.#watched]
      .filter(([, { dueMs }]) => dueMs <= this.#nowMs())
      .sort(([, one], [, other]) => rankOf(one) - rankOf(other) || one.dueMs - other.dueMs);
    for (const [key, watched] of due) {
      const { reason } = watched.closing;
      if (this.#checks.size >= CLOSING_LIMITS.checksAtOnce) return;
      if (reason === 'move' || this.#checks.has(key)) continue;
      const checking = containBug(this.#check(watched), this.#ports.onBug).then((done) => {
        const sinceMs = watched.failure?.sinceMs ?? this.#nowMs();
        watched.failure = done.ok ? null : { sinceMs, message: done.refusal.message };
        watched.dueMs = this.#nowMs() + CLOSING_LIMITS.checkEveryMs[reason];
        this.#checks.delete(key);
      });
      this.#checks.set(key, checking);
    }
  }

  async #check(watched: Watched): Promise<Result<unknown>> {
    const { node, withBrokers } = this.#ports;
    const { cluster, topic, kind } = watched.closing.side;
    const beganMs = this.#nowMs();
    const current = await node.currentClosings(cluster, topic);
    if (!current.ok) return current;
    const closing = current.value.find((one) => isSame(one, watched.closing));
    if (closing === undefined) return accepted(null);
    const keepClosed = async (): Promise<Result<ClosingCheck>> => {
      const checked = await withBrokers((brokerOf) => brokerOf(kind).keepClosed(closing));
      if (checked.ok) this.#record(watched, beganMs, checked.value);
      return checked;
    };
    if (closing.reason !== 'left') return keepClosed();
    const { external, isClosed, isRegisteredClosed } = closing;
    const note = (outcome: 'closed' | 'released') =>
      node.propose({
        type: 'topic.noteLeftCluster',
        cluster: clusterName(cluster),
        name: topicName(topic),
        external,
        outcome,
      });
    if (await node.isDeclaredAgain(external, topic)) return note('released');
    if (isClosed && isRegisteredClosed) return accepted(null);
    const checked = await keepClosed();
    if (!checked.ok) return checked;
    if (checked.value.found === 'deleted') return note('released');
    return isClosed ? checked : note('closed');
  }

  /** An open side counts as reopened only if it was known to be closed when the request began. */
  #record(watched: Watched, beganMs: number, { found, reopenedWallMs }: ClosingCheck): void {
    const { closing, confirmedMs } = watched;
    const wasClosed =
      closing.reason === 'left'
        ? closing.isClosed
        : confirmedMs !== null && beganMs - confirmedMs >= CLOSING_LIMITS.settleMs;
    if (found === 'open' && wasClosed) watched.reopenedWallMs = this.#ports.brokers.clock.now().wallMs;
    else if (reopenedWallMs !== undefined) watched.reopenedWallMs = reopenedWallMs;
    watched.confirmedMs ??= this.#nowMs();
  }

  #alertsOf({ closing: { reason, side }, failure, reopenedWallMs }: Watched): AlertFinding[] {
    const { monotonicMs, wallMs } = this.#ports.brokers.clock.now();
    const alertsWith = (finding: string): AlertFinding[] => {
      const places = side.places.map(({ group }) => group).join(', ');
      const message = `Topic ${side.topic} should be closed on ${places}, because ${CLOSED_BECAUSE[reason]}. ${finding}`;
      return [{ name: 'topicNotClosed', subject: subjectOf(side), message }];
    };
    if (
      reason !== 'move' &&
      failure !== null &&
      monotonicMs - failure.sinceMs >= CLOSING_LIMITS.failingMs[reason]
    )
      return alertsWith(`pollux cannot confirm that it is closed, so it may take writes. ${failure.message}`);
    if (reopenedWallMs === null || wallMs - reopenedWallMs > CLOSING_LIMITS.reopenedAlertMs) return [];
    return alertsWith(
      `pollux found it reopened at ${new Date(reopenedWallMs).toISOString()}, and closed it again. Producers may have written to it meanwhile.`,
    );
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
