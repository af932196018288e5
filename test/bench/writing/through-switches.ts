/**
 * A client of Redis Sentinel for many masters. With ioredis's own support each master would have a subscription at every
 * Sentinel, and each announcement would go to all of them. This client subscribes once, changes to a new master as soon as
 * any Sentinel announces it, and asks the first Sentinel again after a failed write.
 */
import { Redis } from 'ioredis';
import { type Address, writeAndWait } from './through-sentinel.ts';
import type { WritingClient } from './writing-client.ts';

const COMMAND_TIMEOUT_MS = 5_000;

const connect = (address: Address, options: { readonly retryStrategy?: null } = {}): Redis =>
  new Redis({
    ...address,
    protocol: 2,
    enableReadyCheck: false,
    disableClientInfo: true,
    disconnectTimeout: 0,
    commandTimeout: COMMAND_TIMEOUT_MS,
    ...options,
  }).on('error', () => undefined);

export function clientThroughSwitches(sentinels: readonly Address[], waitCount: number): WritingClient {
  const [nearest] = sentinels;
  if (nearest === undefined) throw new Error('there is at least one Sentinel');
  const asking = connect(nearest);
  const masters = new Map<string, Redis>();
  const point = (name: string, host: string, port: number): Redis => {
    const known = masters.get(name);
    if (known?.options.host === host && known.options.port === port && known.status !== 'end') return known;
    // This fails the write that waits at the old master.
    known?.disconnect();
    const master = connect({ host, port }, { retryStrategy: null });
    masters.set(name, master);
    return master;
  };
  const lookUp = async (name: string): Promise<Redis | null> => {
    const before = masters.get(name);
    const address = await asking.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name).catch(() => null);
    if (masters.get(name) !== before) return masters.get(name) ?? null;
    return Array.isArray(address) ? point(name, String(address[0]), Number(address[1])) : null;
  };
  const subscribers = sentinels.map((sentinel) => {
    const subscriber = connect(sentinel).on('message', (_channel: string, message: string) => {
      const [name = '', , , host = '', port] = message.split(' ');
      point(name, host, Number(port));
    });
    subscriber.on('ready', () => void subscriber.subscribe('+switch-master').catch(() => undefined));
    return subscriber;
  });
  let turn = 0;
  return {
    write: async (name, message) => {
      const master = masters.get(name) ?? (await lookUp(name));
      if (master === null) return 'refused';
      turn += 1;
      const written = await writeAndWait(master, { name, turn, waitCount }, message);
      // A master that was announced meanwhile needs no lookup.
      if (written !== 'acknowledged' && masters.get(name) === master) await lookUp(name);
      return written;
    },
    close: async () => {
      for (const client of [asking, ...subscribers, ...masters.values()]) client.disconnect();
    },
  };
}
