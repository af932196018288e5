/**
 * Masters of broker sets that register with name servers as RocketMQ's brokers do: each at
 * every server, on a connection that stays. Their topics are the same ones, as in a cluster whose topics lie on all
 * of its sets. What they send is made before the round in which it is sent.
 */
import { connect } from 'node:net';
import { crc32 } from 'node:zlib';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { IDLE_MS, RemotingConnection } from '../../../src/rocketmq/wire/connection.ts';
import { fieldsOf } from '../../../src/rocketmq/wire/remoting-command.ts';
import { percentile, sum } from '../samples.ts';

export type RegistrationPlan = {
  /** host:port of every name server. */
  readonly servers: readonly string[];
  readonly cluster: string;
  /** Ports of its brokers begin here; nobody listens at them. */
  readonly firstPort: number;
  readonly brokers: number;
  readonly topics: number;
};

export type Round = {
  readonly answered: number;
  readonly failed: number;
  /** What was said to one of those that failed. */
  readonly failure: string | null;
  readonly elapsedMs: number;
  /** Of all that one broker sent to one server. */
  readonly bodyBytes: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly worstMs: number;
};

type Broker = {
  readonly name: string;
  readonly address: string;
  readonly haAddress: string;
  readonly connections: readonly RemotingConnection[];
};

/** What has happened at every broker since the last round, and what it sends. */
export type Step = {
  /** `queues`: a topic has other numbers of queues. `topic`: there is one more. */
  readonly change: 'none' | 'queues' | 'topic';
  /** All topics in one body; all in several of one data version; or the newest topic alone. */
  readonly form: 'whole' | 'split' | 'increment';
};

export const UNCHANGED: Step = { change: 'none', form: 'whole' };

export type Body = { readonly bytes: Buffer; readonly checksum: number };

const ANSWER_TIMEOUT_MS = 24_000;
const PORTS_APART = 10;
const QUEUES = 8;
/** The default of `splitRegistrationSize`. */
const SPLIT_TOPICS = 800;
/** A broker's table is a hash table, so a new topic may stand anywhere. This steps through all places evenly. */
const GOLDEN_RATIO = 0.618_034;
const SIGN_BIT = 0x7fff_ffff;
export const BOUNDS = {
  frameBytes: 16 * 1024 * 1024,
  outgoingBytes: 64 * 1024 * 1024,
  served: 16,
  asked: 16,
  idleMs: IDLE_MS,
};

export const topicName = (cluster: string, number: number): string => `topic-of-${cluster}-${number}`;

const DIGITS = /^[0-9]+$/;

/** As fastjson writes it, keys sorted. */
export const topicText = (name: string, queues: number = QUEUES): string =>
  `"${name}":{"attributes":{},"order":false,"perm":6,"readQueueNums":${queues},"topicFilterType":"SINGLE_TAG",` +
  `"topicName":"${name}","topicSysFlag":0,"writeQueueNums":${queues}}`;

export function bodyOf(
  topics: readonly string[],
  startedAtMs: number,
  changes: number,
  masterEpoch = 0,
): Body {
  const version = `{"counter":${changes},"stateVersion":${masterEpoch},"timestamp":${startedAtMs}}`;
  const wrapper =
    `{"dataVersion":${version},"mappingDataVersion":{"counter":0,"stateVersion":0,"timestamp":${startedAtMs}},` +
    `"topicConfigTable":{${topics.join(',')}},"topicQueueMappingDetailMap":{},"topicQueueMappingInfoMap":{}}`;
  const bytes = Buffer.from(`{"filterServerList":[],"topicConfigSerializeWrapper":${wrapper}}`);
  return { bytes, checksum: crc32(bytes) & SIGN_BIT };
}

function dial(server: string): Promise<RemotingConnection> {
  const [host = '', port = ''] = server.split(':');
  if (!DIGITS.test(port)) throw new Error(`${server} is not host:port`);
  const socket = connect({ host, port: Number(port) });
  return new Promise((done, fail) => {
    socket.once('error', fail);
    socket.once('connect', () => {
      socket.off('error', fail);
      done(
        new RemotingConnection(socket, BOUNDS, {
          onRequest: () => ({ code: RESPONSE.success }),
          onBug: () => undefined,
          onEnd: () => undefined,
        }),
      );
    });
  });
}

export class Registrants {
  readonly #plan: RegistrationPlan;
  readonly #brokers: readonly Broker[];
  readonly #startedAtMs = Date.now();
  /** As they are written in a body. */
  readonly #topics: string[];
  #newest = '';
  /** Counter of the data version: one more with each change. */
  #changes = 0;

