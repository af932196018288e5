/** RocketMQ's own libraries at a host (`java/Agent.java`): asked by a line each, and what its producers and consumers told. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { z } from 'zod';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import type { Host } from '../../support/sites.ts';
import { COLD_CLIENT } from '../conditions.ts';
import type { Settings } from './ground.ts';
import { AGENT_CLASSES, type Jars } from './jars.ts';
import { javaLine } from './java-process.ts';

const KEPT_ERROR_BYTES = 4_000;

/** These properties give an agent's consumers RocketMQ's own period between two rebalances. */
export const DEFAULT_REBALANCE: Settings = { 'rocketmq.client.rebalance.waitInterval': 20_000 };

const sentSchema = z.object({
  sent: z.string(),
  n: z.int(),
  atMs: z.number(),
  tookMs: z.number(),
  /** SEND_OK, another status that it got, or what it threw. */
  status: z.string(),
  /** Where it was stored; empty after a failure. */
  set: z.string(),
  queue: z.int(),
});
const gotSchema = z.object({
  got: z.string(),
  of: z.string(),
  n: z.int(),
  key: z.string(),
  atMs: z.number(),
  afterMs: z.number(),
});
const lineSchema = z.union([
  z.object({ ready: z.literal(true) }),
  z.object({ answer: z.int(), ok: z.boolean(), value: z.unknown() }),
  sentSchema,
  gotSchema,
]);
export type Sent = Omit<z.infer<typeof sentSchema>, 'sent'>;
export type Got = Omit<z.infer<typeof gotSchema>, 'got'>;
const rangesSchema = z.record(z.string(), z.array(z.tuple([z.int(), z.int()])));
const takenSchema = z.object({ taken: z.int(), last: z.string() });

export type Membership = {
  readonly group: string;
  readonly topic: string;
  /** `failsOnce` fails the first delivery of each message. */
  readonly style: 'together' | 'orderly' | 'pop' | 'failsOnce';
  /** `circle` is RocketMQ's AVG_BY_CIRCLE. */
  readonly allocation: 'stock' | 'circle' | 'library';
  /** `default` keeps RocketMQ's periods for routes and heartbeats, whatever the agent's properties say. */
  readonly periods?: 'agent' | 'default' | undefined;
};

type Waiting = { done(value: unknown): void; fail(error: Error): void };
export type AgentOptions = {
  readonly jars: Jars;
  readonly version: string;
  readonly nameServers: string;
  readonly directory: string;
  readonly zone: string;
  readonly properties?: Settings;
};

export class Agent {
  readonly host: Host;
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, Waiting>();
  readonly #sent = new Map<string, Sent[]>();
  readonly #got = new Map<string, Got[]>();
  #asked = 0;
  #printedErrors = '';

  private constructor(host: Host, child: ChildProcess) {
    this.host = host;
    this.#child = child;
    child.stderr?.on('data', (piece: Buffer) => {
      this.#printedErrors = (this.#printedErrors + piece.toString()).slice(-KEPT_ERROR_BYTES);
    });
    child.stdin?.on('error', () => undefined);
    child.once('exit', () => {
      for (const { fail } of this.#waiting.values())
        fail(new Error(`the agent ended: ${this.#printedErrors}`));
      this.#waiting.clear();
    });
  }

  static async start(
    host: Host,
    { jars, version, nameServers, directory, zone, properties }: AgentOptions,
  ): Promise<Agent> {
    const line = javaLine({
      jars,
      version,
      main: 'Agent',
      parameters: [nameServers],
      classes: AGENT_CLASSES,
      // A consumer looks every 20 seconds which queues are its own, unless it is told otherwise.
      properties: { 'rocketmq.client.rebalance.waitInterval': '1000', 'rocketmq.zone': zone, ...properties },
      home: join(directory, `${host.name}-home`),
      says: '',
    });
    const agent = new Agent(host, host.spawn(line, { stdio: ['pipe', 'pipe', 'pipe'] }));
    await agent.#begin();
    return agent;
  }

  async #begin(): Promise<void> {
    const { stdout } = this.#child;
    if (stdout === null) throw new Error('its streams are pipes');
    await new Promise<void>((done, fail) => {
      const timer = setTimeout(() => fail(this.#died()), WAIT_LIMIT_MS);
      this.#child.once('exit', () => fail(this.#died()));
      createInterface({ input: stdout }).on('line', (text) => {
        const line = lineSchema.parse(JSON.parse(text));
        if ('ready' in line) {
          clearTimeout(timer);
          done();
        } else if ('answer' in line) this.#answered(line);
        else if ('sent' in line) listed(this.#sent, line.sent).push(line);
        else listed(this.#got, line.got).push(line);
      });
    });
  }

  #died(): Error {
    return new Error(`the agent at ${this.host.name} does not begin: ${this.#printedErrors}`);
  }

  #answered({ answer, ok, value }: { answer: number; ok: boolean; value?: unknown }): void {
    const waiting = this.#waiting.get(answer);
    this.#waiting.delete(answer);
    if (ok) waiting?.done(value);
    else waiting?.fail(new Error(String(value)));
  }

  ask(command: string, ...words: readonly (string | number)[]): Promise<unknown> {
    this.#asked += 1;
    const number = this.#asked;
    return new Promise((done, fail) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(number);
        fail(new Error(`${command} is not answered after ${WAIT_LIMIT_MS} ms`));
      }, WAIT_LIMIT_MS);
      const settle = <Value>(then: (value: Value) => void) => {
        return (value: Value): void => {
          clearTimeout(timer);
          then(value);
        };
      };
      this.#waiting.set(number, { done: settle(done), fail: settle(fail) });
      this.#child.stdin?.write(`${[number, command, ...words].join('\t')}\n`);
    });
  }

  /** What mqadmin prints. */
  async mqadmin(...words: readonly string[]): Promise<string> {
    return z.string().parse(await this.ask('mqadmin', ...words));
  }

  async send(
    name: string,
    topic: string,
    { count, keys = 1 }: { count: number; keys?: number },
  ): Promise<z.infer<typeof takenSchema>> {
    return takenSchema.parse(await this.ask('send', name, topic, count, keys));
  }

  /** The numbers that a topic holds of each producer. */
  async read(topic: string): Promise<ReadonlyMap<string, ReadonlySet<number>>> {
    const ranges = rangesSchema.parse(await this.ask('read', topic));
    return new Map(
      Object.entries(ranges).map(([name, found]) => [
        name,
        new Set(
          found.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at)),
        ),
      ]),
    );
  }

  /** Starts a member of a consumer group, and returns its client id. */
  async join(
    name: string,
    { group, topic, style, allocation, periods = 'agent' }: Membership,
  ): Promise<string> {
    const start = () => this.ask('join', name, group, topic, style, allocation, periods);
    return z.string().parse(await repeatOn([COLD_CLIENT], start));
  }

  sentBy(name: string): readonly Sent[] {
    return listed(this.#sent, name);
  }

  gotBy(name: string): readonly Got[] {
    return listed(this.#got, name);
  }

  async end(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const gone = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await gone;
  }
}

function listed<Line>(lines: Map<string, Line[]>, name: string): Line[] {
  const known = lines.get(name);
  if (known !== undefined) return known;
  const empty: Line[] = [];
  lines.set(name, empty);
  return empty;
}
