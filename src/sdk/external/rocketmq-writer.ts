/** Writes one topic through RocketMQ's gRPC proxy. After a failure it starts a new client, which asks for the route again. */
import type { Producer } from 'rocketmq-client-nodejs';
import { cannotText } from '../../core/primitives/broker-kinds.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { describeError } from '../sdk-event.ts';
import {
  type ExternalAttempt,
  type ExternalMessage,
  type ExternalOptions,
  type ExternalTopicPlace,
  type ExternalWriter,
  refusedAttempt,
} from './port.ts';
import {
  clientOptionsOf,
  loadRocketmq,
  rocketmqMessageOf,
  type Started,
  startClient,
  withOwnIds,
} from './rocketmq-client.ts';
import { withCheaperRequests } from './rocketmq-requests.ts';

type Connection = { readonly started: Promise<Result<Started<Producer>>>; sends: number };

function failureOf(cluster: string, error: unknown): ExternalAttempt {
  const message = `RocketMQ cluster ${cluster}: ${describeError(error)}`;
  const name = error instanceof Error ? error.name : '';
  if (/^(BadRequest|PayloadTooLarge|RequestHeaderFieldsTooLarge)/.test(name))
    return refusedAttempt({ code: 'invalidMessage', message }, false);
  // A topic that is closed for a move is forbidden too. The client throws a TypeError before it sends.
  if (/^(Forbidden|NotFound|Unauthorized|TypeError)/.test(name))
    return refusedAttempt({ code: 'brokerRefused', message }, true);
  return { kind: 'unknown', detail: message };
}

export class RocketmqWriter implements ExternalWriter {
  readonly #place: ExternalTopicPlace;
  readonly #options: ExternalOptions;
  #connection: Connection | null = null;
  #isClosed = false;

  constructor(place: ExternalTopicPlace, options: ExternalOptions) {
    this.#place = place;
    this.#options = options;
  }

  /** The client sends one message in each request, so those of one key wait for each other. */
  write(messages: readonly ExternalMessage[]): Promise<ExternalAttempt>[] {
    if (!this.#place.isOrdered) return messages.map((message) => this.#send(message));
    const lastOfKey = new Map<string | null, Promise<ExternalAttempt>>();
    const unsent = refusedAttempt(
      { code: 'brokerUnreachable', message: 'An earlier message of the same key was not acknowledged.' },
      true,
    );
    return messages.map((message) => {
      const before = message.key === null ? undefined : lastOfKey.get(message.key);
      const attempt =
        before?.then(({ kind }) => (kind === 'acknowledged' ? this.#send(message) : unsent)) ??
        this.#send(message);
      lastOfKey.set(message.key, attempt);
      return attempt;
    });
  }

  close(): void {
    this.#isClosed = true;
    if (this.#connection !== null) this.#retire(this.#connection);
  }

  async #connect(): Promise<Result<Started<Producer>>> {
    const library = await loadRocketmq();
    if (!library.ok) return library;
    // The SDK retries by itself, and has to know when a message may have been written.
    return startClient(this.#place, (address) => {
      const producer = new library.value.Producer({
        ...clientOptionsOf(address, this.#options),
        topic: this.#place.topic,
        maxAttempts: 1,
      });
      return withOwnIds(withCheaperRequests(producer));
    });
  }

  /** Stops the client once its last send has ended. */
  #retire(connection: Connection): void {
    if (this.#connection === connection) this.#connection = null;
    if (connection.sends === 0)
      void connection.started.then((started) => (started.ok ? started.value.stop() : undefined));
  }

  async #send(message: ExternalMessage): Promise<ExternalAttempt> {
    const { topic, isOrdered } = this.#place;
    if (isOrdered && message.key !== null && message.delayMs > 0) {
      const why = `Topic ${topic}: ${cannotText('rocketmq', 'delayInOrder')}`;
      return refusedAttempt({ code: 'invalidMessage', message: why, field: 'delayMs' }, false);
    }
    this.#connection ??= { started: this.#connect(), sends: 0 };
    const connection = this.#connection;
    connection.sends += 1;
    const attempt = await this.#sendOn(await connection.started, message);
    connection.sends -= 1;
    const isBroken = attempt.kind === 'unknown' || (attempt.kind === 'refused' && attempt.mayPass);
    if (isBroken || this.#isClosed || this.#connection !== connection) this.#retire(connection);
    return attempt;
  }

  async #sendOn(started: Result<Started<Producer>>, message: ExternalMessage): Promise<ExternalAttempt> {
    if (!started.ok) return refusedAttempt(started.refusal, started.refusal.code === 'brokerUnreachable');
    try {
      const { offset } = await started.value.client.send(rocketmqMessageOf(this.#place, message));
      // The proxy chooses the queue, and does not tell.
      return { kind: 'acknowledged', queue: 0, entryId: message.delayMs > 0 ? '' : String(offset) };
    } catch (error) {
      return failureOf(this.#place.cluster.name, error);
    }
  }
}
