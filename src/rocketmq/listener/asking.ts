/**
 * Submits requests of commands to the node. Callers cut their connection after three seconds, which ends everything else
 * that is under way on it. So they get an answer before that, if need be that the change is still under way. The node
 * carries on, and the next attempt finds the change done.
 */
import type { BrokerSetRequest, ClientReply, ClientRequest } from '../../core/context/requests.ts';
import { InvariantError } from '../../core/primitives/assert.ts';
import { accepted, type RefusalCode, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import { RESPONSE } from '../wire/codes.ts';
import { type Answer, failure } from './answer.ts';
import type { Call, ListenerView, Run } from './command.ts';

const WAIT_LIMIT_MS = 2_500;
/** Brokers wait much longer for the answer to a registration. */
const REGISTRATION_TIMEOUT_MS = 15_000;

const AGAIN_AFTER_MS = 100;

type Terms = { readonly patienceMs: number; readonly repeated: readonly RefusalCode[] };
const BRIEFLY: Terms = { patienceMs: WAIT_LIMIT_MS, repeated: ['noLeader'] };
const PATIENTLY: Terms = {
  patienceMs: REGISTRATION_TIMEOUT_MS,
  repeated: ['noLeader', 'notLeader', 'overloaded'],
};

type Done = { readonly changed: boolean };

const LATE = refused(
  'timedOut',
  'This takes longer than you would wait. It is still under way; ask again to see the outcome.',
);

/** Resolves once the change is applied to this node's state. */
export async function propose(listener: ListenerView, command: Command): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'propose', command, untilApplied: true }, BRIEFLY));
}

/** Registrations may be applied twice, so they are proposed again after a change of the leader. */
export async function proposeRegistration(listener: ListenerView, command: Command): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'propose', command, untilApplied: true }, PATIENTLY));
}

export async function askLeader(listener: ListenerView, request: BrokerSetRequest): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'brokerSet', request }, BRIEFLY));
}

/** Resolves once this node's state is at least as new as now. */
export async function readBarrier(listener: ListenerView): Promise<Result<null>> {
  const reply = await inTime(listener, { type: 'readBarrier' }, BRIEFLY);
  return reply.ok ? accepted(null) : reply;
}

function inTime(
  listener: ListenerView,
  request: ClientRequest,
  { patienceMs, repeated }: Terms,
): Promise<ClientReply> {
  return new Promise((resolve, reject) => {
    const cancel = listener.timers.after(patienceMs, () => resolve(LATE));
    repeat(listener, request, listener.clock.now().monotonicMs + patienceMs, repeated)
      .finally(cancel)
      .then(resolve, reject);
  });
}

/** Repeats the request between two leaders: a broker that gets an error comes back only after many seconds. */
async function repeat(
  listener: ListenerView,
  request: ClientRequest,
  untilMs: number,
  repeated: readonly RefusalCode[],
): Promise<ClientReply> {
  for (;;) {
    const reply = await listener.nodeApi.submit(request);
    const isFinal = reply.ok || !repeated.includes(reply.refusal.code);
    if (isFinal || listener.clock.now().monotonicMs + AGAIN_AFTER_MS >= untilMs) return reply;
    await new Promise<void>((resolve) => listener.timers.after(AGAIN_AFTER_MS, resolve));
  }
}

function done(reply: ClientReply): Result<Done> {
  if (!reply.ok) return reply;
  const { value } = reply;
  if (value.kind === 'committed') return accepted({ changed: true });
  if (value.kind === 'applied') return accepted({ changed: value.changed });
  throw new InvariantError(`a change was answered with ${value.kind}`);
}

const NOT_CURRENT = 'this node cannot confirm that it is current; ask another one';
const FIRST_CONTROLLER_CODE = 1000;

export const notCurrent = (code: number): Answer =>
  failure(code > FIRST_CONTROLLER_CODE ? RESPONSE.controllerNotLeader : RESPONSE.systemError, NOT_CURRENT);

function sentElsewhere({ listener, channel, request }: Call): Answer {
  if (!listener.knownBrokers.isOfBroker(channel.id)) channel.closeSoon(NOT_CURRENT);
  return notCurrent(request.code);
}

/**
 * Runs a command only while this node can confirm that its state is current. Otherwise the command waits for a moment, and
 * then the caller is sent elsewhere. The Java client asks the same server again after an error, and turns to the next one
 * only when its connection breaks. So a client's connection is closed behind the error. A broker's connection stays,
 * because a broker speaks to all servers anyway.
 */
export const whileCurrent =
  (run: Run): Run =>
  (call) => {
    if (call.listener.gate.isCurrent()) return run(call);
    return call.listener.gate
      .whenCurrent()
      .then((isCurrent) => (isCurrent ? run(call) : sentElsewhere(call)));
  };
