/**
 * A log broker with an adapter of heartbeat protocol 2. It follows the numbered rules of docs/reference/heartbeat.md, as
 * the example broker does. An entry of its log is the number of a write, and takes one byte.
 */

import type { Heartbeat, HeartbeatOrders } from '../../../src/core/leader/requests.ts';
import { must, unreachable } from '../../../src/core/primitives/assert.ts';
import {
  type GroupKey,
  incarnation,
  type Lineage,
  lineage,
  type ReplicaId,
  type SiteName,
} from '../../../src/core/primitives/identifiers.ts';
import type { Truncation } from '../../../src/core/promotion/truncation.ts';
import type { Place } from '../world/places.ts';
import { Process } from '../world/process.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import type { World } from '../world/world.ts';
import type { Lie } from './heartbeat-plan.ts';

const HOLD_MS = 1_000;
const HEARTBEAT_TIMEOUT_MS = 2_000;
const RETRY_MS = 200;
const FETCH_EVERY_MS = 60;
const LINK_TIMEOUT_MS = 1_000;
const EXCESS_BYTES = 1_000_000n;
const NEVER = Number.NEGATIVE_INFINITY;

export type Write = { readonly id: number; readonly offset: number; readonly epoch: number };

export type BrokerSetting = {
  readonly world: World;
  readonly group: GroupKey;
  readonly broker: (id: ReplicaId) => ModelBroker;
  readonly acknowledged: (master: ModelBroker, write: Write) => void;
};

/** What a process of the broker holds in memory. */
type Memory = {
  readonly incarnation: Heartbeat['report']['incarnation'];
  orders: HeartbeatOrders | null;
  /** The offset that each follower has confirmed. */
  readonly confirmed: Map<ReplicaId, number>;
  unacknowledged: Write[];
  receivedMs: number;
  pausedUntilMs: number;
  leaseUntilMs: number;
};

export class ModelBroker {
  readonly id: ReplicaId;
  readonly site: SiteName;
  /** On disk, as are the epoch, the lineage and `kept`. */
  log: number[] = [];
  /** The adapter leaves out the truncation of rule 4, and reports what it kept. */
  isCareless = false;
  hasSkippedTruncation = false;
  /** How many faults cut the broker off from the nodes, and from the other brokers. */
  readonly cuts = { nodes: 0, brokers: 0 };
  readonly #setting: BrokerSetting;
  /** How the running process falsifies its reports, and the length of the log when it began to. */
  #lie: { readonly kind: Lie; readonly fromOffset: bigint } | null = null;
  #names = 0;
  #epoch = 0;
  #lineage: Lineage;
  #kept: Truncation | null = null;
  #process: Process | null = null;
  #memory: Memory;

  constructor(id: ReplicaId, site: SiteName, setting: BrokerSetting) {
    this.id = id;
    this.site = site;
    this.#setting = setting;
    this.#lineage = lineage(this.#newName());
    this.#memory = this.#fenced();
  }

  get role(): HeartbeatOrders['role'] | 'down' {
    return this.#process === null ? 'down' : (this.#memory.orders?.role ?? 'fenced');
  }

  get isLying(): boolean {
    return this.#lie !== null;
  }

  /** The broker works as before, and only its reports are false. */
  lie(kind: Lie): void {
    this.#lie = { kind, fromOffset: BigInt(this.log.length) };
  }

  start(): void {
    if (this.#process !== null) return;
    const { world } = this.#setting;
    const process = new Process(world, world.streams(this.#newName()));
    this.#process = process;
    this.#memory = this.#fenced();
    for (const node of world.nodes) this.#report(process, node);
    this.#fetch(process);
  }

  kill(): void {
    this.#process?.end();
    this.#process = null;
    this.#lie = null;
  }

  freeze(forMs: number): void {
    this.#process?.pause(forMs, false);
  }

  /** What the alert asks of an operator: a corrected adapter, an empty log and a new lineage. */
  correct(): void {
    this.kill();
    this.hasSkippedTruncation = false;
    this.log = [];
    this.#lineage = lineage(this.#newName());
    this.#kept = null;
    this.start();
  }

  /** A client's write. Only a master that is not paused appends it (rule 7). */
  append(id: number): void {
    this.#process?.arrive('clients', () => {
      if (this.role !== 'master' || this.#nowMs < this.#memory.pausedUntilMs) return;
      this.#memory.unacknowledged.push({ id, offset: this.log.push(id), epoch: this.#epoch });
      this.#acknowledge();
    });
  }

  get #nowMs(): number {
    return this.#setting.world.nowMs;
  }

  #newName(): string {
    this.#names += 1;
    return `${this.id}.${this.#names}`;
  }

