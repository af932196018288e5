/** Raises `procedureStalled` for a change of queues that stays in one phase, with what it waits for and how to end it. */
import { type AlertFinding, alertId } from '../../../core/alerts/board.ts';
import { commandLine, DEFAULT_CLUSTER } from '../../../core/primitives/command-line.ts';
import { parseGroupKey } from '../../../core/primitives/identifiers.ts';
import { firstNames } from '../../../core/primitives/lists.ts';
import type { Ownership } from '../../../core/state/applications/ownership.ts';
import type { QueueChangeView } from '../../../core/state/topic-view.ts';
import { limited } from '../../topics/limited-alerts.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { WatchedSet } from '../ports.ts';
import type { QueueChangeDriver, WaitingChange } from './driver.ts';

/**
 * How long a phase may last before the alert is raised. `draining` gets longer, because consumers have to read the old
 * queues in it. The other phases wait only for brokers and routes.
 */
const STALLED_AFTER_MS = { draining: 300_000, otherPhase: 120_000 } as const;
const OBSTACLES_NAMED = 3;

type Node = Pick<FeaturePorts['node'], 'raisedIds' | 'setAlerts' | 'watchedSets'>;

/** The key of a RocketMQ topic has no cluster, so the cluster is taken from the topic's broker set. */
function namesOf({ key, from }: QueueChangeView, sets: readonly WatchedSet[]) {
  const group = from[0]?.group;
  const slash = key.indexOf('/');
  if (slash < 0)
    return { cluster: sets.find(({ set }) => set === group)?.cluster ?? DEFAULT_CLUSTER, topic: key, group };
  return { cluster: key.slice(0, slash), topic: key.slice(slash + 1), group };
}

function findingOf({ change, waitsFor }: WaitingChange, sets: readonly WatchedSet[]): AlertFinding {
  const { cluster, topic, group } = namesOf(change, sets);
  const obstacles =
    firstNames(waitsFor, OBSTACLES_NAMED).replace(/\.$/, '') || "an answer from the topic's brokers";
  const wayOut = change.isAborted
    ? `The change is aborted already, and ends once these obstacles are gone. Follow it with \`${commandLine('topic show', [topic], { cluster })}\`.`
    : `Remove these obstacles, or abort the change with \`${commandLine('topic abort', [topic], { cluster })}\`.`;
  return {
    name: 'procedureStalled',
    subject: { kind: 'topic', group: parseGroupKey(`${cluster}/${group}`), topic },
    message: `The change of the queues of ${topic} stays in the phase ${change.phase}. It waits for: ${obstacles}. ${wayOut}`,
  };
}

const isOverdue = ({ change, phaseMs }: WaitingChange): boolean =>
  phaseMs >= (change.phase === 'draining' ? STALLED_AFTER_MS.draining : STALLED_AFTER_MS.otherPhase);

export class StalledChanges implements Feature {
  readonly #node: Node;
  readonly #driver: Pick<QueueChangeDriver, 'waiting'>;
  readonly #ownership: () => Ownership;
  /**
   * False once this worker has cleared the alerts, so that it makes no calls to its node while no queues are changing.
   */
  #mayBeRaised = true;

  constructor(node: Node, driver: Pick<QueueChangeDriver, 'waiting'>, ownership: () => Ownership) {
    this.#node = node;
    this.#driver = driver;
    this.#ownership = ownership;
  }

  async tick(isLeader: boolean): Promise<void> {
    const waiting = this.#driver.waiting();
    if (!isLeader || (waiting.length === 0 && !this.#mayBeRaised)) return;
    const raisedIds = await this.#node.raisedIds(['procedureStalled']);
    this.#mayBeRaised = raisedIds.size > 0 || waiting.some(isOverdue);
    if (!this.#mayBeRaised) return;
    const sets = await this.#node.watchedSets();
    const findings = waiting.flatMap((one) => {
      const finding = findingOf(one, sets);
      // A new leader does not know when the phase began, so it keeps its predecessor's alert until the phase ends.
      const isInherited = one.isFirstPhaseSeen && raisedIds.has(alertId(finding.name, finding.subject));
      return isOverdue(one) || isInherited ? finding : [];
    });
    await this.#node.setAlerts(['procedureStalled'], limited(findings, this.#ownership()), 'topic');
  }
}
