/**
 * Commands that somebody sends to a server without pollux, as the administrator of the servers. They arrive late where
 * the server stands still, even if their sender has stopped waiting.
 */
import { ModelClient } from '../redis/model-connections.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { ADMIN, type BrokerTier } from './broker-tier.ts';

const HAND_MS = 1_000;

/** An address that nothing in a run connects to. */
const ELSEWHERE = '127.0.0.2';
/** Fewer than are connected to any server of a running group. */
const FEW_CLIENTS = '1';

const REFUSALS = {
  bind: ['CONFIG', 'SET', 'bind', ELSEWHERE],
  maxclients: ['CONFIG', 'SET', 'maxclients', FEW_CLIENTS],
} as const;

const ADMISSIONS = {
  bind: ['CONFIG', 'SET', 'bind', '127.0.0.1'],
  maxclients: ['CONFIG', 'SET', 'maxclients', '10000'],
} as const;

/** One order, on a connection of its own. */
export function orderByHand(
  { ground }: Pick<BrokerTier, 'ground'>,
  server: ModelServer,
  command: readonly string[],
): void {
  const client = new ModelClient(ground, server, server.place, 'clients', (refusal) => {
    if (refusal !== null) return;
    client.send([['AUTH', ADMIN.username, ADMIN.password], command], HAND_MS, () => client.close());
  });
}

/** Keeps the connection that closes the listener, since no new one could open it again. */
export function refuseFreshByHand(
  { ground }: Pick<BrokerTier, 'ground'>,
  server: ModelServer,
  by: keyof typeof REFUSALS,
  forMs: number,
): void {
  const client = new ModelClient(ground, server, server.place, 'clients', (refusal) => {
    if (refusal !== null) return;
    client.send([['AUTH', ADMIN.username, ADMIN.password], REFUSALS[by]], HAND_MS, () => undefined);
    server.refusesNewClients = true;
    ground.after(forMs, () => {
      server.refusesNewClients = false;
      client.send([ADMISSIONS[by]], HAND_MS, () => client.close());
    });
  });
}
