/** The receiver of the operators' webhook. The judge counts an alert only once it has arrived here. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { z } from 'zod';
import { HOLDERS } from './layout.ts';
import type { PagerCall } from './timeline.ts';

const bodySchema = z.object({
  type: z.string(),
  data: z.object({
    id: z.string(),
    name: z.string(),
    severity: z.string(),
    group: z.string().optional(),
    message: z.string(),
  }),
});

type ReceivedCall = Omit<PagerCall, 'atMs'>;

export type Pager = {
  readonly url: string;
  /** Calls from these addresses get no answer, and are not recorded. */
  readonly cutOff: Set<string>;
  /** Gets each call about a critical alert, and not its copies. */
  onCall: (call: ReceivedCall) => void;
  close(): Promise<void>;
};

function callOf({ type, data }: z.infer<typeof bodySchema>): ReceivedCall {
  const { id, name, message } = data;
  // The page about a lost IDC also stands for the groups that it lists as stopped.
  const listed = /Taking no writes: [^.]*/.exec(message)?.[0] ?? '';
  return {
    id,
    name,
    isRaised: type !== 'alert.cleared',
    // The id of an alert about a node or an IDC ends with that name.
    about: (data.group ?? id).split('/').at(-1) ?? '',
    stopped: HOLDERS.filter((holder) => listed.includes(holder)),
    message,
  };
}

export async function startPager(address: string): Promise<Pager> {
  const server = createServer().listen(0, address);
  await once(server, 'listening');
  const pager: Pager = {
    url: `http://${address}:${(server.address() as AddressInfo).port}/pager`,
    cutOff: new Set(),
    onCall: () => undefined,
    close: async () => server.close().closeAllConnections(),
  };
  const seenKeys = new Set<string>();
  server.on('request', async (request, response) => {
    if (pager.cutOff.has(request.socket.remoteAddress ?? '')) return;
    // A fault may kill the node in the middle of its call.
    const received = await json(request).catch(() => null);
    if (received === null) return;
    const body = bodySchema.parse(received);
    const key = String(request.headers['webhook-id']);
    if (body.data.severity === 'critical' && !seenKeys.has(key)) pager.onCall(callOf(body));
    seenKeys.add(key);
    response.writeHead(204).end();
  });
  return pager;
}
