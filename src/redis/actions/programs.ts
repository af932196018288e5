/**
 * Reads what a planned move has to know about a master's client applications ("programs"): the errors that
 * they got, and replies that are still being sent to them.
 */
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import { PROGRAM_ERRORS, type Receiver } from '../../core/promotion/programs.ts';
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

const receiversAmong = (clients: readonly ClientEntry[]): Receiver[] =>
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
 * Counts the NOPERM errors that come from handshakes, and so are not errors of an application. Where
 * `default` has a password, such commands are refused with NOAUTH instead.
 */
function deniedHandshakes(fields: ReadonlyMap<string, string>, refusedLogins: number): number {
  const rejected = [...SLAVE_HANDSHAKE, ...CLIENT_HANDSHAKE].map((command) =>
    Number(/rejected_calls=(\d{1,15})/.exec(fields.get(`cmdstat_${command}`) ?? '')?.[1] ?? 0),
  );
  return Math.max(0, rejected.reduce((sum, one) => sum + one) - refusedLogins);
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
  const ofHandshakes = deniedHandshakes(fields.value, count('errorstat_NOAUTH'));
  const ofPrograms = (code: string): number =>
    Math.max(0, count(`errorstat_${code}`) - (code === 'NOPERM' ? ofHandshakes : 0));
  return {
    kind: 'programsRead',
    errors: Object.fromEntries(PROGRAM_ERRORS.map((code) => [code, ofPrograms(code)])),
    cachedScripts: count('number_of_cached_scripts'),
    isNearlyFull: count('maxmemory') > 0 && count('used_memory') > NEARLY_FULL_SHARE * count('maxmemory'),
    receivers: receiversAmong(clients.value),
  };
}
