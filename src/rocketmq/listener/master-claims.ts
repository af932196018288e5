/**
 * Keeps a second broker that registers as id 0 from taking the route of a living master. At a stock name server the two
 * would take turns, and their messages would end up in two logs.
 *
 * A real change of master looks the same at first: the new leader of a DLedger group may register before the old one has
 * stepped down. So the claim waits for a while, and goes ahead once the holder has given up id 0 or has stopped answering.
 */
import { hasAnswered } from '../../core/leader/rocketmq-port.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { judgeRegistration, type RegistrationHead } from '../../core/state/rocketmq/registration-rules.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { RocketmqListenerPorts } from './ports.ts';

/** How long a claim waits. A broker that has given up by then is registered all the same. */
export const CLAIM_WAIT_MS = 10_000;
const LOOK_EVERY_MS = 250;
/** A holder that does not answer within this time counts as dead. */
const PROBE_TIMEOUT_MS = 3_000;
/** Claims that wait at once. Further ones are refused at once. */
const CLAIMS_WAITING = 64;

/** The address of the master that this registration would displace without an election; null if there is none. */
function displacedBy(state: MetadataState, head: RegistrationHead): string | null {
  const { name, address, brokerId, dataVersion } = head;
  const holder =
    brokerId === 0 ? state.registrations.get(state.namedSets.get(name)?.addresses.get(0) ?? '') : undefined;
  if (holder === undefined || holder.address === address || !judgeRegistration(state, head, null).ok)
    return null;
  // Under stock controllers the state version is the master epoch. A later one was elected, even if the holder lives.
  const held = holder.dataVersion.stateVersion;
  return held > 0 && dataVersion.stateVersion > held && !state.brokerSets.has(name) ? null : holder.address;
}

type Ports = Pick<RocketmqListenerPorts, 'nodeApi' | 'clock' | 'timers' | 'brokers'>;

export class MasterClaims {
  readonly #ports: Ports;
  #waiting = 0;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Whether the registration may be committed. It returns no promise unless it claims the id of another master. */
  judge(head: RegistrationHead): Result<null> | Promise<Result<null>> {
    const holder = this.#ports.brokers === undefined ? null : displacedBy(this.#ports.nodeApi.state(), head);
    if (holder === null) return accepted(null);
    const taken = refused(
      'brokerIdTaken',
      `${holder} is the living master of ${head.name}. Stop it first, or give ${head.address} another brokerName or brokerId.`,
      { field: 'brokerId' },
    );
    return this.#waiting >= CLAIMS_WAITING
      ? taken
      : this.#await(head).then((isFree) => (isFree ? accepted(null) : taken));
  }

  /** Only the leader probes the holder. A follower that cannot reach it, such as the witness, would take it for dead. */
  async #await(head: RegistrationHead): Promise<boolean> {
    const { nodeApi, clock, timers, brokers } = this.#ports;
    this.#waiting += 1;
    try {
      for (const untilMs = clock.now().monotonicMs + CLAIM_WAIT_MS; clock.now().monotonicMs < untilMs; ) {
        const holder = displacedBy(nodeApi.state(), head);
        if (holder === null) return true;
        const isLeader = nodeApi.status().role === 'leader';
        const answer = isLeader ? await brokers?.ask(holder, { kind: 'probe' }, PROBE_TIMEOUT_MS) : undefined;
        if (answer !== undefined && !hasAnswered(answer)) return true;
        await new Promise<void>((resolve) => timers.after(LOOK_EVERY_MS, resolve));
      }
      return false;
    } finally {
      this.#waiting -= 1;
    }
  }
}
