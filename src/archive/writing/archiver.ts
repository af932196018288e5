/** One archiver: a member of a consumer group that writes the group's topics to an archive. It keeps no state of its own. */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import type { RouteAnswer } from '../../contract/routes.ts';
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { Consumer } from '../../sdk/consumer.ts';
import { type Delivery, NO_DEAD_LETTERS } from '../../sdk/consuming/delivery.ts';
import { ON_PASSED, type OnPassed } from '../../sdk/consuming/positions.ts';
import { pause } from '../../sdk/limits.ts';
import { RouteClient } from '../../sdk/route-client.ts';
import type { SdkEvent } from '../../sdk/sdk-event.ts';
import { ArchiveError } from '../archive-error.ts';
import { topicFolder } from '../format/paths.ts';
import { checkClientPackages } from '../libraries.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { SdkAccess } from '../sdk-access.ts';
import { type ArchiveStore, TEMPORARY_FOLDER } from '../stores/store.ts';
import { withWorkspace } from '../workspace.ts';
import { type ArchiveGroup, checkOnlyReader } from './preflight.ts';
import { type AskTier, observationOf } from './tier-view.ts';
import type { ArchiverLog } from './topic-context.ts';
import { TopicWriter } from './topic-writer.ts';

const HOST_CHARACTERS = 40;

type ArchiverSettings = ArchiveGroup & {
  readonly topics: readonly string[];
  readonly store: ArchiveStore;
  /** Null keeps all days. */
  readonly keepMs: number | null;
  readonly access: SdkAccess;
  readonly ask: AskTier;
  readonly log: ArchiverLog;
};

