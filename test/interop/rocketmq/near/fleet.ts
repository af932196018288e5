/** A producer in each IDC and consumer groups on one topic, and what became of each message. */
import type { Agent, Membership, Sent } from '../agent.ts';
import type { Idc, RocketmqGround } from '../ground.ts';

export const IDCS: readonly Idc[] = ['idc-a', 'idc-b'];
const SEND_INTERVAL_MS = 100;

export type GroupPlan = {
  readonly name: string;
  readonly style?: Membership['style'];
  readonly periods?: Membership['periods'];
  readonly members: readonly (readonly [Idc, Membership['allocation']])[];
};

export type Member = {
  readonly name: string;
  readonly group: string;
  readonly idc: Idc;
  readonly allocation: Membership['allocation'];
  readonly clientId: string;
};

/** One send, with the members of all groups that have got its message so far, and when the last of them did. */
export type Message = Sent & {
  readonly from: Idc;
  readonly readers: readonly Member[];
  readonly readMs: number;
};

export const isAcknowledged = ({ status }: Sent): boolean => status === 'SEND_OK';

export class Fleet {
  readonly topic: string;
  readonly groups: readonly GroupPlan[];
  readonly #agents: Readonly<Record<Idc, Agent>>;
  /** Also those that have stopped: what they read has been read. */
  readonly #members: Member[] = [];
  readonly #running = new Set<Member>();
  readonly #producing = new Set<Idc>();

  constructor({ agents }: RocketmqGround, topic: string, groups: readonly GroupPlan[]) {
    this.#agents = agents;
    this.topic = topic;
    this.groups = groups;
  }

  get producingIdcs(): readonly Idc[] {
    return [...this.#producing];
  }

  membersOf(group: string): readonly Member[] {
    return [...this.#running].filter((member) => member.group === group);
  }

  async start(): Promise<void> {
    await Promise.all(IDCS.map((idc) => this.startConsumers(idc)));
    for (const idc of IDCS) {
      await this.#agents[idc].ask('produce', this.producerOf(idc), this.topic, SEND_INTERVAL_MS);
      this.#producing.add(idc);
    }
  }

  async startConsumers(idc: Idc): Promise<void> {
    for (const { name: group, style = 'together', periods, members } of this.groups)
      for (const [, allocation] of members.filter(([at]) => at === idc)) {
        const name = `${group}-${this.#members.length}-${idc}`;
        const clientId = await this.#agents[idc].join(name, {
          group,
          topic: this.topic,
          style,
          allocation,
          periods,
        });
        const member = { name, group, idc, allocation, clientId };
        this.#members.push(member);
        this.#running.add(member);
      }
  }

  async stopConsumers(idc: Idc): Promise<void> {
    await Promise.all(this.#dismiss(idc).map(({ name }) => this.#agents[idc].ask('close', name)));
  }

  /** The applications of this IDC are dead or cut off, so nothing more is expected of them. */
  abandon(idc: Idc): void {
    this.#dismiss(idc);
    this.#producing.delete(idc);
  }

  async stopProducers(): Promise<void> {
    for (const idc of this.#producing) await this.#agents[idc].ask('halt', this.producerOf(idc));
    this.#producing.clear();
  }

  async stop(): Promise<void> {
    await this.stopProducers();
    await Promise.all(IDCS.map((idc) => this.stopConsumers(idc)));
  }

  /** The sends that began in this time, oldest first for each producer. */
  messages(fromMs = 0, untilMs = Number.POSITIVE_INFINITY): readonly Message[] {
    return IDCS.flatMap((from) => {
      const sent = this.#agents[from]
        .sentBy(this.producerOf(from))
        .filter(({ atMs, tookMs }) => atMs - tookMs >= fromMs && atMs - tookMs < untilMs);
      const messages = new Map(
        sent.map((one) => [one.n, { ...one, from, readers: [] as Member[], readMs: 0 }]),
      );
      for (const member of this.#members)
        for (const { of, n, atMs } of this.#agents[member.idc].gotBy(member.name)) {
          const message = of === this.producerOf(from) ? messages.get(n) : undefined;
          if (message === undefined) continue;
          message.readers.push(member);
          message.readMs = Math.max(message.readMs, atMs);
        }
      return [...messages.values()];
    });
  }

  /** The name in the bodies of this producer's messages. */
  producerOf(idc: Idc): string {
    return `${this.topic}-from-${idc}`;
  }

  #dismiss(idc: Idc): readonly Member[] {
    const members = [...this.#running].filter((member) => member.idc === idc);
    for (const member of members) this.#running.delete(member);
    return members;
  }
}
