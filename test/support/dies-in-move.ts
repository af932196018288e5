/**
 * Imported into a node before anything else. It ends the node with SIGKILL at an exact point of a planned move, which no
 * signal from outside would hit on a busy machine.
 *
 * The directory `TEST_DEATHS` has a file for each master whose move is fatal, named by its port. The file holds a text. The
 * node that holds writes at that master takes the file away, and dies once it has sent that text to any Redis server.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';

const HOLD = '\r\nPAUSE\r\n';
const directory = process.env['TEST_DEATHS'] ?? '';
const { write } = Socket.prototype;
let fatal: { readonly file: string; readonly text: string } | null = null;

Socket.prototype.write = function (this: Socket, data: string | Uint8Array, ...rest: unknown[]): boolean {
  const hasRoom: boolean = Reflect.apply(write, this, [data, ...rest]);
  const text = typeof data === 'string' ? data : Buffer.from(data).toString('latin1');
  if (!text.startsWith('*')) return hasRoom;
  const file = text.includes(HOLD) ? join(directory, String(this.remotePort)) : null;
  if (file !== null && existsSync(file)) fatal = { file, text: readFileSync(file, 'utf8') };
  if (fatal !== null && text.includes(fatal.text) && existsSync(fatal.file)) {
    rmSync(fatal.file);
    // The command may still be corked.
    setImmediate(() => process.kill(process.pid, 'SIGKILL'));
  }
  return hasRoom;
};
