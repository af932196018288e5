/** Takes the queue changes of all topics through their phases, while this node leads. */
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { findTopic, topicKey } from '../../../core/state/queries.ts';
import type { Topic } from '../../../core/state/state.ts';
import type { Catalog } from '../catalog.ts';
import { type MaintenanceTiming, STREAM_LIMITS } from '../limits.ts';
import type { MaintenancePorts } from '../master-maintenance.ts';
import { type AccessSettings, MasterSession } from '../master-session.ts';
import { workOn } from './phases.ts';
import type { ChangingTopic } from './survey.ts';

type Ports = MaintenancePorts & {
  readonly settings: AccessSettings;
  readonly timing: MaintenanceTiming;
  readonly catalog: Catalog;
};

type Run = {
  /** The phase that this leader saw last, and since when. */
  phase: { readonly sinceIndex: number; readonly seenAtMs: number } | null;
  /** When the next step is due; infinite while a step is under way. */
  dueAtMs: number;
  failure: string | null;
};

const isChanging = (topic: Topic | null): topic is ChangingTopic => topic?.change !== undefined;

export class QueueChangeDriver {
  readonly #ports: Ports;
  /** The progress of each changing topic, by topic key. */
  readonly #runs = new Map<string, Run>();
  /** The connections to masters, by group. All changes share them, and they are closed when no change is left. */
  readonly #sessions = new Map<GroupKey, Promise<Result<MasterSession>>>();
  #stepsUnderWay = 0;
  #stopTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Starts the steps that are due, and reschedules itself while any topic is changing. */
  tick(): void {
    const { catalog, timers, timing, clock } = this.#ports;
    this.#stopTimer?.();
    const topics = new Map(
      catalog.changingTopics().map((topic) => [topicKey(topic.cluster, topic.name), topic]),
    );
    for (const key of this.#runs.keys()) if (!topics.has(key)) this.#runs.delete(key);
    const due = [...topics]
      .map(([key, topic]) => {
        const run = this.#runs.get(key) ?? { phase: null, dueAtMs: 0, failure: null };
        this.#runs.set(key, run);
        return { topic, run };
      })
      .filter(({ run }) => run.dueAtMs <= clock.now().monotonicMs)
      .sort((one, other) => one.run.dueAtMs - other.run.dueAtMs);
    for (const { topic, run } of due.slice(0, STREAM_LIMITS.changesAtOnce - this.#stepsUnderWay))
      void this.#advance(topic, run);
    if (this.#stepsUnderWay === 0 && topics.size === 0) this.#closeSessions();
    this.#stopTimer = topics.size === 0 ? null : timers.after(timing.changeMs, () => this.tick());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTimer?.();
    this.#closeSessions();
  }

  #closeSessions(): void {
    for (const opening of this.#sessions.values())
      void opening.then((session) => session.ok && session.value.close());
    this.#sessions.clear();
  }

  /**
   * Runs consecutive phases without a pause, because producers of an ordered topic are blocked during
   * `sealing`.
   */
  async #advance({ cluster, name, queues }: Topic, run: Run): Promise<void> {
    const { nodeApi, clock, timing, logger } = this.#ports;
    run.dueAtMs = Number.POSITIVE_INFINITY;
    this.#stepsUnderWay += 1;
    let goesOn: Result<boolean> = accepted(true);
    while (goesOn.ok && goesOn.value && !this.#isClosed) {
      const topic = findTopic(nodeApi.state(), cluster, name);
      goesOn = isChanging(topic) ? await this.#step(topic, run) : accepted(false);
    }
    const failure = goesOn.ok ? null : goesOn.refusal.message;
    if (failure !== null && failure !== run.failure && !this.#isClosed)
      logger.warn(
        { event: 'queueChange.delayed', topic: topicKey(cluster, name), failure },
        'a step of a queue change failed and will be retried',
      );
    run.failure = failure;
    this.#stepsUnderWay -= 1;
    const surveyPauseMs =
      sum(queues.map(({ readQueues }) => readQueues)) * STREAM_LIMITS.changePauseMsPerQueue;
    run.dueAtMs = clock.now().monotonicMs + (goesOn.ok ? surveyPauseMs : timing.roundMs);
    if (this.#isClosed) this.#closeSessions();
  }

  /** Does one step of the current phase. Returns true if the next phase can begin at once. */
  async #step(topic: ChangingTopic, run: Run): Promise<Result<boolean>> {
    const { nodeApi, clock, timing, catalog } = this.#ports;
    const { cluster, name } = topic;
    const { sinceIndex } = topic.change;
    const nowMs = clock.now().monotonicMs;
    if (run.phase?.sinceIndex !== sinceIndex) run.phase = { sinceIndex, seenAtMs: nowMs };
    const next = await workOn({
      topic,
      revision: { tierId: nodeApi.state().tierId ?? '', index: sinceIndex },
      declaredGroups: catalog.declaredFor(topic),
      sessionOf: (key) => this.#sessionOf(key),
      haveProducersChangedOver: nowMs - run.phase.seenAtMs >= timing.changeOverMs,
    });
    if (!next.ok) return next;
    if (next.value === null) return accepted(false);
    const command = {
      type: 'queueChange.advance',
      cluster,
      name,
      sinceIndex,
      to: next.value,
      wallMs: clock.now().wallMs,
    } as const;
    const committed = await nodeApi.submit({ type: 'propose', command });
    return committed.ok ? accepted(next.value !== 'preparing') : committed;
  }

  async #sessionOf(key: GroupKey): Promise<Result<MasterSession>> {
    const opening = this.#sessions.get(key);
    const known = await opening;
    if (known?.ok && known.value.isOpen()) return known;
    if (known?.ok) known.value.close();
    // Another step may have begun to replace it meanwhile.
    const newer = this.#sessions.get(key);
    const reopening = newer !== undefined && newer !== opening ? newer : this.#open(key);
    this.#sessions.set(key, reopening);
    return reopening;
  }

  async #open(key: GroupKey): Promise<Result<MasterSession>> {
    const opened = await MasterSession.open(this.#ports.settings, this.#ports, key);
    if (!opened.ok) return opened;
    const looked = await opened.value.look({ createsKeys: true });
    if (looked.ok) return opened;
    opened.value.close();
    return looked;
  }
}
