/** Both ends of a TCP echo, with which `bench delay-proxy` times the links between sites. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { z } from 'zod';
import { answerQuestions } from './forked.ts';

/** Each end has a network namespace of its own, so the port is free. */
const PORT = 7_007;

const question = z.discriminatedUnion('ask', [
  z.strictObject({ ask: z.literal('listen'), host: z.string() }),
  /** Sends `count` messages one after the other. The answer is the time of each echo in milliseconds. */
  z.strictObject({ ask: z.literal('time'), host: z.string(), count: z.int(), bytes: z.int() }),
]);

async function timeEchoes(host: string, count: number, bytes: number): Promise<number[]> {
  const socket = connect({ host, port: PORT, noDelay: true });
  await once(socket, 'connect');
  const message = Buffer.alloc(bytes);
  const timesMs: number[] = [];
  for (let sent = 1; sent <= count; sent += 1) {
    const startedMs = performance.now();
    socket.write(message);
    while (socket.bytesRead < sent * bytes) await once(socket, 'data');
    timesMs.push(performance.now() - startedMs);
  }
  await once(socket.end(), 'close');
  return timesMs;
}

answerQuestions(question, async (asked) => {
  if (asked.ask === 'time') return timeEchoes(asked.host, asked.count, asked.bytes);
  const server = createServer({ noDelay: true }, (socket) => socket.pipe(socket));
  await once(server.listen(PORT, asked.host), 'listening');
  return true;
});
