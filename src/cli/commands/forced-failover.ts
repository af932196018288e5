/** Two things: the table of `pollux group failover --plan` or `--unsafe`, and the command `pollux server resync`. */
import type { FailoverPlanAnswer } from '../../contract/forced-failover.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { clusterName, groupName } from '../../core/primitives/identifiers.ts';
import { done } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { facts, table } from '../terminal.ts';
import { countText, yesNo } from '../words.ts';

const HEADINGS = ['SERVER', 'SITE', 'MEMBERSHIP', 'RESTARTED', 'OFFSET', 'KEYS', 'AOF BYTES', 'LAST SAVE'];

const rowOf = ({ replica, site, membership, holds }: FailoverPlanAnswer['servers'][number]): string[] => [
  replica,
  site,
  membership,
  holds === null ? '' : yesNo(holds.restarted),
  holds?.offset ?? '',
  countText(holds?.keys ?? null),
  countText(holds?.appendOnlyBytes ?? null),
  holds?.lastSave ?? '',
];

export function failoverPlanText(
  { paint, cluster }: Invocation,
  name: string,
  plan: FailoverPlanAnswer,
): string {
  const { servers, chosen, detail, retained, blocked } = plan;
  const group = { cluster: clusterName(cluster), name: groupName(name) };
  const degrade = commandFor(group, 'group set', { 'on-shortage': 'degrade' });
  return [
    table(paint, HEADINGS, servers.map(rowOf)),
    table(
      paint,
      ['CHOICE', 'COSTS'],
      servers.map(({ replica, cost }) => [replica, cost]),
    ),
    facts([
      ['new master', `${chosen ?? 'none'} (${detail})`],
      ...retained.map(
        (id) =>
          ['retained', `${id} keeps its data until '${commandFor(group, 'server resync', id)}'`] as const,
      ),
      ...(blocked ? [['writes', `wait until enough slaves follow, or until '${degrade}'`] as const] : []),
    ]),
  ].join('\n\n');
}

export const serverResync: Complete = (command, register) =>
  register(
    command
      .argument('<group>', 'the name of the broker group')
      .argument(
        '<server-id>',
        'a server that pollux keeps detached because it may hold writes that the master lacks',
      ),
    async ({ ask, cluster }, { positionals: [group, replica] }) => {
      const answer = await ask(`starting the resync of ${replica}`, 'replicaRelease', {
        parameters: { group, replica },
        query: { cluster },
      });
      return done(
        answer,
        `${replica} is released: the master's data replaces its own, and then it joins the sync set`,
      );
    },
  );
