/** A change of queues within Streams. All such changes share one connection to each master, because their rounds are frequent. */

import type { GroupKey } from '../../../../core/primitives/identifiers.ts';
import { sum } from '../../../../core/primitives/lists.ts';
import type { Result } from '../../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../../core/primitives/refusal.ts';
import type { QueueChangeView } from '../../../../core/state/topic-view.ts';
import type { ChangeRound, Procedure } from '../../port.ts';
import type { Catalog } from '../catalog.ts';
import type { MaintenanceTiming } from '../limits.ts';
import { STREAM_LIMITS } from '../limits.ts';
import type { AccessPorts, MasterAccessSettings } from '../master-session.ts';
import { MasterSession } from '../master-session.ts';
import { workOn } from './phases.ts';
import type { ChangingTopic } from './survey.ts';

type Ports = AccessPorts & {
  readonly settings: MasterAccessSettings;
  readonly timing: MaintenanceTiming;
  readonly catalog: Catalog;
};

export class StreamsProcedure implements Procedure {
  readonly #ports: Ports;
  readonly #sessions = new Map<GroupKey, Promise<Result<MasterSession>>>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  beginPhase({ key }: QueueChangeView): (phaseAgeMs: number) => Promise<Result<ChangeRound>> {
    return async (phaseAgeMs) => {
      const topic = this.#ports.nodeApi.state().topics.get(key);
      const { change } = topic ?? {};
      return topic && change
        ? this.#round({ ...topic, change }, phaseAgeMs)
        : refused('stale', 'The change has ended.');
    };
  }

  close(): void {
    for (const opening of this.#sessions.values())
      void opening.then((session) => session.ok && session.value.close());
    this.#sessions.clear();
  }

  async #round(topic: ChangingTopic, phaseAgeMs: number): Promise<Result<ChangeRound>> {
    const { nodeApi, clock, timing, catalog } = this.#ports;
    const { cluster, name, queues } = topic;
    const { sinceIndex } = topic.change;
    let waitsFor: readonly string[] = [];
    const next = await workOn({
      topic,
      revision: { tierId: nodeApi.state().tierId ?? '', index: sinceIndex },
      declaredGroups: catalog.declaredFor(topic),
      sessionOf: (key) => this.#sessionOf(key),
      haveProducersChangedOver: phaseAgeMs >= timing.changeOverMs,
      noteObstacles: (obstacles) => {
        waitsFor = obstacles;
      },
    });
    if (!next.ok) return next;
    const to = next.value;
    const surveyPauseMs =
      sum(queues.map(({ readQueues }) => readQueues)) * STREAM_LIMITS.changePauseMsPerQueue;
    return accepted({
      next: to && { type: 'queueChange.advance', cluster, name, sinceIndex, to, wallMs: clock.now().wallMs },
      waitsFor: to === null ? waitsFor : [],
      // Phases follow each other without a pause, because the producers of an ordered topic are blocked during `sealing`.
      pauseMs: to === null || to === 'preparing' ? surveyPauseMs : 0,
    });
  }

  async #sessionOf(key: GroupKey): Promise<Result<MasterSession>> {
    const opening = this.#sessions.get(key);
    const known = await opening;
    if (known?.ok && known.value.isOpen()) return known;
    if (known?.ok) known.value.close();
    // Another round may have begun to reopen the connection while this one was waiting.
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
