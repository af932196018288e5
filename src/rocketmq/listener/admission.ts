/** Accepts a broker's request only from that broker's host, and decides which new hosts may join. */
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { admitsEveryHost } from '../../core/state/rocketmq/inherited-hosts.ts';
import { RESPONSE } from '../wire/codes.ts';
import { failure, type RemotingAnswer } from './answer.ts';
import { notCurrent, propose } from './asking.ts';
import type { NowOrLater, RemotingCall, RocketmqListenerView } from './command.ts';
import type { RocketmqListenerPorts } from './ports.ts';
import { type Sender, senderOf } from './senders.ts';
import { isSignedAsBroker } from './signatures.ts';

type Ports = Pick<RocketmqListenerPorts, 'mayJoin' | 'onRefusedHost'>;

const keyOf = ({ name, address }: Sender, host: string): string => `${name} ${address} ${host}`;

export class Admission {
  readonly #listener: RocketmqListenerView;
  readonly #ports: Ports;
  /** The brokers' hosts that this node has met during the upgrade from 0.6.0, until they are committed. */
  readonly #toInherit = new BoundedMap<string, 'waiting' | 'proposed'>(LIMITS.brokersTracked);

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
    if (objection !== null && !isSignedAsBroker(options.signatures, request)) {
      // A node that is behind may not know the broker yet, or the tier's feature level.
      if (!gate.isCurrent())
        return gate
          .whenCurrent()
          .then((isCurrent) => (isCurrent ? this.admit(call, run) : notCurrent(request.code)));
      if (!admitsEveryHost(nodeApi.state())) {
        this.#ports.onRefusedHost(channel.host, objection);
        return failure(RESPONSE.noPermission, `${options.self} refused ${channel.host}: ${objection}`);
      }
    }
    hosts.noteHost(sender, channel);
    this.#inherit(sender, channel.host);
    return run();
  }

  /** Why the host may not send this request, and what to do about that. Null if it may. */
  #objection(sender: Sender, host: string): string | null {
    const { hosts } = this.#listener;
    const { name, address, action } = sender;
    if (hosts.hostsOf(sender).includes(host) || this.#toInherit.has(keyOf(sender, host))) return null;
    if (!this.#ports.mayJoin(host) && !hosts.isHostOfSet(name, host))
      return `it is no host of broker set ${name}. If it is a broker's host or NAT gateway, add it to rocketmq.brokerRanges on every node`;
    if (!hosts.isKnown(sender)) return null;
    if (action !== null) return `only the host of broker ${address} of ${name} may ${action}`;
    return hosts.isHeardDirectly(sender)
      ? `it claims to be broker ${address} of ${name}, which is running at that address. Correct its brokerIP1`
      : null;
  }

  /** The tier has to store these hosts, because it forgets a broker with a fixed role when that broker stops. */
  #inherit(sender: Sender, host: string): void {
    const { nodeApi, gate, hosts } = this.#listener;
    const key = keyOf(sender, host);
    if (admitsEveryHost(nodeApi.state())) {
      if (gate.isCurrent() && hosts.isKnown(sender) && !this.#ports.mayJoin(host))
        this.#toInherit.set(key, 'waiting');
      return;
    }
    if (this.#toInherit.get(key) !== 'waiting') return;
    this.#toInherit.set(key, 'proposed');
    const { name, address } = sender;
    void propose(this.#listener, { type: 'brokerSet.inheritHost', name, address, host }).then((done) => {
      if (done.ok || done.refusal.code === 'limitReached') this.#toInherit.delete(key);
      else this.#toInherit.set(key, 'waiting');
    });
  }
}