  private constructor(plan: RegistrationPlan, brokers: readonly Broker[]) {
    this.#plan = plan;
    this.#brokers = brokers;
    this.#topics = Array.from({ length: plan.topics }, (_, number) =>
      topicText(topicName(plan.cluster, number)),
    );
  }

  /** Connected, and not registered yet. */
  static async open(plan: RegistrationPlan): Promise<Registrants> {
    const brokers: Broker[] = [];
    for (let number = 0; number < plan.brokers; number += 1) {
      const port = plan.firstPort + number * PORTS_APART;
      brokers.push({
        name: `${plan.cluster}-${number}`,
        address: `127.0.0.1:${port}`,
        haAddress: `127.0.0.1:${port + 1}`,
        connections: await Promise.all(plan.servers.map(dial)),
      });
    }
    return new Registrants(plan, brokers);
  }

  /** Each broker registers once with every server, evenly over the time. */
  async round(everyMs: number, { change, form }: Step): Promise<Round> {
    this.#change(change);
    const bodies = this.#bodies(form);
    const latenciesMs: number[] = [];
    let failed = 0;
    let failure: string | null = null;
    const startedMs = performance.now();
    const register = async (broker: Broker, connection: RemotingConnection, body: Body): Promise<void> => {
      const askedMs = performance.now();
      const refusal = await this.#register(broker, connection, body);
      if (refusal === null) latenciesMs.push(performance.now() - askedMs);
      else failed += 1;
      failure ??= refusal;
    };
    await Promise.all(
      this.#brokers.map(async (broker, number) => {
        await pause((everyMs * number) / this.#brokers.length);
        for (const body of bodies)
          await Promise.all(broker.connections.map((connection) => register(broker, connection, body)));
      }),
    );
    const elapsedMs = performance.now() - startedMs;
    await pause(Math.max(0, everyMs - elapsedMs));
    return {
      answered: latenciesMs.length,
      failed,
      failure,
      elapsedMs,
      bodyBytes: sum(bodies.map(({ bytes }) => bytes.length)),
      p50Ms: percentile(latenciesMs, 0.5),
      p99Ms: percentile(latenciesMs, 0.99),
      worstMs: percentile(latenciesMs, 1),
    };
  }

  close(): void {
    for (const { connections } of this.#brokers)
      for (const connection of connections) connection.destroy('the load is over');
  }

  #change(change: Step['change']): void {
    if (change === 'none') return;
    this.#changes += 1;
    const { cluster } = this.#plan;
    const topics = this.#topics;
    if (change === 'queues') {
      // In the middle of the table, so that neither side finds it at once.
      const name = topicName(cluster, Math.floor(this.#plan.topics / 2));
      const at = topics.findIndex((text) => text.startsWith(`"${name}"`));
      topics[at] = topicText(name, topics[at] === topicText(name) ? QUEUES + 1 : QUEUES);
      return;
    }
    this.#newest = topicText(topicName(cluster, topics.length));
    topics.splice(1 + Math.floor(((this.#changes * GOLDEN_RATIO) % 1) * topics.length), 0, this.#newest);
  }

  #bodies(form: Step['form']): readonly Body[] {
    const topics = form === 'increment' ? [this.#newest] : this.#topics;
    const size = form === 'split' ? SPLIT_TOPICS : topics.length;
    return Array.from({ length: Math.ceil(topics.length / size) }, (_, part) =>
      bodyOf(topics.slice(part * size, (part + 1) * size), this.#startedAtMs, this.#changes),
    );
  }

  /** Null where it is registered, else why not. */
  async #register(broker: Broker, connection: RemotingConnection, body: Body): Promise<string | null> {
    const { name, address, haAddress } = broker;
    const fields = fieldsOf({
      bodyCrc32: body.checksum,
      brokerAddr: address,
      brokerId: 0,
      brokerName: name,
      clusterName: this.#plan.cluster,
      compressed: false,
      enableActingMaster: false,
      haServerAddr: haAddress,
    });
    const outcome = await connection.request(
      { code: REQUEST.registerBroker, fields, body: body.bytes },
      ANSWER_TIMEOUT_MS,
    );
    if (outcome.kind !== 'answered') return `${outcome.kind} ${JSON.stringify(outcome)}`;
    const { code, remark } = outcome.answer;
    return code === RESPONSE.success ? null : `${code} ${remark}`;
  }
}

const pause = (durationMs: number): Promise<void> =>
  new Promise((done) => {
    setTimeout(done, durationMs);
  });
