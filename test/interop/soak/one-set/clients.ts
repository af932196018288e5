/** The stock clients of both IDCs (`Soak.java`), and the loop that copies their records into the ledger. */
import { z } from 'zod';
import { IDCS } from '../../../support/ground.ts';
import type { Idc, RocketmqGround } from '../../rocketmq/ground.ts';
import type { Recorder } from '../recorder.ts';
import { MAIN_TOPIC, OLD_CLIENT_GROUP, SET } from './layout.ts';
import {
  type ConsumerGroup,
  deliverySchema,
  isAcknowledged,
  type Ledger,
  type Send,
  sendSchema,
} from './ledger.ts';
import { OldClient } from './old-client.ts';

const COLLECT_PAUSE_MS = 300;
const recordsSchema = z.array(z.discriminatedUnion('type', [sendSchema, deliverySchema]));

/** `bulk` adds large messages without a pause. In a `quiet` period the producers send nothing. */
export type Traffic = 'steady' | 'bulk' | 'quiet';

const witnessOf = (idc: Idc): string => `${SET}/${idc}`;
/** The plain producers of the main topic. The timeline has their results, and a recovery waits for them. */
export const WITNESSES = IDCS.map(witnessOf);

export class Clients {
  /** The groups whose members run. */
  readonly running = new Set<ConsumerGroup>();
  traffic: Traffic = 'steady';
  readonly old: OldClient;
  readonly #agents: RocketmqGround['agents'];
  readonly #recorder: Recorder;
  readonly #ledger: Ledger;

  constructor(ground: RocketmqGround, recorder: Recorder, ledger: Ledger) {
    this.old = new OldClient(ground, (records) => this.#add(records, null));
    this.#agents = ground.agents;
    this.#recorder = recorder;
    this.#ledger = ledger;
  }

  async #tell(idcs: readonly Idc[], ...words: readonly (string | number)[]): Promise<void> {
    await Promise.all(idcs.map((idc) => this.#agents[idc].ask('soak', ...words)));
  }

  async startProducers(seed: number): Promise<void> {
    await this.#tell(IDCS, 'produce', seed);
    this.#recorder.repeat(COLLECT_PAUSE_MS, () => this.collect());
  }

  async startOldClient(idc: Idc, seed: number): Promise<void> {
    this.#ledger.groups.push(OLD_CLIENT_GROUP);
    await this.old.start(idc, seed);
    this.running.add(OLD_CLIENT_GROUP);
    this.#recorder.repeat(COLLECT_PAUSE_MS, () => this.old.collect());
  }

  async collect(): Promise<void> {
    for (const idc of IDCS) this.#add(await this.#agents[idc].ask('soak', 'records'), idc);
  }

  /** `witnessIdc` is null for the old client. It finds a new master too late to show when the set has recovered. */
  #add(records: unknown, witnessIdc: Idc | null): void {
    const timeOf = (wallMs: number): number => this.#recorder.timeOf(wallMs);
    for (const record of recordsSchema.parse(records)) {
      const atMs = timeOf(record.atMs);
      if (record.type === 'send')
        this.#addSend(witnessIdc, { ...record, fromMs: timeOf(record.fromMs), atMs });
      else this.#ledger.deliveries.push({ ...record, atMs, untilMs: timeOf(record.untilMs) });
    }
  }

  #addSend(idc: Idc | null, send: Send): void {
    this.#ledger.sends.push(send);
    if (idc === null || send.kind !== 'plain' || send.topic !== MAIN_TOPIC) return;
    this.#recorder.timeline.writes.push({
      atMs: send.atMs,
      witness: witnessOf(idc),
      idc,
      holder: SET,
      number: Number(send.id.slice(1)),
      outcome: isAcknowledged(send) ? 'acknowledged' : 'failed',
      error: isAcknowledged(send) ? '' : send.status,
    });
  }

  async setTraffic(traffic: Traffic): Promise<void> {
    this.traffic = traffic;
    await Promise.all([this.#tell(IDCS, 'traffic', traffic), this.old.setQuiet(traffic === 'quiet')]);
  }

  /** When the topic has been closed, none of its sends is in flight. */
  setScratch(state: 'open' | 'closed'): Promise<void> {
    return this.#tell(IDCS, 'scratch', state);
  }

  /** Sends a dozen messages from each IDC to the scratch topic, and waits for their results. */
  burst(): Promise<void> {
    return this.#tell(IDCS, 'burst');
  }

  async join(group: ConsumerGroup): Promise<void> {
    if (!this.#ledger.groups.includes(group)) this.#ledger.groups.push(group);
    await this.#tell(group.idcs, 'join', group.name, group.topic, group.style, group.start);
    this.running.add(group);
  }

  async leave(group: ConsumerGroup): Promise<void> {
    this.running.delete(group);
    await this.#tell(group.idcs, 'leave', group.name);
  }

  /** The number of read queues of each topic that the broker has. */
  async topicsAt(address: string): Promise<Record<string, number>> {
    return z.record(z.string(), z.int()).parse(await this.#agents['idc-a'].ask('soak', 'topics', address));
  }

  /** The ids of a topic's messages at the broker. */
  async read(idc: Idc, address: string, topic: string, queues: number): Promise<string[]> {
    return z.array(z.string()).parse(await this.#agents[idc].ask('soak', 'read', address, topic, queues));
  }
}
