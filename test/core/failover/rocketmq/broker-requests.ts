/** The requests that fake brokers send to the nodes, and the answers that the nodes' listeners would give. */

import type { BrokerSetRequest, ClientReply, ClientRequest } from '../../../../src/core/leader/requests.ts';
import type { NodeName } from '../../../../src/core/primitives/identifiers.ts';
import { requiredMembersOf } from '../../../../src/core/state/rocketmq/acknowledgements.ts';
import { masterAddressesOf } from '../../../../src/core/state/rocketmq/broker-set-queries.ts';
import { awaitsVerdict } from '../../../../src/core/state/rocketmq/forks.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import type { LoopHarness } from '../../node/loop-harness.ts';
import { registration } from '../../state/broker-set-fixture.ts';
import { CLUSTER, NAME, refOf } from './broker-signs.ts';
import { type FakeBroker, RELEASES, union } from './fake-brokers.ts';

/** A listener answers after this time at the latest. */
const ANSWER_MS = 2_500;
/** Refusals after which the proposal may still be committed. */
const UNCERTAIN = ['timedOut', 'notLeader'];

type Network = {
  readonly tier: LoopHarness;
  reaches(broker: FakeBroker, node: NodeName): boolean;
  /** A random node that the broker reaches. */
  someNode(broker: FakeBroker): NodeName | null;
};

type Pending = {
  readonly kind: 'alter' | 'elect' | 'register';
  readonly broker: FakeBroker;
  readonly node: NodeName;
  /** The broker's master epoch when it sent the request. */
  readonly masterEpoch: number;
  readonly sentMs: number;
};

export class BrokerRequests {
  readonly #network: Network;
  /** By the ticket of the request. */
  readonly #pending = new Map<string, Pending>();

  constructor(network: Network) {
    this.#network = network;
  }

  /** 1004, or 1003 after a start. A broker that is told of no master asks for an election (1002). */
  poll(broker: FakeBroker): void {
    const { tier } = this.#network;
    const node = this.#network.someNode(broker);
    const set = node === null ? undefined : tier.loop(node).state().brokerSets.get(NAME);
    if (node === null || set === undefined) return;
    const channel = broker.channels.get(node);
    if (channel !== undefined && broker.role !== 'fenced')
      tier.input(node, { kind: 'broker', heard: { ...refOf(broker.id), what: 'polled', channel } });
    const isStartingMaster = broker.role === 'fenced' && set.master === broker.id;
    if (set.master !== null && !isStartingMaster) {
      broker.learn(set, node);
      return;
    }
    if ([...this.#pending.values()].some((one) => one.broker === broker && one.kind === 'elect')) return;
    const name = { cluster: CLUSTER, name: NAME, brokerId: broker.id };
    const request = { kind: 'electMaster', ...name, designated: false, unsafe: false, by: 'broker' } as const;
    this.#send('elect', broker, node, { type: 'brokerSet', request });
  }

  /** 1001. */
  reportSyncStateSet(master: FakeBroker): void {
    const wanted = master.asked === null ? master.wantedSyncStateSet() : null;
    const node = wanted === null ? null : this.#network.someNode(master);
    if (wanted === null || node === null) return;
    master.asked = wanted;
    const request: BrokerSetRequest = {
      kind: 'alterSyncStateSet',
      cluster: CLUSTER,
      name: NAME,
      masterBrokerId: master.id,
      masterEpoch: master.masterEpoch,
      syncStateSet: wanted,
      syncStateSetEpoch: master.syncStateSetEpoch,
    };
    this.#send('alter', master, node, { type: 'brokerSet', request });
  }

  /** 103. */
  register(broker: FakeBroker): void {
    const node = this.#network.someNode(broker);
    if (node === null) return;
    const command = registration(broker.id, {
      cluster: CLUSTER,
      name: NAME,
      brokerId: broker.role === 'master' ? 0 : broker.id,
      site: broker.site,
      version: RELEASES[broker.release].version,
      dataVersion: { stateVersion: broker.masterEpoch, timestamp: 1, counter: 1 },
    });
    this.#send('register', broker, node, { type: 'propose', command, untilApplied: true });
  }

  /** 29003, from the plug-in. It uses only an answer from its own master epoch. */
  askReplicationState(broker: FakeBroker): void {
    const node = this.#network.someNode(broker);
    if (node === null) return;
    const state = this.#network.tier.loop(node).state();
    const set = state.brokerSets.get(NAME);
    const known = set?.brokers.get(broker.id);
    if (known === undefined || set?.masterEpoch !== broker.masterEpoch) return;
    broker.requiredMembers = requiredMembersOf(set, known);
    broker.heed(set);
    learnMaster(broker, state);
  }

  /** Gives the brokers the answers that are ready. */
  deliver(): void {
    const { tier } = this.#network;
    for (const [ticket, pending] of this.#pending) {
      const { kind, broker, node, sentMs } = pending;
      const reply = tier.reply(ticket);
      const state = tier.runs(node) ? tier.loop(node).state() : null;
      const isHeld =
        state !== null &&
        (reply === null || (kind === 'register' && awaitsVerdict(state, NAME, broker.address)));
      if (isHeld && tier.now.monotonicMs - sentMs < ANSWER_MS) continue;
      this.#pending.delete(ticket);
      if (broker.masterEpoch !== pending.masterEpoch) continue;
      const arrives = state !== null && broker.state === 'up' && this.#network.reaches(broker, node);
      if (kind === 'alter') endProposal(broker, arrives ? reply : null);
      if (arrives && reply?.ok === true) heedSuccess(pending, state);
    }
  }

  #send(kind: Pending['kind'], broker: FakeBroker, node: NodeName, request: ClientRequest): void {
    const { tier } = this.#network;
    const pending = { kind, broker, node, masterEpoch: broker.masterEpoch, sentMs: tier.now.monotonicMs };
    this.#pending.set(tier.request(node, request), pending);
  }
}

/** A master that does not know the outcome waits for both sets, until it sees a higher sync state set epoch. */
function endProposal(master: FakeBroker, reply: ClientReply | null): void {
  const isRefusedForGood =
    reply?.ok === false && !UNCERTAIN.includes(reply.refusal.code) && !master.hasPlugIn;
  const added = (master.asked ?? []).filter((id) => !master.syncStateSet.includes(id));
  if (!isRefusedForGood) master.doubted = union(master.doubted, added);
  master.asked = null;
}

function heedSuccess({ kind, broker }: Pending, state: MetadataState): void {
  const set = state.brokerSets.get(NAME);
  if (kind === 'register' && !broker.registrationsHang) learnMaster(broker, state);
  if (kind !== 'register' && set !== undefined) broker.heed(set);
}

function learnMaster(broker: FakeBroker, state: MetadataState): void {
  const master = broker.role === 'slave' ? masterAddressesOf(state, NAME, broker.address) : null;
  if (master !== null && master.address !== broker.address) broker.learnAddress(master.haAddress);
}
