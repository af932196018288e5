/**
 * Decides whether a node is at rest, which it is unless it was recently given work that ticks drive. A node at rest ticks a
 * fifth as often, so routine traffic must not count as such work.
 */
import type { BrokerHeard, BrokerPulse } from '../failover/rocketmq/evidence.ts';
import type { ClientRequest } from '../leader/requests.ts';
import type { Command } from '../state/command.ts';
import type { MetadataState } from '../state/state.ts';
import type { NodeInput, PeerMessage } from './ports.ts';

/** How long a node keeps the short interval between ticks after it was given work. */
const BUSY_FOR_MS = 3_000;
/**
 * A node at rest notices up to half a second later that a RocketMQ broker's registration has expired. That is negligible only for a
 * timeout of at least this length. A broker that sends no heartbeats has one of two minutes.
 */
const LONG_TIMEOUT_MS = 60_000;

/** Whether the command only changes the routes, and no tick has to follow it soon. */
const isRoutineCommand = (command: Command): boolean =>
  command.type === 'registration.putTopics' ||
  (command.type === 'registration.set' && command.timeoutMs >= LONG_TIMEOUT_MS);

function isRoutineRequest(request: ClientRequest): boolean {
  switch (request.type) {
    case 'readBarrier':
    case 'streamAlerts':
    case 'sampledAlerts':
      return true;
    case 'propose':
      return isRoutineCommand(request.command);
    default:
      return false;
  }
}

function isRoutineMessage(sent: PeerMessage): boolean {
  if (sent.kind === 'forward') return isRoutineRequest(sent.request);
  return sent.kind !== 'raft' || sent.message.type === 'append' || sent.message.type === 'appendReply';
}

const isRoutineContact = (
  { what, address }: BrokerHeard | BrokerPulse,
  { registrations }: MetadataState,
): boolean => what === 'registered' && (registrations.get(address)?.timeoutMs ?? 0) >= LONG_TIMEOUT_MS;

function isRoutineInput(input: NodeInput, state: MetadataState): boolean {
  switch (input.kind) {
    case 'peer':
      return isRoutineMessage(input.message);
    case 'request':
      return isRoutineRequest(input.request);
    case 'broker':
      return isRoutineContact(input.heard, state);
    default:
      return input.kind !== 'handOver';
  }
}

export class Rest {
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  noteInput(input: NodeInput, state: MetadataState, nowMs: number): void {
    if (!isRoutineInput(input, state)) this.#busyUntilMs = nowMs + BUSY_FOR_MS;
  }

  /** `command` is null for the empty entry with which a leader begins its term. */
  noteApplied(command: Command | null, nowMs: number): void {
    if (command === null || !isRoutineCommand(command)) this.#busyUntilMs = nowMs + BUSY_FOR_MS;
  }

  isBusy(nowMs: number): boolean {
    return nowMs < this.#busyUntilMs;
  }
}
