/** `pollux server`: single servers of a group. */

import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import type { ReplicaPlan } from '../../contract/replica-take.ts';
import { clusterName, groupKey, groupName, replicaId } from '../../core/primitives/identifiers.ts';
import { decodeKey } from '../../core/primitives/saved-text.ts';
import { passwordUsers, type TemplateLines, templateLines } from '../../redis/template-lines.ts';
import { orFail } from '../ask.ts';
import { usage } from '../connection.ts';
import { done, failed } from '../outcome.ts';
import { readPasswordFile } from '../password-source.ts';
import { type Invocation, type Subcommand, subcommands } from '../register.ts';
import { facts, lineList } from '../terminal.ts';
import { serverChangeCommands } from './server-changes.ts';

function consequenceOf({ managed, taken, needsUnsafe, keys }: ReplicaPlan): string {
  if (managed) return 'There is nothing to do.';
  if (taken) return "The server is taken. 'pollux group show' tells when it is in the sync set.";
  const plan =
    "Nothing was changed. Taking it fences it, writes its file, and gives it the data of the group's master, unless it is or becomes that master.";
  if (needsUnsafe) return `${plan}\nAll its keys would then be lost, so that needs --unsafe.`;
  return keys === 0 ? plan : `${plan}\nWrites that only this server has would be lost.`;
}

const planText = (plan: ReplicaPlan): string =>
  `${facts([
    ['address', plan.address],
    ['found as', plan.role],
    ['keys', String(plan.keys)],
    ['identity', plan.finding],
  ])}\n\n${consequenceOf(plan)}`;

const replicaTake: Subcommand = (register) =>
  register(
    new Command('take')
      .description(
        "accept an unknown server that answers at the address of one of the group's servers, and overwrite it with the master's data; try --plan first",
      )
      .argument('<group>', 'the name of the broker group')
      .argument('<server-id>', "the id of the server, as 'group show' lists it")
      .option('--plan', 'only show what the server holds and would lose')
      .option(
        '--unsafe',
        'overwrite the server even if it holds keys that may not have come from this group',
      ),
    async ({ ask, cluster }, { positionals: [group, replica], options }) => {
      const body = { plan: options.plan === true, unsafe: options.unsafe === true };
      const answer = await ask(`looking at ${replica}`, 'replicaTake', {
        parameters: { group, replica },
        query: { cluster },
        body,
      });
      return done(answer, planText(answer));
    },
  );

function secretInFile(file: string): string {
  try {
    const { secret, flaw } = decodeKey(readFileSync(file));
    if (flaw !== null) throw new Error(`it ${flaw}`);
    return secret;
  } catch (error) {
    throw usage(
      `--secret-file: cannot read ${file}: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

const templateText = (
  replica: string,
  { settings, users, defaultRules }: TemplateLines,
  hasDefault: boolean,
): string =>
  lineList([
    `# For ${replica} only. Put these lines last in its redis.conf, and remove any other replicaof.`,
    ...settings,
    '# With an aclfile, the users belong into that file. Never put them into an included file.',
    ...users,
    ...(hasDefault ? [] : ['# End your own line for the user default with:', `# ${defaultRules}`]),
  ]);

/** Returns the tier's id, once the tier has confirmed that lines for this server would work. */
async function checkedTierId(
  { client, cluster }: Invocation,
  group: string,
  replica: string,
): Promise<string | null> {
  const shown = orFail(await client.call('groupGet', { parameters: { group }, query: { cluster } }));
  const ids = shown.replicas.map(({ id }) => id);
  if (!ids.includes(replica)) throw usage(`the replicas of ${group} are ${ids.join(', ')}`);
  return orFail(await client.call('status', {})).tierId;
}

/** The password hashes are computed locally from the secret, so that no node's answer ever contains one. */
const replicaConfig: Subcommand = (register) =>
  register(
    new Command('config')
      .description(
        'print the lines that pollux needs in a redis.conf managed by Puppet, Ansible or a ConfigMap',
      )
      .argument('<group>', 'the name of the broker group')
      .argument('<server-id>', "the id of the server, as 'group show' lists it")
      .requiredOption(
        '--secret-file <file>',
        'the file with the secret that the nodes have as redis.steeringSecret',
      )
      .option(
        '--password-file <file>',
        "also print the lines for the users 'default' and 'pollux-root', with the password in this file",
      )
      .option(
        '--offline',
        'print the lines without contacting a node, for example in an init container or before the group is declared',
      ),
    async (invocation, { positionals: [group, replica], options }) => {
      const secret = secretInFile(options.secretFile);
      if (secret === '') return failed('usage', '--secret-file: the file is empty');
      const tierId = options.offline ? null : await checkedTierId(invocation, group, replica);
      const target = {
        group: groupKey(clusterName(invocation.cluster), groupName(group)),
        replica: replicaId(replica),
      };
      const own = templateLines(secret, tierId, target);
      const more =
        options.passwordFile === undefined
          ? []
          : passwordUsers(await readPasswordFile('--password-file', options.passwordFile));
      const lines = { ...own, users: [...own.users, ...more] };
      return done(lines, templateText(replica, lines, more.length > 0));
    },
  );

export const server = subcommands(...serverChangeCommands, replicaTake, replicaConfig);
