/**
 * Saves an old master's unreplicated writes (its tail: everything beyond the offset at which the new master took
 * over) before the server is fenced. Later is too late: a fenced server answers PSYNC with NOMASTERLINK, and it
 * discards the tail when it follows the new master.
 *
 * First one transaction disarms the server: it disconnects slaves and clients, and refuses writes. The tail then
 * cannot grow, so delaying the fence loses nothing. There is one attempt per failover, and the leader fences the
 * server next whether or not the tail could be read.
 */

import type { ServerReport } from '../../core/detection/evidence.ts';
import type { TailNote, TailPort } from '../../core/node/ports.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import { type ParsedTail, TailParser } from '../../core/promotion/tail-commands.ts';
import type { KeptTail } from '../../core/state/state.ts';
import { derivePassword, isGrant, isPolluxUser, replicationRules, replicationUser } from '../access-rules.ts';
import type { ControlConnection } from '../control-connection.ts';
import { integerField } from '../info-report.ts';
import { REDIS_LIMITS } from '../limits.ts';
import { FENCED_SETTINGS, PING_PERIOD, setCommand } from '../managed-settings.ts';
import { type ActionStep, failed, stop, stopFrom, taken } from '../outcome.ts';
import { type ActionContext, expectIncarnation } from './context.ts';

type KeepTail = Extract<ControlAction, { kind: 'keepTail' }>;

/**
 * Disconnects slaves and clients, refuses further writes, and creates `username` so that this node can read the
 * backlog. That is the server's own replication user, which is free because no server replicates from itself.
 */
async function disarm(
  session: ControlConnection,
  context: ActionContext,
  username: string,
): Promise<ActionStep<unknown>> {
  const users = await session.listUsers();
  if (!users.ok) return users;
  const grants = users.value.filter(isGrant);
  const applications = users.value.filter((name) => !isPolluxUser(name));
  const password = derivePassword(context.settings.steeringSecret, context.target, username);
  return session.transact([
    ...(grants.length === 0 ? [] : [['ACL', 'DELUSER', ...grants]]),
    setCommand([...FENCED_SETTINGS, ['repl-ping-replica-period', PING_PERIOD.heldBack]]),
    ['CLIENT', 'KILL', 'TYPE', 'replica'],
    ...applications.map((name) => ['CLIENT', 'KILL', 'USER', name]),
    ['ACL', 'SETUSER', username, ...replicationRules(password)],
  ]);
}

function expectTail(report: ServerReport, { lineage, cut }: KeepTail): ActionStep<null> {
  if (report.role !== 'master')
    return stop('mismatch', 'notVerified', 'it is fenced already, so its backlog cannot be read');
  if (report.lineage !== lineage)
    return stop('mismatch', 'notVerified', `its replication id is ${report.lineage}, not ${lineage}`);
  return report.offset > cut
    ? taken(null)
    : stop('mismatch', 'behind', 'it holds nothing past the offset at which the new master took over');
}

async function read(
  context: ActionContext,
  session: ControlConnection,
  action: KeepTail,
  username: string,
): Promise<ActionStep<{ readonly bytes: Buffer; readonly offset: bigint }>> {
  const fields = await session.info(['replication']);
  if (!fields.ok) return fields;
  const from = action.cut + 1n;
  const first = integerField(fields.value, 'repl_backlog_first_byte_offset');
  const offset = integerField(fields.value, 'master_repl_offset');
  if (first === null || offset === null)
    return stop('refused', 'notADataServer', 'INFO does not say where its backlog begins and ends');
  if (fields.value.get('repl_backlog_active') !== '1' || first > from)
    return stop(
      'mismatch',
      'backlogTooShort',
      `its backlog begins at ${first}, ${from} is wanted; repl-backlog-size is too small`,
    );
  const wanted = offset - action.cut;
  const bytes = await context.readStream({
    address: context.target.address,
    username,
    password: derivePassword(context.settings.steeringSecret, context.target, username),
    tls: context.settings.tls,
    lineage: action.lineage,
    from,
    bytes: Number(wanted < BigInt(REDIS_LIMITS.tailBytes) ? wanted : BigInt(REDIS_LIMITS.tailBytes)),
    timeoutMs: REDIS_LIMITS.tailReadTimeoutMs,
    timers: context.timers,
  });
  return bytes.ok ? taken({ bytes: bytes.value, offset }) : stopFrom(bytes);
}

/** Counts the commands in the saved bytes. It parses in small steps, so that it does not delay consensus. */
async function countCommands({ timers }: ActionContext, bytes: Buffer): Promise<ParsedTail> {
  const parser = new TailParser(bytes, { commands: 0, bytes: 0 });
  while (!parser.advance(LIMITS.tailBytesParsedAtOnce))
    await new Promise<void>((resolve) => timers.after(0, resolve));
  return parser.result();
}

export async function keepTail(context: ActionContext, action: KeepTail): Promise<ControlOutcome> {
  const { tails } = context;
  if (tails === null)
    return failed(
      stop(
        'refused',
        'notWritable',
        'no node in an IDC could read them, and the witness stores no data of applications',
      ),
    );
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const report = await expectIncarnation(session, action.expectedIncarnation);
  if (!report.ok) return failed(report);
  const fit = expectTail(report.value, action);
  if (!fit.ok) return failed(fit);
  const username = replicationUser(context.replica);
  const disarmed = await disarm(session, context, username);
  if (!disarmed.ok) return failed(disarmed);
  const tail = await read(context, session, action, username);
  const ended = await session.ask(['ACL', 'DELUSER', username]);
  if (!tail.ok) return failed(tail);
  if (!ended.ok) return failed(ended);
  const { bytes, offset } = tail.value;
  const { counts, leftBytes } = await countCommands(context, bytes);
  const { lineage, cut, epoch } = action;
  const what = {
    lineage,
    cut,
    offset,
    bytes: bytes.length,
    complete: BigInt(bytes.length) === offset - cut && leftBytes === 0,
    ...counts,
  };
  const note = { group: context.group, replica: context.replica, epoch, ...what };
  const kept = await putAside(tails, note, bytes);
  if (!kept.ok) return failed(kept);
  const outcome: KeptTail = { replica: context.replica, ...what, ...kept.value };
  return { kind: 'tailKept', tail: outcome };
}

/**
 * Stores the unreplicated writes on this node's disk. If the disk is full or read-only they are lost, but the node
 * keeps running.
 */
async function putAside(
  tails: TailPort,
  note: TailNote,
  bytes: Uint8Array,
): Promise<ActionStep<Awaited<ReturnType<TailPort['keep']>>>> {
  try {
    return taken(await tails.keep(note, bytes));
  } catch (error) {
    return stop('refused', 'notWritten', error instanceof Error ? error.message : String(error));
  }
}
