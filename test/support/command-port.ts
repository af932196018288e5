/** The command port of an Alibaba Sentinel client on loopback, with the commands that the nodes use. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';

type Rule = { readonly resource: string; readonly count: number; readonly limitApp: string; id?: number };

export async function openCommandPort(t: TestContext) {
  const program = {
    hostname: 'shared',
    flow: [] as Rule[],
    /** Older releases of Sentinel drop the field `id` of a rule. */
    keepsIds: true,
    seen: [] as string[],
    /** The resources that had calls in the last minute. */
    busy: [] as { resource: string; oneMinutePass?: number; oneMinuteBlock?: number }[],
  };
  const answerOf = (url: string): unknown => {
    if (url === '/basicInfo') return { machine: program.hostname };
    if (url === '/getRules?type=flow') return program.flow;
    const idle = { passQps: 0, blockQps: 0, oneMinutePass: 0, oneMinuteBlock: 0, oneMinuteException: 0 };
    if (url === '/clusterNode?type=notZero') return program.busy.map((one) => ({ ...idle, ...one }));
    return url === '/clusterNode' ? program.seen.map((resource) => ({ resource, ...idle })) : [];
  };
  const server = createServer(async (request, response) => {
    const form = new URLSearchParams(await text(request));
    if (form.get('type') === 'flow') {
      program.flow = JSON.parse(decodeURIComponent(form.get('data') ?? ''));
      if (!program.keepsIds) for (const rule of program.flow) delete rule.id;
    }
    response.end(JSON.stringify(answerOf(request.url ?? '')));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return Object.assign(program, {
    port: (server.address() as AddressInfo).port,
    flowText: (): string => program.flow.map(({ resource, count }) => `${resource}=${count}`).join(),
  });
}
