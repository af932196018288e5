/**
 * Submits the listener's requests to the node. RocketMQ's callers close their connection after three seconds,
 * which fails all their other requests on it. So they always get an answer before that, if necessary an error
 * which says that the change is still in progress. The node carries on, and the caller's retry finds the
 * change done.
 */
import type { BrokerSetRequest, ClientReply, ClientRequest } from '../../core/leader/requests.ts';
import { InvariantError } from '../../core/primitives/assert.ts';
import { accepted, type RefusalCode, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import { RESPONSE } from '../wire/codes.ts';
import { failure, type RemotingAnswer } from './answer.ts';
import type { RemotingCall, RocketmqListenerView, Run } from './command.ts';

const WAIT_LIMIT_MS = 2_500;
/** Brokers wait much longer for the answer to a registration. */
const REGISTRATION_TIMEOUT_MS = 15_000;

const AGAIN_AFTER_MS = 100;

type Terms = { readonly timeoutMs: number; readonly repeated: readonly RefusalCode[] };
const SHORT_WAIT: Terms = { timeoutMs: WAIT_LIMIT_MS, repeated: ['noLeader'] };
const LONG_WAIT: Terms = {
  timeoutMs: REGISTRATION_TIMEOUT_MS,
  repeated: ['noLeader', 'notLeader', 'overloaded'],
};

type Done = { readonly changed: boolean };

const LATE = refused(
  'timedOut',
  'This takes longer than you would wait. It is still under way; ask again to see the outcome.',
);

/** Resolves once the change is applied to this node's state. */
export async function propose(listener: RocketmqListenerView, command: Command): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'propose', command, untilApplied: true }, SHORT_WAIT));
}

/** Like `propose`, but waits longer, and proposes again after a change of leader, as registrations are idempotent. */
export async function proposeRegistration(
  listener: RocketmqListenerView,
  command: Command,
): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'propose', command, untilApplied: true }, LONG_WAIT));
}

export async function askLeader(
  listener: RocketmqListenerView,
  request: BrokerSetRequest,
): Promise<Result<Done>> {
  return done(await inTime(listener, { type: 'brokerSet', request }, SHORT_WAIT));
}

/** Resolves once this node has applied everything that was committed before the call. */
export async function readBarrier(listener: RocketmqListenerView): Promise<Result<null>> {
  const reply = await inTime(listener, { type: 'readBarrier' }, SHORT_WAIT);
  return reply.ok ? accepted(null) : reply;
}

function inTime(
  listener: RocketmqListenerView,
  request: ClientRequest,
  { timeoutMs, repeated }: Terms,
): Promise<ClientReply> {
  return new Promise((resolve, reject) => {
    const cancel = listener.timers.after(timeoutMs, () => resolve(LATE));
    repeat(listener, request, listener.clock.now().monotonicMs + timeoutMs, repeated)
      .finally(cancel)
      .then(resolve, reject);
  });
}

/**
 * Retries the request during a leader election, because a broker that gets an error retries only after many
 * seconds.
 */
async function repeat(
  listener: RocketmqListenerView,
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

export const notCurrent = (code: number): RemotingAnswer =>
  failure(code > FIRST_CONTROLLER_CODE ? RESPONSE.controllerNotLeader : RESPONSE.systemError, NOT_CURRENT);

function sentElsewhere({ listener, channel, request }: RemotingCall): RemotingAnswer {
  if (!listener.knownBrokers.isOfBroker(channel.id)) channel.closeSoon(NOT_CURRENT);
  return notCurrent(request.code);
}

/**
 * Runs a command only while this node can confirm that its state is current. Otherwise the command waits for
 * a moment, and then the caller is sent elsewhere. The Java client retries the same server after an error,
 * and moves to the next one only when its connection breaks. So a client's connection is closed after the
 * error. A broker's connection stays open, because a broker talks to all servers anyway.
 */
export const whileCurrent =
  (run: Run): Run =>
  (call) => {
    if (call.listener.gate.isCurrent()) return run(call);
    return call.listener.gate
      .whenCurrent()
      .then((isCurrent) => (isCurrent ? run(call) : sentElsewhere(call)));
  };
