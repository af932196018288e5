/**
 * Makes room at a full server: raises `maxclients` for a moment, and sets it back. Freeing a place instead would cost an
 * application its connection, and another client would take the place first.
 *
 * A disabled user names both limits meanwhile. So whoever steers next sets the limit back, if this node cannot.
 */
import { isPolluxUser, ROOM_MARK_PREFIX } from '../access-rules.ts';
import { type ClientEntry, killCommand, listClients } from '../client-list.ts';
import { isTurnedAway } from '../dial-failures.ts';
import { setCommand } from '../managed-settings.ts';
import { type Step, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import type { SteeringSession } from '../steering-session.ts';
import type { ActionContext } from './context.ts';

/** A full server gets this many further places. Clients that were turned away rush in too, so a few would not do. */
const FURTHER_PLACES = 1_000;

type Room = { readonly limit: number; readonly raised: number };

const markOf = ({ limit, raised }: Room): string => `${ROOM_MARK_PREFIX}${limit}-${raised}`;
const MARK = new RegExp(`^${ROOM_MARK_PREFIX}(\\d{1,10})-(\\d{1,10})$`);

const setLimit = (session: SteeringSession, limit: number) =>
  session.ask(setCommand([['maxclients', String(limit)]]));

async function readLimit(session: SteeringSession): Promise<Step<number>> {
  const settings = await readSettings(session, ['maxclients']);
  return settings.ok ? taken(Number(settings.value.get('maxclients'))) : settings;
}

/** Returns the limit in force. One that an operator has set meanwhile stays. */
async function closeRoom(session: SteeringSession, room: Room): Promise<Step<number>> {
  const current = await readLimit(session);
  if (!current.ok) return current;
  const isRaised = current.value === room.raised;
  const lowered = isRaised ? await setLimit(session, room.limit) : current;
  const unmarked = lowered.ok ? await session.ask(['ACL', 'DELUSER', markOf(room)]) : lowered;
  return unmarked.ok ? taken(isRaised ? room.limit : current.value) : unmarked;
}

/** Sets a limit back that an interrupted action has left raised. */
export async function closeRoomLeftOpen(session: SteeringSession): Promise<Step<unknown>> {
  const users = await session.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  const [, limit, raised] = users.value.flatMap((name) => MARK.exec(name) ?? []);
  return limit === undefined ? users : closeRoom(session, { limit: Number(limit), raised: Number(raised) });
}

async function openRoom(context: ActionContext, session: SteeringSession, room: Room): Promise<Step<Room>> {
  const marked = context.target.marksRoom
    ? await session.ask(['ACL', 'SETUSER', markOf(room), 'off'])
    : taken(null);
  const set = marked.ok ? await setLimit(session, room.raised) : marked;
  if (set.ok) return taken(room);
  await closeRoom(session, room);
  // The server names the most that its limit of open files allows.
  const most = Number(/try with (\d+)/.exec(set.detail)?.[1]);
  const isFirstTry = room.raised === room.limit + FURTHER_PLACES;
  return isFirstTry && most > room.limit && most < room.raised
    ? openRoom(context, session, { ...room, raised: most })
    : set;
}

/** Ends the newest connections beyond the limit, but none that stood before the limit was raised. */
async function endSurplus(
  session: SteeringSession,
  limit: number,
  before: readonly ClientEntry[],
): Promise<Step<unknown>> {
  const clients = await listClients(session);
  if (!clients.ok) return clients;
  const newestId = before.reduce((newest, { id }) => Math.max(newest, id), 0);
  const newcomers = clients.value.filter(
    ({ id, user, flags }) => id > newestId && !isPolluxUser(user) && !/[MS]/.test(flags),
  );
  const surplus = newcomers.reverse().slice(0, Math.max(0, clients.value.length - limit));
  return session.transact(surplus.map(killCommand));
}

/** Keeps the room open until `enter` has ended. */
export async function withRoom(
  context: ActionContext,
  session: SteeringSession,
  enter: () => Promise<void>,
): Promise<Step<unknown>> {
  const tidied = await closeRoomLeftOpen(session);
  if (!tidied.ok) return tidied;
  const [limit, before] = await Promise.all([readLimit(session), listClients(session)]);
  if (!limit.ok) return limit;
  if (!before.ok) return before;
  const room = await openRoom(context, session, { limit: limit.value, raised: limit.value + FURTHER_PLACES });
  if (!room.ok) return room;
  await enter();
  const inForce = await closeRoom(session, room.value);
  return inForce.ok ? endSurplus(session, inForce.value, before.value) : inForce;
}

/** Opens a further connection beside `session`, also at a full server. */
export async function openWithRoom(
  context: ActionContext,
  session: SteeringSession,
  open: () => Promise<Step<SteeringSession>>,
): Promise<Step<SteeringSession>> {
  let opened = await open();
  if (opened.ok || !isTurnedAway(opened.detail)) return opened;
  await withRoom(context, session, async () => {
    opened = await open();
  });
  return opened;
}