  /** Rule 1. */
  #fenced(): Memory {
    const times = { receivedMs: NEVER, pausedUntilMs: NEVER, leaseUntilMs: NEVER };
    const empty = { orders: null, confirmed: new Map(), unacknowledged: [] };
    return { incarnation: incarnation(this.#newName()), ...empty, ...times };
  }

  #after(process: Process, delayMs: number, run: () => void): void {
    this.#setting.world.at(delayMs, () => process.timer(run));
  }

  #transmit(from: Place, to: Place, isCut: boolean, arrive: () => void): void {
    const { world } = this.#setting;
    if (!isCut && world.network.carries(from, to)) world.at(world.network.delayMs(), arrive);
  }

  #heartbeat(): Heartbeat {
    const { orders, receivedMs, confirmed } = this.#memory;
    const linkUp = this.#nowMs - receivedMs < LINK_TIMEOUT_MS;
    const link = { linkUp, syncing: false, lastReceivedSecondsAgo: linkUp ? 0 : -1 };
    const report: Heartbeat['report'] = {
      incarnation: this.#memory.incarnation,
      role: this.role === 'master' ? 'master' : 'slave',
      loading: false,
      epoch: this.#epoch,
      lineage: this.#lineage,
      offset: BigInt(this.log.length),
      secondLineage: this.#kept?.lineage ?? null,
      secondOffset: this.#kept?.offset ?? -1n,
      connectedSlaves: confirmed.size,
      follows: orders?.follow ? { address: orders.follow.address, ...link } : null,
    };
    const ref = { group: this.#setting.group, replica: this.id };
    return {
      ...ref,
      report: this.#falsified(report),
      kept: this.#kept,
      ordersSeen: orders?.orders ?? null,
      holdMs: HOLD_MS,
    };
  }

  #falsified(report: Heartbeat['report']): Heartbeat['report'] {
    if (this.#lie === null) return report;
    const { kind, fromOffset } = this.#lie;
    switch (kind) {
      case 'tooHigh':
        return { ...report, offset: report.offset + EXCESS_BYTES };
      case 'frozen':
        return { ...report, offset: fromOffset };
      case 'falling':
        return { ...report, offset: report.offset < 2n * fromOffset ? 2n * fromOffset - report.offset : 0n };
      case 'claimsMaster':
        return { ...report, role: 'master', follows: null };
      default:
        return unreachable(kind);
    }
  }

  /** One turn of the heartbeat loop for this node. Without an answer the role stays as it is (rule 8). */
  #report(process: Process, node: SimulatedNode): void {
    const heartbeat = this.#heartbeat();
    const sentMs = this.#nowMs;
    let isOver = false;
    const end = (orders: HeartbeatOrders | null): void => {
      if (isOver) return;
      isOver = true;
      if (orders !== null) this.#answered(heartbeat, sentMs, orders);
      this.#after(process, orders?.nextHeartbeatMs ?? RETRY_MS, () => this.#report(process, node));
    };
    const answer = (orders: HeartbeatOrders | null): void =>
      this.#transmit(node.name, this.site, this.cuts.nodes > 0, () =>
        process.arrive(node.name, () => end(orders)),
      );
    this.#after(process, HEARTBEAT_TIMEOUT_MS, () => end(null));
    this.#transmit(this.site, node.name, this.cuts.nodes > 0, () => {
      const isTaken = node.request({ type: 'heartbeat', heartbeat }, (reply) =>
        answer(reply?.ok === true && reply.value.kind === 'orders' ? reply.value.orders : null),
      );
      if (!isTaken) answer(null);
    });
  }

  /** Rule 2. */
  #answered({ report, ordersSeen }: Heartbeat, sentMs: number, orders: HeartbeatOrders): void {
    const memory = this.#memory;
    if (report.incarnation !== memory.incarnation || ordersSeen !== (memory.orders?.orders ?? null)) return;
    if (orders.epoch < this.#epoch) return;
    if (orders.orders !== ordersSeen) this.#obey(orders);
    memory.leaseUntilMs = sentMs + (orders.leaseMs ?? Number.POSITIVE_INFINITY);
    this.#acknowledge();
  }

  #obey(orders: HeartbeatOrders): void {
    const memory = this.#memory;
    const staysMaster = orders.role === 'master' && this.role === 'master' && this.#epoch === orders.epoch;
    if (!staysMaster) memory.unacknowledged = [];
    if (orders.role === 'master' && !staysMaster) this.#takeLineage(lineage(this.#newName()));
    if (orders.role === 'slave' && !this.#joinHistory(must(orders.history, 'a slave is given a history'))) {
      this.#memory = this.#fenced();
      return;
    }
    this.#epoch = orders.epoch;
    if (orders.follow?.replica !== memory.orders?.follow?.replica) memory.receivedMs = NEVER;
    for (const id of memory.confirmed.keys()) if (!orders.accept.includes(id)) memory.confirmed.delete(id);
    memory.pausedUntilMs = this.#nowMs + orders.pauseMs;
    memory.orders = orders;
    const rule = JSON.stringify(orders.follow?.replica ?? orders.acknowledge);
    const log = `${this.#lineage} at ${this.log.length}`;
    this.#setting.world.note(`${this.id} is ${orders.role} in epoch ${orders.epoch}, ${log}, ${rule}`);
  }

  /** Rule 4. Returns false if the log had to be emptied, which ends the incarnation. */
  #joinHistory(history: NonNullable<HeartbeatOrders['history']>): boolean {
    if (history.lineage === this.#lineage) return true;
    const keep = history.keep.find((one) => one.lineage === this.#lineage);
    if (keep === undefined && this.log.length > 0) {
      this.#setting.world.count('logsEmptied');
      this.log = [];
      return false;
    }
    if (keep !== undefined && keep.offset < this.log.length) {
      this.#setting.world.count(this.isCareless ? 'truncationsLeftOut' : 'truncations');
      if (this.isCareless) this.hasSkippedTruncation = true;
      else this.log.length = Number(keep.offset);
    }
    this.#takeLineage(history.lineage);
    return true;
  }

  #takeLineage(next: Lineage): void {
    this.#kept = { lineage: this.#lineage, offset: BigInt(this.log.length) };
    this.#lineage = next;
  }

  /** Rule 6. */
  #acknowledge(): void {
    const { orders, confirmed, unacknowledged, leaseUntilMs } = this.#memory;
    const rule = orders?.acknowledge;
    if (rule == null || (rule.count === 0 && this.#nowMs >= leaseUntilMs)) return;
    const isHeld = ({ offset }: Write): boolean =>
      rule.from.filter((id) => (confirmed.get(id) ?? 0) >= offset).length >= rule.count;
    this.#memory.unacknowledged = unacknowledged.filter((write) => !isHeld(write));
    for (const write of unacknowledged.filter(isHeld)) this.#setting.acknowledged(this, write);
  }

  /** Rule 5. A request for the log from an offset on also confirms everything before that offset. */
  #fetch(process: Process): void {
    this.#after(process, FETCH_EVERY_MS, () => this.#fetch(process));
    const { orders } = this.#memory;
    if (orders?.follow == null) return;
    const upstream = this.#setting.broker(orders.follow.replica);
    const offset = this.log.length;
    const ownLineage = this.#lineage;
    this.#send(upstream, () => {
      if (upstream.#memory.orders?.accept.includes(this.id) !== true || upstream.#lineage !== ownLineage)
        return;
      upstream.#memory.confirmed.set(this.id, offset);
      upstream.#acknowledge();
      const entries = upstream.log.slice(offset);
      upstream.#send(this, () => {
        if (this.#memory.orders !== orders || this.log.length !== offset) return;
        this.log.push(...entries);
        this.#memory.receivedMs = this.#nowMs;
      });
    });
  }

  #send(to: ModelBroker, receive: () => void): void {
    const process = to.#process;
    const isCut = this.cuts.brokers + to.cuts.brokers > 0;
    this.#transmit(this.site, to.site, isCut, () => process?.arrive(this.id, receive));
  }
}
