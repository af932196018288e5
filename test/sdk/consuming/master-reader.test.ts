/** Lines to a real server that are slow or break. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { CONSUMER_LIMITS } from '../../../src/sdk/consuming/limits.ts';
import { TakeSize } from '../../../src/sdk/consuming/take-size.ts';
import { eventually } from '../../support/eventually.ts';
import { routeGroup } from '../fake-node.ts';
import { startStage } from './member-stage.ts';

/** A line to a server that carries 10 kB of answers every 50 ms on each connection. */
async function slowLine(t: TestContext, port: number): Promise<string> {
  const line = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    const timer = setInterval(() => {
      const chunk = upstream.read(Math.min(10_000, upstream.readableLength) || undefined);
      if (chunk !== null) client.write(chunk);
    }, 50);
    const end = (): void => {
      clearInterval(timer);
      client.destroy();
      upstream.destroy();
    };
    for (const socket of [client, upstream]) socket.on('error', end).on('close', end);
    client.pipe(upstream);
  }).listen(0, '127.0.0.1');
  t.after(() => void line.close());
  await once(line, 'listening');
  const address = line.address();
  return typeof address === 'object' ? `127.0.0.1:${address?.port}` : address;
}

test('messages arrive although each takes longer than a master may be silent', async (t) => {
  const { server, join, write, reroute, pending } = await startStage(t);
  await write(...['a', 'b', 'c', 'd'].map((body) => body.padEnd(250_000)));
  reroute({}, { groups: [routeGroup('a', await slowLine(t, server.port))] });
  const member = join({ times: { answerMs: 500, renewMs: 500 } });
  await eventually('all have arrived', () => new Set(member.seen.map(({ id }) => id)).size === 4);
  await eventually('all are acknowledged', async () => (await pending()) === 0);
});

test('the size of takes follows the line', () => {
  const { fewest, growth, most } = CONSUMER_LIMITS.bytesPerTake;
  const size = new TakeSize(1_000);
  const after = (bytes: number, durationMs: number): number => {
    size.note(bytes, durationMs);
    return size.bytes;
  };
  assert.deepEqual(
    [after(fewest, 1), after(most, 1), after(10, 900), after(most, 8_000), after(0, 2_000)],
    [growth * fewest, most, most, most / 8, fewest],
  );
});

test('connections that work and then fail again and again are a problem', async (t) => {
  const { client, join, write, renewed } = await startStage(t);
  await write('a');
  const member = join();
  await member.sees(1);
  for (let round = 0; round < CONSUMER_LIMITS.repeatedFailures.count; round += 1) {
    await renewed();
    assert.deepEqual(member.detailsOf('brokerUnreachable'), []);
    await client.client('KILL', 'USER', 'w-1');
  }
  assert.match(await member.hears('brokerUnreachable'), /interrupted 3 times/);
});
