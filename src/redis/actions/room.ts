/**
 * Lets a connection into a server that is at `maxclients`, by raising the limit briefly ("opening a room"). Freeing
 * a slot instead would cost an application its connection, and another client would take the slot first.
 *
 * Meanwhile the name of a disabled user records the original and the raised limit. So if this node dies, the next
 * leader can restore the original.
 */

import type { ControlOutcome } from '../../core/promotion/control.ts';
import { isPolluxUser, ROOM_MARK_PREFIX } from '../access-rules.ts';
import { type ClientEntry, killCommand, listClients } from '../client-list.ts';
import type { ControlConnection } from '../control-connection.ts';
import { isTurnedAway } from '../dial-failures.ts';
import { setCommand } from '../managed-settings.ts';
import { type ActionStep, failed, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import type { ActionContext } from './context.ts';

/**
 * How much is added to `maxclients`. Clients that were turned away reconnect too, so a few slots would not be
 * enough.
 */
const FURTHER_PLACES = 1_000;

/**
 * How many client slots are freed for slaves and writers if a server is at `maxclients` when it is promoted: a
 * fraction of `maxclients`, with a minimum.
 */
const FREED = { share: 0.1, least: 16 } as const;

type Room = { readonly limit: number; readonly raised: number };

const markOf = ({ limit, raised }: Room): string => `${ROOM_MARK_PREFIX}${limit}-${raised}`;
const MARK = new RegExp(`^${ROOM_MARK_PREFIX}(\\d{1,10})-(\\d{1,10})$`);

const setLimit = (session: ControlConnection, limit: number) =>
  session.ask(setCommand([['maxclients', String(limit)]]));

async function readLimit(session: ControlConnection): Promise<ActionStep<number>> {
  const settings = await readSettings(session, ['maxclients']);
  return settings.ok ? taken(Number(settings.value.get('maxclients'))) : settings;
}

/** Restores the limit, unless an operator has changed it meanwhile. Returns the limit now in force. */
async function closeRoom(session: ControlConnection, room: Room): Promise<ActionStep<number>> {
  const current = await readLimit(session);
  if (!current.ok) return current;
  const isRaised = current.value === room.raised;
  const lowered = isRaised ? await setLimit(session, room.limit) : current;
  const unmarked = lowered.ok ? await session.ask(['ACL', 'DELUSER', markOf(room)]) : lowered;
  return unmarked.ok ? taken(isRaised ? room.limit : current.value) : unmarked;
}

/** Restores a `maxclients` that an interrupted action has left raised. */
export async function closeRoomLeftOpen(session: ControlConnection): Promise<ActionStep<unknown>> {
  const users = await session.listUsers();
  if (!users.ok) return users;
  const [, limit, raised] = users.value.flatMap((name) => MARK.exec(name) ?? []);
  return limit === undefined ? users : closeRoom(session, { limit: Number(limit), raised: Number(raised) });
}

async function openRoom(
  context: ActionContext,
  session: ControlConnection,
  room: Room,
): Promise<ActionStep<Room>> {
  const marked = context.target.marksRoom
    ? await session.ask(['ACL', 'SETUSER', markOf(room), 'off'])
    : taken(null);
  const set = marked.ok ? await setLimit(session, room.raised) : marked;
  if (set.ok) return taken(room);
  await closeRoom(session, room);
  // The error names the highest value that the server's limit of open files allows.
  const most = Number(/try with (\d+)/.exec(set.detail)?.[1]);
  const isFirstTry = room.raised === room.limit + FURTHER_PLACES;
  return isFirstTry && most > room.limit && most < room.raised
    ? openRoom(context, session, { ...room, raised: most })
    : set;
}

/** Kills the newest application connections beyond the limit, among those that `mayEnd` allows. */
async function endSurplus(
  session: ControlConnection,
  limit: number,
  mayEnd: (client: ClientEntry) => boolean,
): Promise<ActionStep<unknown>> {
  const clients = await listClients(session);
  if (!clients.ok) return clients;
  const newcomers = clients.value.filter(
    (client) => mayEnd(client) && !isPolluxUser(client.user) && !/[MS]/.test(client.flags),
  );
  const surplus = newcomers.reverse().slice(0, Math.max(0, clients.value.length - limit));
  return session.transact(surplus.map(killCommand));
}

/** Keeps `maxclients` raised until `enter` has finished. */
export async function withRoom(
  context: ActionContext,
  session: ControlConnection,
  enter: () => Promise<void>,
): Promise<ActionStep<unknown>> {
  const tidied = await closeRoomLeftOpen(session);
  if (!tidied.ok) return tidied;
  const [limit, before] = await Promise.all([readLimit(session), listClients(session)]);
  if (!limit.ok) return limit;
  if (!before.ok) return before;
  const room = await openRoom(context, session, { limit: limit.value, raised: limit.value + FURTHER_PLACES });
  if (!room.ok) return room;
  await enter();
  const inForce = await closeRoom(session, room.value);
  const newestId = before.value.reduce((newest, { id }) => Math.max(newest, id), 0);
  return inForce.ok ? endSurplus(session, inForce.value, ({ id }) => id > newestId) : inForce;
}

/**
 * Runs `promote`, and frees client slots if needed. A slave that read-only clients have filled to `maxclients`
 * would turn away slaves and writers once it is the master. So its newest clients are disconnected right after the
 * promotion, before the new master is announced. The client count is pipelined with the reads of `promote`, and
 * costs no round trip.
 */
export async function withPlacesFreed(
  context: ActionContext,
  promote: () => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const [fields, outcome] = await Promise.all([session.value.info(['clients']), promote()]);
  if (!fields.ok || outcome.kind !== 'done') return outcome;
  const limit = Number(fields.value.get('maxclients'));
  if (limit - Number(fields.value.get('connected_clients')) < FREED.least) {
    const kept = limit - Math.max(FREED.least, Math.ceil(limit * FREED.share));
    await endSurplus(session.value, kept, ({ user }) => user !== context.settings.adminUsername);
  }
  return outcome;
}

/** Opens a second connection next to `session`, raising `maxclients` if the server is full. */
export async function openWithRoom(
  context: ActionContext,
  session: ControlConnection,
  open: () => Promise<ActionStep<ControlConnection>>,
): Promise<ActionStep<ControlConnection>> {
  let opened = await open();
  if (opened.ok || !isTurnedAway(opened.detail)) return opened;
  await withRoom(context, session, async () => {
    opened = await open();
  });
  return opened;
}
