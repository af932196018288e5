/**
 * A client of the example broker in one IDC. It writes to the master of the newest route that any node gave it, and keeps
 * that route while no node answers. It reports to its parent as `idc-client.ts` does.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { RouteAnswer } from '../../../src/contract/routes.ts';
import { type ClientNews, clientTaskSchema, monotonicMs } from '../client-messages.ts';

const WRITE_EVERY_MS = 20;
const WRITE_TIMEOUT_MS = 1_000;
const ROUTE_EVERY_MS = 100;

const { nodes, idc, topic } = clientTaskSchema.parse(JSON.parse(process.argv[2] ?? ''));
let route: RouteAnswer['groups'][number] | undefined;

async function follow(node: string): Promise<void> {
  for (;;) {
    const signal = AbortSignal.timeout(WRITE_TIMEOUT_MS);
    const answer = await fetch(`${node}/v1/routes/${topic}?idc=${idc}`, { signal })
      .then((response) => response.json() as Promise<Partial<RouteAnswer>>)
      .catch(() => null);
    const [group] = answer?.groups ?? [];
    if (group?.master != null && group.epoch >= (route?.epoch ?? 0)) route = group;
    await pause(ROUTE_EVERY_MS);
  }
}

async function write(body: string): Promise<void> {
  const address = route?.master?.address;
  if (route === undefined || address === undefined) return;
  const { group, epoch } = route;
  const sentMs = monotonicMs();
  const signal = AbortSignal.timeout(WRITE_TIMEOUT_MS);
  const answer = await fetch(`http://${address}/append`, { method: 'POST', body, signal }).catch(() => null);
  await answer?.body?.cancel();
  const news: ClientNews = {
    acknowledged: answer?.status === 200 ? [[body, group, epoch, sentMs, monotonicMs()]] : [],
    handled: [],
    unknown: Number(answer?.status !== 200),
    refused: 0,
  };
  process.send?.(news);
}

process.once('disconnect', () => process.exit(0));
process.once('message', () => process.exit(0));
for (const node of nodes) void follow(node);
for (let sent = 1; ; sent += 1) {
  await write(`${idc}-${sent}`);
  await pause(WRITE_EVERY_MS);
}
