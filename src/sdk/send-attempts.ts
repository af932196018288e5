/**
 * Sends validated messages: gets the route, writes to the chosen queue, and retries transient failures.
 *
 * Invariant: once an attempt may have written a message, no later refusal makes its outcome `refused`.
 */

import type { RouteAnswer } from '../contract/routes.ts';
import { nameSchema } from '../contract/scalars.ts';
import { unknownKindRefusal } from '../core/primitives/broker-kinds.ts';
import { commandLine } from '../core/primitives/command-line.ts';
import { allowsWrites } from '../core/primitives/permissions.ts';
import { type Result, refused } from '../core/primitives/refusal.ts';
import { ORIGIN_FIELD } from '../core/streams/origin.ts';
import { OUTDATED_ROUTE } from '../core/streams/queue-changes.ts';
import { chooseQueue, type QueueChoice } from '../governance/brokers/streams/client/queue-choice.ts';
import { needsFence, writeCommand } from '../governance/brokers/streams/client/write-command.ts';
import { type ExternalOptions, outgoingOf, type RouteCluster } from './external/port.ts';
import { ExternalWriters } from './external/writers.ts';
import { GroupChannels, type GroupChannelsSettings } from './group-channels.ts';
import { backoffMs, SDK_LIMITS } from './limits.ts';
import { PASSING_REFUSALS } from './node-http.ts';
import { type CheckedMessage, wrongInput } from './producer-input.ts';
import type { ProducerSession } from './producer-session.ts';
import type { RouteClient } from './route-client.ts';
import { RouteWatcher } from './route-news.ts';
import { ABORTED, CLOSED, type SendOutcome, type SendRefusal } from './send-outcome.ts';
import { unlessAborted } from './signals.ts';
import type { WriteAttempt, WriteChannel, WriteRequest } from './write-channel.ts';

/** One message on its way. */
export type Send = {
  readonly id: string;
  readonly message: CheckedMessage;
  /** The outcome of the attempts so far. */
  outcome: SendOutcome | null;
  next: 'afterPause' | 'elsewhere' | 'never';
};

/** One call of `send` or `sendBatch`. */
export type SendCall = {
  readonly topic: string;
  readonly sends: readonly Send[];
  /** The round-robin counter that chooses the queue for this call's messages without a key. */
  readonly turn: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** The broker groups that were out of memory since the last backoff, each with the error message. */
  full: Map<string, string> | null;
};

type Settings = GroupChannelsSettings & {
  readonly retryUnknown: boolean;
  readonly external: ExternalOptions;
  readonly routePollMs: number;
  readonly closing: AbortSignal;
};

function refuse(send: Send, refusal: SendRefusal, mayPass = PASSING_REFUSALS.has(refusal.code)): void {
  if (send.outcome?.kind !== 'unknown') send.outcome = { kind: 'refused', id: send.id, ...refusal };
  send.next = mayPass ? 'afterPause' : 'never';
}

export class SendAttempts {
  readonly #routes: RouteClient;
  readonly #session: ProducerSession;
  readonly #settings: Settings;
  readonly #channels: GroupChannels;
  readonly #external: ExternalWriters;
  readonly #news: RouteWatcher;
  readonly #topicsInUse = new Set<string>();
  /**
   * When an up-to-date node returned each route. It uses the wall clock, which keeps running while a machine sleeps.
   */
  readonly #confirmedWallMs = new WeakMap<RouteAnswer, number>();
  /**
   * Broker groups whose master has no EVAL. Writes to them skip the script that checks for changed queues, which is
   * safe because pollux cannot change queues there.
   */
  readonly #withoutScripts = new Set<string>();

