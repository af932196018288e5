/** Keeps one reader for each topic and external cluster that the routes let this consumer group read. */
import type { RouteAnswer } from '../../contract/routes.ts';
import type { BrokerKind } from '../../core/primitives/broker-kinds.ts';
import { cannotText, KINDS, unknownKindRefusal } from '../../core/primitives/broker-kinds.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import type { Queue } from '../../core/streams/session-messages.ts';
import { isOpenFor, type OpenSource } from '../external/port.ts';
import { ExternalReader } from './external-reader.ts';
import type { MemberContext } from './queue-work.ts';

export class ExternalReaders {
  readonly #context: MemberContext;
  readonly #open: OpenSource | undefined;
  readonly #readers = new Map<string, ExternalReader>();
  /** Readers whose last handlers are still running. */
  readonly #stopping = new Map<ExternalReader, Promise<unknown>>();

  constructor(context: MemberContext, open: OpenSource | undefined) {
    this.#context = context;
    this.#open = open;
  }

  follow(routes: readonly RouteAnswer[]): void {
    const { consumerGroup, tags } = this.#context.settings;
    const wanted = new Set<string>();
    for (const route of routes) {
      const clusters = (route.external?.clusters ?? []).filter(({ name }) =>
        isOpenFor(route, name, consumerGroup),
      );
      // The leader prepares the group within seconds of this member's first report.
      if (route.external?.unprepared?.includes(consumerGroup)) continue;
      const obstacles = clusters.map(({ kind }) => this.#obstacleTo(route, kind));
      const obstacle = obstacles.find((one) => one !== null) ?? null;
      if (obstacle !== null) this.#context.tell(obstacle);
      if (obstacle !== null || this.#open === undefined) continue;
      for (const cluster of clusters) {
        const key = `${route.topic} ${cluster.name} ${cluster.addresses.toSorted()}`;
        wanted.add(key);
        const { onPassed } = this.#context.settings;
        const place = { cluster, topic: route.topic, isOrdered: route.order, consumerGroup, tags, onPassed };
        // After a short pause, a key's next message must not start beside the handler of its last.
        if (!this.#readers.has(key))
          this.#readers.set(
            key,
            new ExternalReader(place, this.#context, this.#open, Promise.all(this.#stopping.values())),
          );
      }
    }
    for (const key of this.#readers.keys())
      if (!wanted.has(key))
        this.#stop(key, this.#context.settings.handlerTimeoutMs ?? this.#context.times.handlerWaitMs);
  }

  held(): Queue[] {
    return [...this.#readers.values(), ...this.#stopping.keys()].flatMap((reader) => reader.held());
  }

  async close(timeoutMs: number): Promise<void> {
    for (const reader of this.#stopping.keys()) void reader.stop(timeoutMs);
    for (const key of this.#readers.keys()) this.#stop(key, timeoutMs);
    await Promise.all(this.#stopping.values());
  }

  #stop(key: string, timeoutMs: number): void {
    const reader = this.#readers.get(key);
    this.#readers.delete(key);
    if (reader !== undefined)
      this.#stopping.set(
        reader,
        reader.stop(timeoutMs).finally(() => this.#stopping.delete(reader)),
      );
  }

  #obstacleTo({ topic, cluster, external }: RouteAnswer, kind: BrokerKind): Refusal | null {
    const unknownKind = unknownKindRefusal(topic, kind);
    if (unknownKind !== null) return unknownKind;
    const { consumerGroup, startFrom = 'earliest' } = this.#context.settings;
    const reader = external?.readers.find(({ name }) => name === consumerGroup);
    if (reader === undefined) {
      const command = commandLine('consumer-group set', [consumerGroup], { topic, cluster });
      const message = `Topic ${topic} is on ${KINDS[kind].title}, where the tier has not created ${consumerGroup} yet. It does so within seconds for a group that is declared with the topic. Otherwise run this, with --topic for each of its other topics too: ${command}`;
      return { code: 'unknownConsumerGroup', message };
    }
    if (reader.hasMoved || startFrom === 'earliest' || startFrom === 'first') return null;
    return {
      code: 'invalidRequest',
      field: 'startFrom',
      message: `Remove the option \`startFrom\` for topic ${topic}. ${cannotText(kind, 'startFrom')}`,
    };
  }
}
