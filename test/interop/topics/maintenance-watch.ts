/** Observes the leader's maintenance of a Stream, through `MONITOR` at the master. */
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { TRIM_SCRIPT } from '../../../src/core/streams/trimming.ts';
import { eventually } from '../../support/eventually.ts';

const USER = 'observer';
/** A line for `redis.conf`. */
export const MONITOR_USER_LINE = `user ${USER} on >${USER} +monitor`;

/** The first of these rounds may have read the Stream before the call. */
const ROUNDS = 2;

/** Resolves once the leader has read the Stream as it is now. A round of maintenance reads a Stream, and then trims it. */
export async function awaitMaintenance(masterAddress: string, stream: string): Promise<void> {
  const { hostname, port } = new URL(`redis://${masterAddress}`);
  const socket = connect(Number(port), hostname);
  const trimCommand = [TRIM_SCRIPT, '1', stream].map((word) => JSON.stringify(word)).join(' ');
  let trims = 0;
  let failure: string | null = null;
  createInterface({ input: socket })
    .on('line', (line) => {
      if (line.startsWith('-')) failure = line;
      if (line.includes(trimCommand)) trims += 1;
    })
    .on('error', (error: Error) => {
      failure = error.message;
    });
  socket.write(`AUTH ${USER} ${USER}\r\nMONITOR\r\n`);
  try {
    await eventually(`the leader has checked ${stream}`, async () => trims >= ROUNDS || failure !== null);
    if (failure !== null) throw new Error(`MONITOR failed: ${failure}`);
  } finally {
    socket.destroy();
  }
}
