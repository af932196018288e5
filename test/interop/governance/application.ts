/** An application at work: its file, one topic, one consumer group, and a producer and a consumer in each IDC. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'yaml';
import type { FlowAnswer } from '../../../src/contract/flows.ts';
import { IDCS, type Idc, taken } from '../../support/ground.ts';
import { type Brokers, type Handling, type Member, QUEUES, type Sending } from './brokers.ts';
import type { Ground } from './ground.ts';
import type { Channel, Heard } from './receiver.ts';

/** From each IDC. */
export const ORDINARY_PER_SECOND = 2;

/** The keys of a file that differ between applications. */
export type Settings = {
  readonly class: 'S1' | 'S4';
  readonly bounds?: Readonly<Record<string, string | number>>;
};

export class Application {
  readonly brokers: Brokers;
  /** Also the name of its topic and of its consumer group. */
  readonly name: string;
  readonly team: string;
  readonly file: string;
  readonly #ground: Ground;
  readonly #members = new Map<Idc, Member>();
  readonly #everJoined: Member[] = [];
  readonly #sentAtMs: number[] = [];
  #timers: NodeJS.Timeout[] = [];

  constructor(ground: Ground, brokers: Brokers, title: string, settings: Settings) {
    const name = `${brokers.kind}-${title}`;
    this.#ground = ground;
    this.brokers = brokers;
    this.name = name;
    this.team = `team-${name}`;
    this.file = join(ground.directory, `${name}.yaml`);
    const retry = brokers.kind === 'streams' ? { retry: { maxAttempts: 1 } } : {};
    const file = {
      name,
      cluster: brokers.cluster,
      owner: this.team,
      contact: `${this.team}@example.com`,
      webhook: ground.receiver.urlOf('webhook', this.team),
      ...settings,
      topics: { [name]: { queues: Object.fromEntries(brokers.groups.map((group) => [group, QUEUES])) } },
      consumerGroups: { [name]: { topics: [name], ...retry } },
    };
    writeFileSync(this.file, stringify(file));
  }

  get key(): string {
    return `${this.brokers.cluster}/${this.name}`;
  }

  /** Applies the file, and starts the consumers and the ordinary traffic. */
  async start(): Promise<void> {
    const { admin, receiver, pollux } = this.#ground;
    await pollux('apply', this.file);
    const request = { parameters: { application: this.name }, query: { cluster: this.brokers.cluster } };
    receiver.secrets.set(this.team, taken(await admin.call('webhookSecret', request), 'the secret').secret);
    await this.join();
    this.produce();
  }

  /** Replaces all traffic. `perSecond` is the rate from each IDC. */
  produce(perSecond = ORDINARY_PER_SECOND): void {
    this.stopProducing();
    for (const idc of IDCS) this.addTraffic(idc, perSecond, {});
  }

  addTraffic(idc: Idc, perSecond: number, sending: Sending): void {
    this.#timers.push(setInterval(() => void this.#send(idc, sending), 1_000 / perSecond));
  }

  stopProducing(): void {
    for (const timer of this.#timers) clearInterval(timer);
    this.#timers = [];
  }

  async burst(fromEachIdc: number): Promise<void> {
    await Promise.all(
      IDCS.map(async (idc) => {
        for (let sent = 0; sent < fromEachIdc; sent += 1) await this.#send(idc, {});
      }),
    );
  }

  async #send(idc: Idc, sending: Sending): Promise<void> {
    if (await this.brokers.send(idc, this.name, sending)) this.#sentAtMs.push(performance.now());
  }

  async join(idcs: readonly Idc[] = IDCS): Promise<void> {
    for (const idc of idcs) {
      const member = await this.brokers.join(idc, this.name, this.name);
      this.#members.set(idc, member);
      this.#everJoined.push(member);
    }
  }

  async leave(idcs: readonly Idc[] = IDCS): Promise<void> {
    await Promise.all(idcs.map((idc) => this.#members.get(idc)?.leave()));
    for (const idc of idcs) this.#members.delete(idc);
  }

  /** Replaces the consumers, one IDC after the other. */
  async rollOut(downMs: number): Promise<void> {
    for (const idc of IDCS) {
      await this.leave([idc]);
      await sleep(downMs);
      await this.join([idc]);
      await sleep(downMs);
    }
  }

  async handle(handling: Handling): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.handle(handling)));
  }

  async pollux(...line: readonly string[]): Promise<void> {
    await this.#ground.pollux(...line, '--cluster', this.brokers.cluster);
  }

  pause(): Promise<void> {
    return this.pollux('consumer-group', 'pause', this.name, '--reason', 'release');
  }

  resume(): Promise<void> {
    return this.pollux('consumer-group', 'resume', this.name);
  }

  /** By the clients' own counts, as are the next two. The tier's figures are what is tested. */
  handled(): number {
    return this.#everJoined.reduce((sum, member) => sum + member.handled(), 0);
  }

  backlog(): number {
    return this.#sentAtMs.length - this.handled();
  }

  oldestAgeMs(): number {
    const nowMs = performance.now();
    return nowMs - (this.#sentAtMs[this.handled()] ?? nowMs);
  }

  /** Null while the tier does not answer, or does not know the flow. */
  async flow(): Promise<FlowAnswer | null> {
    const query = { cluster: this.brokers.cluster, topic: this.name };
    const answer = await this.#ground.admin.call('flowList', { query });
    return (answer.ok ? answer.value.flows[0] : null) ?? null;
  }

  /** What the application's team has heard. */
  heard(channel: Channel): readonly Heard[] {
    return this.#ground.receiver.heard.filter((one) => one.team === this.team && one.channel === channel);
  }
}
