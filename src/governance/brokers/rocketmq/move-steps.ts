/**
 * The requests to brokers around a planned election. A master is closed with its setting `startAcceptSendRequestTimeStamp`:
 * until that time it answers sends with SYSTEM_ERROR. Producers retry only synchronous sends without a queue selector.
 * A topic's permission would only change routes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MoveAsk, RocketmqProbeAnswer } from '../../../core/leader/rocketmq-port.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { logEndSchema, sendStateSchema } from '../../../rocketmq/wire/messages/admin.ts';
import type { Connect } from './requests.ts';
import { awaitCopy } from './slave-copy.ts';

/** A broker reports its clock in whole seconds. */
const CLOCK_RESOLUTION_MS = 1_000;
/** The time for a send that passed the broker's check just before the closure to reach the commit log. */
const APPEND_MS = 100;
/** The longest wait for the slave. It leaves most of the closure for the election and the role change. */
const DRAIN_MS = 3_000;
/**
 * The maximum number of times that the slave has to catch up. A closed master still appends delayed messages and
 * retries, so its offset may never stop growing.
 */
const DRAIN_ROUNDS = 5;

/**
 * Reads the end offset of the commit log. The runtime information has it too, but is too costly to poll while producers
 * wait.
 */
const readLogEnd = (broker: AdminConnection) =>
  broker.read(logEndSchema, { code: ADMIN_REQUEST.getBrokerEpochCache });

/**
 * Closes the broker for `forMs` by its own clock, or opens it with 0. Returns whether it was closed before. A closure
 * that lasts longer than any that pollux sets was set by an operator, and is left unchanged.
 */
async function setClosure(broker: AdminConnection, forMs: number): Promise<Result<boolean>> {
  const state = await broker.read(sendStateSchema, { code: ADMIN_REQUEST.getRuntimeInfo });
  if (!state.ok) return state;
  const { wallMs, closedUntilWallMs } = state.value;
  const leftMs = closedUntilWallMs - wallMs;
  if (leftMs > LIMITS.masterClosedMs) return accepted(true);
  const body = Buffer.from(`startAcceptSendRequestTimeStamp=${forMs === 0 ? 0 : wallMs + forMs}\n`);
  const updated = await broker.ask({ code: ADMIN_REQUEST.updateBrokerConfig, body });
  return updated.ok ? accepted(leftMs > CLOCK_RESOLUTION_MS) : updated;
}

/** Waits until the slave has what the closed master has accepted. False if that takes too long. */
async function drain(master: AdminConnection, slave: AdminConnection): Promise<Result<boolean>> {
  const deadlineMs = performance.now() + DRAIN_MS;
  let awaited = -1n;
  for (let rounds = 0; performance.now() < deadlineMs; ) {
    await sleep(APPEND_MS);
    const [written, copied] = await Promise.all([readLogEnd(master), readLogEnd(slave)]);
    if (!written.ok) return written;
    if (!copied.ok) return copied;
    if (copied.value.maxOffset < awaited) continue;
    rounds += 1;
    if (written.value.maxOffset === awaited || rounds === DRAIN_ROUNDS) return accepted(true);
    awaited = written.value.maxOffset;
  }
  return accepted(false);
}

async function closeMaster(
  connect: Connect,
  address: string,
  slaveAddress: string,
): Promise<RocketmqProbeAnswer> {
  const drained = await connect(slaveAddress, (slave) =>
    connect(address, async (master) => {
      // Do not close a master whose log end cannot be read: the slave's copy could not be confirmed, and producers
      // would be blocked for nothing.
      const end = await readLogEnd(master);
      if (!end.ok) return end;
      const closed = await setClosure(master, LIMITS.masterClosedMs);
      return closed.ok ? drain(master, slave) : closed;
    }),
  );
  if (!drained.ok) return { kind: 'refused', error: drained.refusal.message };
  const remark = `the slave at ${slaveAddress} has not copied the last messages of its master`;
  return drained.value ? { kind: 'acknowledged' } : { kind: 'answeredError', code: 0, remark };
}

async function reopenMaster(connect: Connect, address: string): Promise<RocketmqProbeAnswer> {
  const wasClosed = await connect(address, (master) => setClosure(master, 0));
  if (!wasClosed.ok) return { kind: 'refused', error: wasClosed.refusal.message };
  return wasClosed.value
    ? { kind: 'acknowledged' }
    : { kind: 'answeredError', code: 0, remark: 'it was open' };
}

export function runMoveStep(connect: Connect, address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer> {
  switch (ask.kind) {
    case 'awaitCopy':
      return awaitCopy(connect, { slaveAddress: address, masterAddress: ask.masterAddress });
    case 'closeMaster':
      return closeMaster(connect, address, ask.slaveAddress);
    case 'reopenMaster':
      return reopenMaster(connect, address);
  }
}
