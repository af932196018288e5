/** The stock producers and push consumers of one broker set. Their topic has no other set, so a producer cannot hide an outage. */
import { eventually } from '../../../support/eventually.ts';
import { IDCS } from '../../../support/ground.ts';
import type { Got, Sent } from '../agent.ts';
import { CLIENT_IDC, type Idc, type RocketmqGround, type SetName } from '../ground.ts';
import { topicOf } from '../topics.ts';
import { acknowledged, allSend, type Flow } from '../traffic.ts';

const SEND_INTERVAL_MS = 50;
/**
 * The IDCs of each consumer group's members. A group that is cut off with a master takes its offsets to the new master, and
 * skips messages there if the old master has shown it unreplicated ones. A member in the other IDC would hide that.
 */
const GROUPS: readonly (readonly Idc[])[] = [['idc-a', 'idc-b'], ['idc-a'], ['idc-b']];

type Group = { readonly name: string; readonly idcs: readonly Idc[] };

export type Count = {
  readonly acknowledged: number;
  /** Messages with SEND_OK that the set does not have. */
  readonly lost: number;
  /** Messages with SEND_OK that reached no handler of a group, summed over the groups. */
  readonly unread: number;
  readonly readTwice: number;
};

export class SetClients {
  readonly set: SetName;
  readonly producers: Readonly<Record<Idc, Flow>>;
  readonly #agents: RocketmqGround['agents'];
  readonly #groups: readonly Group[];

  /** `name` sets these producers and groups apart from earlier ones on the same ground. */
  constructor({ agents }: RocketmqGround, set: SetName, name: string) {
    const producerIn = (idc: Idc): Flow => ({
      name: `${name}-${set}-${idc}`,
      topic: topicOf(set),
      agent: agents[idc],
    });
    this.set = set;
    this.producers = { 'idc-a': producerIn('idc-a'), 'idc-b': producerIn('idc-b') };
    this.#agents = agents;
    this.#groups = GROUPS.map((idcs) => ({ name: [name, set, ...idcs].join('-'), idcs }));
  }

  /** Returns when every producer sends, and every group keeps up. */
  async start(): Promise<void> {
    const topic = topicOf(this.set);
    await this.#joinAll();
    for (const { agent, name } of Object.values(this.producers))
      await agent.ask('produce', name, topic, SEND_INTERVAL_MS);
    await this.awaitWrites(IDCS);
    await this.awaitReads(IDCS);
  }

  async #joinAll(): Promise<void> {
    const topic = topicOf(this.set);
    for (const { name, idcs } of this.#groups)
      for (const idc of idcs)
        await this.#agents[idc].join(name, { group: name, topic, style: 'together', allocation: 'stock' });
  }

  /** Stops all consumers while `work` runs. It gets the names of their groups. */
  async withoutConsumers(work: (groups: readonly string[]) => Promise<void>): Promise<void> {
    for (const { name, idcs } of this.#groups)
      for (const idc of idcs) await this.#agents[idc].ask('close', name);
    await work(this.#groups.map(({ name }) => name));
    await this.#joinAll();
  }

  awaitWrites(idcs: readonly Idc[]): Promise<void> {
    return allSend(idcs.map((idc) => this.producers[idc]));
  }

  /** Waits until each group with a member in these IDCs has handled what their producers have sent so far. */
  async awaitReads(idcs: readonly Idc[]): Promise<void> {
    const untilMs = Date.now();
    for (const group of this.#groups.filter((one) => one.idcs.some((idc) => idcs.includes(idc))))
      await eventually(`the group ${group.name} catches up`, () =>
        idcs.every((idc) => this.#unread(group, this.producers[idc]).every(({ atMs }) => atMs > untilMs)),
      );
  }

  /** The results of the sends from this IDC that began after `fromMs`. */
  sentSince(idc: Idc, fromMs: number): readonly Sent[] {
    const { agent, name } = this.producers[idc];
    return agent.sentBy(name).filter(({ atMs, tookMs }) => atMs - tookMs > fromMs);
  }

  /** Stops all clients, and compares the acknowledged messages with the set's log and with what the handlers got. */
  async finish(): Promise<Count> {
    const flows = Object.values(this.producers);
    await Promise.all(flows.map(({ agent, name }) => agent.ask('halt', name)));
    const stored = await this.#agents[CLIENT_IDC].read(topicOf(this.set));
    const lost = flows.flatMap((flow) =>
      acknowledged(flow).filter(({ n }) => !stored.get(flow.name)?.has(n)),
    );
    // A lost message never arrives. Whatever else stays unread is counted below.
    if (lost.length === 0) await this.awaitReads(IDCS).catch(() => undefined);
    let unread = 0;
    let readTwice = 0;
    for (const group of this.#groups) {
      await Promise.all(group.idcs.map((idc) => this.#agents[idc].ask('close', group.name)));
      for (const flow of flows) {
        const numbers = this.#handled(group, flow).map(({ n }) => n);
        unread += this.#unread(group, flow).length;
        readTwice += numbers.length - new Set(numbers).size;
      }
    }
    return { acknowledged: flows.flatMap(acknowledged).length, lost: lost.length, unread, readTwice };
  }

  #handled({ name, idcs }: Group, flow: Flow): readonly Got[] {
    return idcs.flatMap((idc) => this.#agents[idc].gotBy(name).filter(({ of }) => of === flow.name));
  }

  #unread(group: Group, flow: Flow): readonly Sent[] {
    const handled = new Set(this.#handled(group, flow).map(({ n }) => n));
    return acknowledged(flow).filter(({ n }) => !handled.has(n));
  }
}
