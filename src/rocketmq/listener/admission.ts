/** Accepts a broker's request only from that broker's host, and decides which new hosts may join. */
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { admitsEveryHost } from '../../core/state/rocketmq/inherited-hosts.ts';
import { RESPONSE } from '../wire/codes.ts';
import { failure, type RemotingAnswer } from './answer.ts';
import { notCurrent, propose } from './asking.ts';
import type { NowOrLater, RemotingCall, RocketmqListenerView } from './command.ts';
import { textIn } from './names.ts';
import type { RocketmqListenerPorts } from './ports.ts';
import { type ClaimedBroker, senderOf } from './senders.ts';
import { brokerSecretOf, isSignedWith } from './signatures.ts';

type Ports = Pick<RocketmqListenerPorts, 'mayJoin' | 'onRefusedHost'>;

const KEY_DIGEST = /^[\da-f]{64}$/;

export class Admission {
  readonly #listener: RocketmqListenerView;
  readonly #ports: Ports;
  /** The addresses of the brokers whose hosts this node is committing, or has failed to commit for a limit. */
  readonly #inheriting = new BoundedMap<string, true>(LIMITS.brokersTracked);

  constructor(listener: RocketmqListenerView, ports: Ports) {
    this.#listener = listener;
    this.#ports = ports;
  }

  /** Whether the request can be admitted without its signature, which covers the whole body. */
  needsNoSignature({ channel, request }: RemotingCall): boolean {
    const sender = senderOf(request, this.#listener.nodeApi.state());
    return sender === null || this.#objection(sender, channel.host) === null;
  }

  /** Runs the request if its host may send it. */
  admit(call: RemotingCall, run: () => NowOrLater<RemotingAnswer>): NowOrLater<RemotingAnswer> {
    const { nodeApi, gate, hosts, options } = this.#listener;
    const { channel, request } = call;
    const sender = senderOf(request, nodeApi.state());
    if (sender === null) return run();
    const objection = this.#objection(sender, channel.host);
    const secret = brokerSecretOf(options.signatures, request);
    if (objection !== null && (secret === null || !isSignedWith(request, secret))) {
      // A node that is behind may not know the broker yet, or the tier's feature level.
      if (!gate.isCurrent())
        return gate
          .whenCurrent()
          .then((isCurrent) => (isCurrent ? this.admit(call, run) : notCurrent(request.code)));
      if (!admitsEveryHost(nodeApi.state())) {
        // A connection that was reset before the node accepted it has no address, which says nothing against its host.
        if (channel.host !== '') this.#ports.onRefusedHost(channel.host, objection);
        return failure(RESPONSE.noPermission, `${options.self} refused ${channel.host}: ${objection}`);
      }
    }
    if (sender.isPeriodic) {
      hosts.noteContact(sender, channel, KEY_DIGEST.exec(textIn(request.fields, 'keyDigest'))?.[0] ?? null);
      // A broker with an account needs no stored host.
      if (secret === null && this.#isWorthStoring(sender, channel.host)) this.#inherit(sender, channel.host);
    }
    return run();
  }

  /** Why the host may not send this request, and what to do about that. Null if it may. */
  #objection(sender: ClaimedBroker, host: string): string | null {
    const { hosts } = this.#listener;
    const { name, address } = sender;
    if (hosts.hostsOf(sender).includes(host)) return null;
    if (!this.#ports.mayJoin(host) && !hosts.isHostOfSet(name, host))
      return `it is no host of broker set ${name}. If it is a broker's host or NAT gateway, add it to rocketmq.brokerRanges on every node. List your other brokers there too, because a node connects to none outside that list`;
    const liveHost = hosts.isKnown(sender) ? hosts.liveHostOf(sender) : null;
    if (liveHost === null) return null;
    return `it acts as broker ${address} of ${name}, which is connected from ${liveHost}. If it is another broker, correct its brokerIP1. If it is the same one, list the nodes' own addresses in its namesrvAddr and controllerAddr`;
  }

  /** A known broker outside the ranges would be refused after its own restart, or behind NAT after this node's. */
  #isWorthStoring(sender: ClaimedBroker, host: string): boolean {
    const { nodeApi, gate, hosts } = this.#listener;
    if (this.#ports.mayJoin(host) || admitsEveryHost(nodeApi.state()) || !gate.isCurrent()) return false;
    return hosts.isKnown(sender) && !hosts.storedHostsOf(sender).includes(host);
  }

  #inherit({ name, address }: ClaimedBroker, host: string): void {
    if (this.#inheriting.has(address)) return;
    this.#inheriting.set(address, true);
    void propose(this.#listener, { type: 'brokerSet.inheritHost', name, address, host }).then((done) => {
      if (done.ok || done.refusal.code !== 'limitReached') this.#inheriting.delete(address);
    });
  }
}
