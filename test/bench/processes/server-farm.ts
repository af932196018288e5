/** One process of a server farm (`fleet/farm.ts`): some hundred groups of model servers, each behind its own port. */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import { TcpServers } from '../../simulation/redis/tcp/tcp-servers.ts';
import { eventually } from '../../support/eventually.ts';
import { answerQuestions } from './forked.ts';

const question = z.discriminatedUnion('ask', [
  /** Answered once every slave has its link up. */
  z.strictObject({
    ask: z.literal('open'),
    ip: z.string(),
    servers: z.array(z.strictObject({ port: z.int(), site: z.string(), fileText: z.string() })),
  }),
  z.strictObject({ ask: z.literal('kill'), port: z.int() }),
  z.strictObject({ ask: z.literal('start'), port: z.int() }),
  z.strictObject({ ask: z.literal('isolate'), site: z.string().nullable() }),
]);

export type FarmQuestion = z.infer<typeof question>;

let opened: TcpServers | null = null;

async function carryOut(asked: FarmQuestion): Promise<unknown> {
  if (asked.ask === 'open') opened = new TcpServers(asked.ip);
  const servers = must(opened, 'the farm is open');
  switch (asked.ask) {
    case 'open':
      for (const { port, site, fileText } of asked.servers) await servers.add(port, site, fileText);
      return eventually('every slave has its link up', () => servers.areLinked());
    case 'kill':
      return servers.kill(asked.port);
    case 'start':
      return servers.start(asked.port);
    case 'isolate':
      return servers.isolate(asked.site);
  }
}

answerQuestions(question, async (asked) => {
  await carryOut(asked);
  return 'done';
});
