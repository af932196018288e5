/**
 * Reads what a planned move has to know about a master's client applications ("programs"): the errors that
 * they got, and replies that are still being sent to them.
 */
import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import { deniedToPrograms, PROGRAM_ERRORS, type ReplyReceiver } from '../../core/promotion/programs.ts';
import { type ClientEntry, listClients } from '../client-list.ts';
import type { ControlConnection } from '../control-connection.ts';
import { failed, taken } from '../outcome.ts';

/** A client that has read nothing for this long is considered hung. Waiting for it would block every move. */
const HANGS_AFTER_SECONDS = 10;
const NEARLY_FULL_SHARE = 0.8;

/** Commands whose reply a client cannot request again. */
const TAKES_DATA =
  /pop|^(b?lmove|getdel|hgetdel|getset|set|xreadgroup|x(auto)?claim|eval(sha)?|fcall|exec|wait)$/;
/**
 * The `CLIENT LIST` flags of replicas, monitors and subscribers. Their output never ends, so a move does not wait
 * for it.
 */
const STREAMING_FLAGS = /[SMOP]/;

const receiversAmong = (clients: readonly ClientEntry[]): ReplyReceiver[] =>
  clients
    .filter(
      (one) =>
        one.hasUnsentReplies && one.idleSeconds < HANGS_AFTER_SECONDS && !STREAMING_FLAGS.test(one.flags),
    )
    // For a blocked client, `cmd` is the blocking command, and not the one whose reply is being sent.
    .map(({ id, address, command, flags }) => ({
      id,
      address,
      takesData: flags.includes('b') || TAKES_DATA.test(command),
    }))
    .sort((one, other) => Number(other.takesData) - Number(one.takesData))
    .slice(0, LIMITS.receiversPerMove);

/**
 * The commands of a slave's handshake. A slave whose login is refused continues as `default`, and is denied them.
 * That happens to every slave that has just left the sync set.
 */
const SLAVE_HANDSHAKE = ['replconf', 'psync', 'sync'];
/** Client libraries send these on every new connection, and ignore a denial. So do consumers of earlier releases. */
const CLIENT_HANDSHAKE = ['client|setname', 'client|setinfo'];

/**
 * pollux sends these with the operator's login, to find out whether that login still has an administrator's rights. A managed
 * server denies them to programs before and after a move alike.
 */
const OWN_CHECKS = ['config|get', 'acl|users', 'acl|log', 'client|list'];

/** Counts the denied commands that are no errors of an application. */
function harmlessDenialsIn(fields: ReadonlyMap<string, string>): number {
  const rejected = [...SLAVE_HANDSHAKE, ...CLIENT_HANDSHAKE, ...OWN_CHECKS].map((command) =>
    Number(/rejected_calls=(\d{1,15})/.exec(fields.get(`cmdstat_${command}`) ?? '')?.[1] ?? 0),
  );
  return sum(rejected);
}

export async function readPrograms(
  session: ControlConnection,
  withReceivers: boolean,
): Promise<ControlOutcome> {
  const [fields, clients] = await Promise.all([
    session.info(['memory', 'errorstats', 'commandstats']),
    withReceivers ? listClients(session) : taken([]),
  ]);
  if (!fields.ok) return failed(fields);
  if (!clients.ok) return failed(clients);
  const count = (name: string): number => Number(/\d{1,15}/.exec(fields.value.get(name) ?? '')?.[0] ?? 0);
  const denials = {
    noPermission: count('errorstat_NOPERM'),
    noLogin: count('errorstat_NOAUTH'),
    harmless: harmlessDenialsIn(fields.value),
  };
  const ofPrograms = (code: string): number =>
    code === 'NOPERM' ? deniedToPrograms(denials) : count(`errorstat_${code}`);
  return {
    kind: 'programsRead',
    errors: Object.fromEntries(PROGRAM_ERRORS.map((code) => [code, ofPrograms(code)])),
    denials,
    cachedScripts: count('number_of_cached_scripts'),
    isNearlyFull: count('maxmemory') > 0 && count('used_memory') > NEARLY_FULL_SHARE * count('maxmemory'),
    receivers: receiversAmong(clients.value),
  };
}