export class Archiver {
  readonly #settings: ArchiverSettings;
  /** The name of the member, and of its coverage files. */
  readonly #name = `${hostname()
    .replace(/[^\w-]/g, '-')
    .slice(0, HOST_CHARACTERS)}-${randomBytes(4).toString('hex')}`;
  readonly #writers = new Map<string, TopicWriter>();
  readonly #routes: RouteClient;
  #maintainedMs = Number.NEGATIVE_INFINITY;
  #archived = 0;

  constructor(settings: ArchiverSettings) {
    this.#settings = settings;
    this.#routes = new RouteClient(settings.access);
  }

  /**
   * Archives until `stop` is aborted, and returns the number of messages. An ArchiveError ends only the start: a
   * running archiver logs the error, and tries again.
   */
  async run(stop: AbortSignal): Promise<Result<number>> {
    const { topics, store, log } = this.#settings;
    const alone = await this.#checkOnlyReader(stop);
    if (!alone.ok) return alone;
    await this.#open();
    const consumer = this.#newConsumer();
    const started = consumer.start();
    if (!started.ok) return started;
    log.info(`archiving ${topics.join(', ')} to ${store.name}, as member ${this.#name}`);
    await Promise.all([this.#checkUntil(stop), this.#compactUntil(stop)]);
    log.info('stopping');
    await consumer.close();
    await this.#attempt('The next archiver has to compact the last segments', async () => {
      for (const { coverage, compactor } of this.#writers.values()) {
        await coverage.save();
        while (compactor.hasWork) await compactor.compact();
      }
    });
    return accepted(this.#archived);
  }

  /** The tier may need a moment for its first sample of a new consumer group. */
  async #checkOnlyReader(stop: AbortSignal): Promise<Result<null>> {
    const { ask, log, store } = this.#settings;
    const endMs = performance.now() + ARCHIVE_LIMITS.proof.firstSampleMs;
    for (;;) {
      const checked = await checkOnlyReader(store, await ask(), this.#settings);
      if (checked.ok || checked.refusal.code !== 'stale' || performance.now() >= endMs) return checked;
      log.warn('first sample', `The archiver waits. ${checked.refusal.message}`);
      await pause(ARCHIVE_LIMITS.retryMs, stop);
      stop.throwIfAborted();
    }
  }

  async #open(): Promise<void> {
    const { cluster, consumerGroup, topics, store, log } = this.#settings;
    // A missing package or temporary folder should not show only at the first compaction.
    await withWorkspace({ threads: 1 }, async () => undefined);
    for (const topic of topics) {
      const route = await this.#routeOf(topic);
      await checkClientPackages(route);
      const { lingerMs } = ARCHIVE_LIMITS;
      const context = {
        store,
        cluster,
        topic,
        consumerGroup,
        folder: topicFolder(cluster, topic),
        lingerMs,
        log,
      };
      this.#writers.set(topic, new TopicWriter(context, this.#name, route.order));
    }
    await this.#checkStore();
    // The other archivers have to know this one before its consumer starts, so a failure of this write ends the start.
    for (const { coverage } of this.#writers.values()) await coverage.save();
    await this.#maintain();
    await this.#check();
  }

  async #checkStore(): Promise<void> {
    const { store, keepMs, log } = this.#settings;
    const warnings = await store.checkRights().catch(async (error: unknown) => {
      if (keepMs === null) throw error;
      // The disk may be full, and a restart with a shorter `keepMs` has to be able to free it.
      for (const writer of this.#writers.values()) await writer.maintain(keepMs);
      return store.checkRights();
    });
    for (const warning of warnings) log.warn(warning, warning);
  }

  #newConsumer(): Consumer {
    const { access, topics, consumerGroup } = this.#settings;
    const options = {
      ...access,
      ...ARCHIVE_LIMITS.consumer,
      topics,
      consumerGroup,
      member: this.#name,
      application: 'pollux-archive',
      batchHandler: (messages: readonly Delivery[]) => this.#archive(messages),
      onEvent: (event: SdkEvent) => this.#onEvent(event),
      [NO_DEAD_LETTERS]: true,
      [ON_PASSED]: ((topic, first, count) =>
        this.#writers.get(topic)?.notePassed(first, count)) satisfies OnPassed,
    };
    return new Consumer(options);
  }

  async #archive(messages: readonly Delivery[]): Promise<void> {
    const writer = must(this.#writers.get(messages[0]?.topic ?? ''), 'a batch has a subscribed topic');
    await writer.segments.append(messages);
    this.#archived += messages.length;
  }

  #onEvent(event: SdkEvent): void {
    if (event.type === 'problem' && event.code === 'messagesTrimmed')
      this.#reportLoss(event.topic, event.detail);
    else if (event.type === 'problem' || event.type === 'nodesRefused')
      this.#settings.log.warn(event.code, event.detail);
    else if (event.type === 'malformedEntry') {
      const detail = `Entry ${event.entryId} in queue ${event.queue} of ${event.group} lacks the fields of a message.`;
      this.#reportLoss(event.topic, detail);
    } else if (event.type === 'deadLetter')
      this.#reportLoss(event.topic, `Message ${event.id} became a dead letter. ${event.reason}`);
  }

  /** The positions show the gap a little later. This report says why it is there. */
  #reportLoss(topic: string | undefined, detail: string): void {
    this.#settings.log.warn(`loss in ${topic}`, detail);
    this.#writers.get(topic ?? '')?.coverage.noteReport(detail);
  }

  async #checkUntil(stop: AbortSignal): Promise<void> {
    for (;;) {
      await pause(ARCHIVE_LIMITS.checkMs, stop);
      if (stop.aborted) return;
      await this.#attempt('The coverage was not updated', () => this.#check());
    }
  }

  async #check(): Promise<void> {
    // The proof uses the tier's clock, because a checkpoint in the future would never be taken back.
    const { topics, wallMs: askedWallMs } = await this.#settings.ask();
    // Alerts do not last, so their gaps are noted before anything that an outage of the store would stop.
    for (const { topic, losses } of topics)
      for (const loss of losses) this.#writers.get(topic)?.coverage.noteLoss(loss, askedWallMs);
    for (const [topic, { coverage, segments }] of this.#writers)
      await this.#attempt(`The coverage of topic ${topic} was not updated`, async () => {
        await coverage.mergeOthers();
        const ofTopic = topics.find((one) => one.topic === topic);
        const observation = ofTopic && observationOf(ofTopic, await this.#routeOf(topic), askedWallMs);
        if (observation && !segments.isStalled) await coverage.prove(observation);
        await coverage.save();
      });
  }

  /** One compaction runs at a time, which bounds the memory. The topics take turns. */
  async #compactUntil(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      if (performance.now() - this.#maintainedMs >= ARCHIVE_LIMITS.maintenanceMs) await this.#maintain();
      let hasCompacted = false;
      for (const [topic, { compactor }] of this.#writers) {
        if (!compactor.isDue) continue;
        await this.#attempt(`The segments of topic ${topic} were not compacted`, async () => {
          await compactor.compact();
          hasCompacted = true;
        });
      }
      if (!hasCompacted) await pause(ARCHIVE_LIMITS.retryMs, stop);
    }
  }

  async #maintain(): Promise<void> {
    const { store, keepMs } = this.#settings;
    this.#maintainedMs = performance.now();
    await this.#attempt('Unfinished writes were not removed', async () => {
      const unfinished = await store.list(TEMPORARY_FOLDER);
      const orphans = unfinished.filter((file) => Date.now() - file.modifiedWallMs > ARCHIVE_LIMITS.orphanMs);
      await store.remove(orphans.map(({ path }) => path));
    });
    for (const [topic, writer] of this.#writers)
      await this.#attempt(`Old files of topic ${topic} were not removed`, async () => {
        await writer.maintain(keepMs);
        await writer.coverage.removeOrphans();
      });
  }

  async #routeOf(topic: string): Promise<RouteAnswer> {
    const route = await this.#routes.refresh(topic);
    if (!route.ok) throw new ArchiveError(route.refusal.message);
    return route.value;
  }

  async #attempt(consequence: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      this.#settings.log.warn(consequence, `${consequence}. ${error.message}`);
    }
  }
}
