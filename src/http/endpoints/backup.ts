/** Sends a backup as a stream, and commits the steps of a restore. */
import { Readable } from 'node:stream';
import { backupChunks } from '../../backup/backup-file.ts';
import { RESTORE_COMMAND_TYPES, type RestoreCommand } from '../../backup/restore-plan.ts';
import { restoresRedisGroup } from '../../backup/server-tests.ts';
import type { ServerTest } from '../../contract/backup.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { auditedName } from '../../core/access/audit.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { allowingCollisions } from '../../core/state/broker-names/collisions.ts';
import { type Command, commandSchema } from '../../core/state/command.ts';
import { accountsOf, type ServerAccounts, SHARED_ACCOUNTS } from '../../core/state/groups/accounts.ts';
import { type HttpListenerPorts, propose, readBarrier, serve, serveBody } from '../endpoint.ts';
import { requireServers } from './group-access.ts';

/** The backups that each listener is sending. They are limited, because each keeps its view of the state in memory. */
const SENDING = new WeakMap<HttpListenerPorts, Set<Readable>>();

export const backup = serve(ENDPOINTS.backup, async ({ query, ports }) => {
  const stale = !(await readBarrier(ports)).ok;
  if (stale && query.allowStale === 'false') {
    return refused(
      'noLeader',
      'No majority confirms that this node is current. If the others are lost, `pollux tier backup FILE --allow-stale` backs up the state that this node has.',
    );
  }
  const sending = SENDING.get(ports) ?? new Set();
  if (sending.size >= LIMITS.backupsSentAtOnce)
    return refused('overloaded', `This node is sending ${sending.size} backups; try again shortly.`);
  const taking = { release: ports.version, wallMs: ports.clock.now().wallMs, stale };
  const stream = Readable.from(backupChunks(ports.nodeApi, taking), { objectMode: false });
  SENDING.set(ports, sending.add(stream));
  const cancel = ports.timers.after(LIMITS.backupSendMs, () => stream.destroy());
  stream.once('close', () => {
    cancel();
    sending.delete(stream);
  });
  return accepted(stream);
});

/**
 * Allows `group.add` only for a watch-only or a restored group, because any other would block writes on servers that
 * pollux has not checked first. Refuses a command with an `author`, which the caller could forge.
 */
const isStep = (command: Command): command is RestoreCommand =>
  command.type === 'group.add'
    ? command.preferredMaster === null && command.watchOnly === (command.restored === undefined)
    : !('author' in command) && RESTORE_COMMAND_TYPES.some((type) => type === command.type);

async function testServers(ports: HttpListenerPorts, commands: readonly Command[]) {
  const servers = requireServers(ports);
  if (!servers.ok) return servers;
  const groups = commands.filter(restoresRedisGroup).slice(0, LIMITS.groupsTestedForRestore);
  const tests = groups.flatMap(({ key: group, replicas, access, restored }) =>
    replicas.map(async ({ id, endpoints }): Promise<ServerTest> => {
      const usual = accountsOf(ports.nodeApi.state(), null, id);
      const fileVersion = restored?.withSharedAccounts?.includes(id) ? SHARED_ACCOUNTS : usual.version;
      const accounts: ServerAccounts = { ...usual, fileVersion, access };
      const found = await servers.value.testTakeover({
        group,
        replica: id,
        address: endpoints.client,
        accounts,
      });
      return { group, server: id, ...found };
    }),
  );
  const answer = accepted({ refusals: [], servers: await Promise.all(tests) });
  // Unlike other plans, this one is audited, because the caller chooses the addresses at which the node logs in.
  const addresses = groups.flatMap(({ replicas }) =>
    replicas.map(({ endpoints }) => auditedName(endpoints.client)),
  );
  const audited = {
    outcome: 'done',
    reason: `tested the logins at ${addresses.join(', ') || 'no server'}`,
  } as const;
  return { ...answer, lookedOnly: true, audited } as const;
}

export const restore = serveBody(ENDPOINTS.restore, async ({ body, by, ports }) => {
  if (body.tierId !== ports.nodeApi.state().tierId) {
    const why = 'The plan was made for another tier than that of this node; name nodes of one tier only.';
    return refused('invalidRequest', why, { field: 'tierId' });
  }
  const commands: Command[] = [];
  for (const [position, step] of body.steps.entries()) {
    const { data: command } = commandSchema.safeParse(step);
    if (command === undefined || !isStep(command)) {
      const why =
        'This is not a valid step of a restore; use the `pollux tier restore` of the release that the nodes run.';
      return refused('invalidRequest', why, { field: `steps.${position}` });
    }
    commands.push(allowingCollisions('by' in command ? { ...command, by } : command));
  }
  if (body.testOnly) return testServers(ports, commands);
  const results = await Promise.all(commands.map((command) => propose(ports, command)));
  return accepted({ refusals: results.map((result) => (result.ok ? null : result.refusal)) });
});
