/**
 * Sends route requests from one address at a fixed rate, without waiting for their answers, and opens a new connection for
 * each that the node closes. Arguments: port, path, requests a second, seconds. Prints its counts as JSON.
 */
import { connect, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const CONNECTIONS = 64;
const [port, path, perSecond, seconds] = process.argv.slice(2);
const request = `GET ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`;
const counts = { sent: 0, served: 0, refused: 0 };

const open = (): Socket =>
  connect({ host: '127.0.0.1', port: Number(port), localAddress: '127.0.0.2', noDelay: true })
    .on('error', () => undefined)
    .on('data', (piece) => {
      const text = piece.toString('latin1');
      counts.served += text.split('HTTP/1.1 200').length - 1;
      counts.refused += text.split('"rateLimited"').length - 1;
    });

const sockets = Array.from({ length: CONNECTIONS }, open);
const beganMs = performance.now();
while (counts.sent < Number(perSecond) * Number(seconds)) {
  await pause(10);
  const each = Math.ceil(
    (((performance.now() - beganMs) / 1_000) * Number(perSecond) - counts.sent) / CONNECTIONS,
  );
  for (const [at, socket] of each > 0 ? sockets.entries() : []) {
    sockets[at] = socket.destroyed || socket.readableEnded ? open() : socket;
    sockets[at].write(request.repeat(each));
    counts.sent += each;
  }
}
process.stdout.write(JSON.stringify({ ...counts, tookMs: Math.round(performance.now() - beganMs) }));
for (const socket of sockets) socket.destroy();