  constructor(routes: RouteClient, session: ProducerSession, settings: Settings) {
    this.#routes = routes;
    this.#session = session;
    this.#settings = settings;
    this.#channels = new GroupChannels(settings);
    this.#external = new ExternalWriters(settings.external);
    this.#news = new RouteWatcher(routes, (route) => this.#learn(route), settings.closing);
    const poll = setInterval(() => this.#pollRoutes(), settings.routePollMs).unref();
    settings.closing.addEventListener('abort', () => {
      clearInterval(poll);
      this.#channels.close();
      this.#external.close();
    });
  }

  /** Gives every message of the call its outcome. Never rejects. */
  async run(call: SendCall): Promise<void> {
    const { topic, signal } = call;
    const { closing } = this.#settings;
    const isOver = (): boolean => closing.aborted || signal?.aborted === true;
    if (this.#topicsInUse.size < SDK_LIMITS.topicsPerClient) this.#topicsInUse.add(topic);
    let open = call.sends;
    let failed: RouteAnswer | null = null;
    for (let attempt = 1; attempt <= SDK_LIMITS.attemptsPerSend && !isOver(); attempt += 1) {
      const known = this.#routes.known(topic);
      let route: Result<RouteAnswer> | null =
        known !== null && known !== failed && !this.#mayHaveReopened(known)
          ? { ok: true, value: known }
          : await unlessAborted(this.freshRoute(topic, known), [closing, signal]);
      if (route?.ok && route.value.writers !== undefined)
        route = await unlessAborted(this.#session.grants.check(route.value), [closing, signal]);
      if (route === null || isOver()) break;
      if (route.ok) await this.#news.during(topic, this.#attempt(call, open, route.value));
      else for (const send of open) refuse(send, route.refusal);
      open = open.filter(({ next }) => next !== 'never');
      if (open.length === 0) return;
      if (open.every(({ next }) => next === 'elsewhere')) continue;
      if (route.ok) failed = route.value;
      call.full = null;
      const pauseMs = backoffMs(attempt);
      if (isOver() || performance.now() + pauseMs >= call.deadlineMs) break;
      await unlessAborted(this.#news.pause(topic, pauseMs), [signal]);
    }
    for (const send of open) {
      if (signal?.aborted === true) refuse(send, ABORTED);
      else if (send.outcome === null) refuse(send, CLOSED);
    }
  }

  /** The route of an idle topic is not polled, so it can show a stop of the writes that ended long ago. */
  #mayHaveReopened(route: RouteAnswer): boolean {
    if (allowsWrites(route.permission)) return false;
    return Date.now() - (this.#confirmedWallMs.get(route) ?? 0) >= SDK_LIMITS.readOnlyRouteMs;
  }

  /**
   * Makes one attempt for each message. Those for one broker group use one connection, so that they share a WAIT, unless
   * another connection has earlier writes of a message's key.
   */
  #attempt(call: SendCall, sends: readonly Send[], route: RouteAnswer): Promise<unknown> {
    const cluster = route.external?.clusters.find(({ writable }) => writable);
    if (cluster !== undefined && allowsWrites(route.permission))
      return this.#attemptExternal(call, sends, route, cluster);
    const obstacle = sends.some(({ message }) => message.delayMs > 0) ? this.#session.delayRefusal : null;
    const { origin } = this.#session;
    const channels: WriteChannel[] = [];
    const writes: Promise<void>[] = [];
    const isFenced = needsFence(route, Date.now() - (this.#confirmedWallMs.get(route) ?? 0));
    for (const send of sends) {
      const choice =
        obstacle === null ? this.#choose(call, send, route) : refused(obstacle.code, obstacle.message);
      if (!choice.ok) {
        refuse(send, choice.refusal);
        continue;
      }
      const { group, queue } = choice.value;
      // A topic has a single queue in order to keep all its messages in order, whatever their keys.
      const key = group.writeQueues === 1 ? route.topic : send.message.key;
      const pool = this.#channels.poolOf(route.revision.incarnation, group);
      const shared = channels.find(({ terms }) => terms === pool.terms);
      const channel = (key === undefined ? undefined : pool.holderOf(key)) ?? shared ?? pool.soonest();
      if (shared === undefined) channels.push(channel);
      const { encoded, delayMs } = send.message;
      const command = writeCommand(route, {
        queue,
        fields: [...encoded.fields, ORIGIN_FIELD, delayMs > 0 ? origin : `${origin} ${channel.terms.epoch}`],
        delayMs,
        isFenced: isFenced && !this.#withoutScripts.has(group.group),
      });
      writes.push(this.#write(call, send, channel, queue, command, key));
    }
    return (writes.length === 1 && writes[0]) || Promise.all(writes);
  }

  async #attemptExternal(
    call: SendCall,
    sends: readonly Send[],
    route: RouteAnswer,
    cluster: RouteCluster,
  ): Promise<void> {
    const unknownKind = unknownKindRefusal(route.topic, cluster.kind);
    if (unknownKind !== null) {
      for (const send of sends) refuse(send, unknownKind);
      return;
    }
    const writer = this.#external.of(cluster, route);
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), Math.max(0, call.deadlineMs - performance.now()));
    const writes = writer.write(sends.map(({ id, message }) => outgoingOf(id, message)));
    const attempts = await unlessAborted(Promise.all(writes), [
      late.signal,
      this.#settings.closing,
      call.signal,
    ]);
    clearTimeout(timer);
    for (const [at, send] of sends.entries()) {
      const { id } = send;
      const attempt = attempts?.[at] ?? {
        kind: 'unknown',
        detail: `${cluster.name} has not answered in time`,
      };
      if (attempt.kind === 'acknowledged') {
        send.outcome = { ...attempt, id, group: cluster.name, epoch: 0 };
        send.next = 'never';
      } else if (attempt.kind === 'refused') refuse(send, attempt.refusal, attempt.mayPass);
      else
        this.#judge(call, send, cluster.name, {
          ...attempt,
          reason: attempts === null ? 'timedOut' : 'connectionLost',
        });
    }
  }

  #choose({ turn, full }: SendCall, { message: { key } }: Send, route: RouteAnswer): Result<QueueChoice> {
    const failed = this.#channels.recentlyFailed();
    if (full === null) return chooseQueue({ route, key, turn, avoided: failed });
    for (const avoided of [new Set([...failed, ...full.keys()]), new Set(full.keys())]) {
      const choice = chooseQueue({ route, key, turn, avoided });
      if (!choice.ok || !full.has(choice.value.group.group)) return choice;
    }
    const advice =
      '`pollux topic retention` shows who holds messages back; let them catch up, or raise `maxmemory`.';
    return refused('brokerFull', [...full.values(), advice].join(' '));
  }

