/** `pollux group access`: changes the login, the TLS settings or the ports with which a running group is reached. */
import { Command, InvalidArgumentError } from 'commander';
import { readAccess, withAccessOptions } from '../access-options.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { collect } from '../option-values.ts';
import { done } from '../outcome.ts';
import { extend, type Subcommand } from '../register.ts';
import { oneLine, table } from '../terminal.ts';

type Port = readonly [server: string, port: number];

function readPort(text: string): Port {
  const [, server = '*', port] = /^(?:([\w.-]+)=)?(\d{1,5})$/.exec(text) ?? [];
  if (port === undefined)
    throw new InvalidArgumentError('The form is PORT for all servers, or ID=PORT for one.');
  return [server, Number(port)];
}

export const groupAccess: Subcommand = (register) =>
  forGroups(register, SCOPES.redis)(
    extend(
      new Command('access')
        .description(
          'change the login or the certificates with which pollux connects to a running group, or switch the group to TLS; try --plan first',
        )
        .argument('<group>'),
      withAccessOptions,
    )
      .option(
        '--port <[id=]port>',
        'the port at which pollux and the slaves reach the servers; with ID=, it applies to one server; the port for clients does not change; repeatable',
        collect(readPort),
      )
      .option(
        '--announce-port <[id=]port>',
        'the server port that pollux announces to clients; with ID=, it applies to one server; repeatable',
        collect(readPort),
      )
      .option('--plan', 'only check the change, and show the addresses that the servers would have'),
    async ({ ask, cluster, paint }, { positionals: [group], options }) => {
      const body = {
        access: await readAccess(options),
        ports: Object.fromEntries(options.port ?? []),
        announcedPorts: Object.fromEntries(options.announcePort ?? []),
        plan: options.plan === true,
      };
      const answer = await ask(`changing ${group}`, 'groupAccessSet', {
        parameters: { group },
        query: { cluster },
        body,
      });
      const { index, detail, servers } = answer;
      const head =
        index === null
          ? `plan for ${cluster}/${group} (nothing was changed)`
          : `group ${cluster}/${group} now has`;
      const rows = servers.map(({ replica, address, announced }) => [replica, address, announced]);
      return done(
        answer,
        `${oneLine(`${head}: ${detail}`)}\n\n${table(paint, ['REPLICA', 'POLLUX AND SLAVES USE', 'CLIENTS USE'], rows)}`,
      );
    },
  );