  #write(
    call: SendCall,
    send: Send,
    channel: WriteChannel,
    queue: number,
    { command, words }: Pick<WriteRequest, 'command' | 'words'>,
    key: string | undefined,
  ): Promise<void> {
    const write = channel.write({ command, words, bytes: send.message.encoded.bytes, key, call });
    const { group, epoch } = channel.terms;
    return write.then((attempt) => {
      if (attempt.kind !== 'acknowledged') return this.#judge(call, send, group, attempt);
      send.outcome = { kind: 'acknowledged', id: send.id, group, queue, epoch, entryId: attempt.entryId };
      send.next = 'never';
    });
  }

  #judge(
    call: SendCall,
    send: Send,
    group: string,
    attempt: Exclude<WriteAttempt, { kind: 'acknowledged' }>,
  ): void {
    const { id } = send;
    const { detail } = attempt;
    if (attempt.kind === 'unknown') {
      send.outcome = { kind: 'unknown', id, reason: attempt.reason, detail };
      send.next = this.#settings.retryUnknown ? 'afterPause' : 'never';
    } else if (attempt.code === 'brokerFull') {
      const message = `The master of broker group ${group} has no room: ${detail}.`;
      refuse(send, { code: 'brokerFull', message });
      send.next = 'elsewhere';
      call.full = (call.full ?? new Map()).set(group, message);
      this.#channels.avoid(group);
      return;
    } else if (detail.startsWith(OUTDATED_ROUTE)) {
      const message = `The queues of topic ${call.topic} have changed, and no node has given this producer the new route in time.`;
      refuse(send, { code: 'noWritableGroup', message });
    } else if (/unknown command .eval/i.test(detail) && send.message.delayMs <= 0) {
      this.#withoutScripts.add(group);
      refuse(send, { code: attempt.code, message: detail }, true);
    } else {
      // A deposed master also denies its users, so a denial is retried until the send's time is over.
      const message =
        attempt.code === 'notPermitted'
          ? `${detail} A server gives this answer to a wrong \`password\`, and also once it is no longer the master: see \`${commandLine('group show', [group], { cluster: this.#routes.cluster })}\`.`
          : detail;
      refuse(send, { code: attempt.code, message }, attempt.code !== 'brokerRefused');
    }
    if (send.next === 'never' || call.signal?.aborted === true) return;
    this.#session.meter.count('retried');
    this.#settings.onEvent({ type: 'sendRetried', id, group, detail });
  }

  async freshRoute(topic: string, known: RouteAnswer | null): Promise<Result<RouteAnswer>> {
    const name = nameSchema.safeParse(topic);
    if (!name.success) {
      this.#session.noteLimit(topic, null);
      return wrongInput('topic', topic, name.error.issues[0]?.message ?? 'a name');
    }
    const route = await this.#routes.refresh(topic);
    if (!route.ok) {
      this.#session.noteLimit(topic, null);
      this.#settings.onEvent({
        type: 'nodesRefused',
        code: route.refusal.code,
        detail: route.refusal.message,
      });
      return route;
    }
    this.#noteRoute(route.value);
    this.#session.use(topic);
    const { index } = route.value.revision;
    if (known?.revision.index !== index) this.#settings.onEvent({ type: 'routeChanged', topic, index });
    return route;
  }

  /**
   * Passes on the route's rate limit, and records when the route was first received from an up-to-date node. Each answer
   * is a new object. While no node answers, `refresh` returns the cached object, which keeps its old time.
   */
  #noteRoute(route: RouteAnswer): void {
    this.#session.noteLimit(route.topic, route.limitPerSecond ?? null);
    if (!route.stale && !this.#confirmedWallMs.has(route)) this.#confirmedWallMs.set(route, Date.now());
  }

  #learn(route: RouteAnswer): void {
    this.#noteRoute(route);
    this.#settings.onEvent({ type: 'routeChanged', topic: route.topic, index: route.revision.index });
    this.#channels.learn(route);
  }

  #pollRoutes(): void {
    // An idle producer, too, has to learn that a grant was withdrawn before its next send.
    for (const topic of new Set([...this.#topicsInUse, ...this.#session.deniedTopics]))
      if (this.#routes.known(topic) !== null)
        void this.#routes.refresh(topic).then((route) => route.ok && this.#noteRoute(route.value));
    this.#topicsInUse.clear();
  }
}
