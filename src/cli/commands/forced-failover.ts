/** The table of `pollux group failover --plan` or `--unsafe`. */
import type { FailoverPlanAnswer } from '../../contract/forced-failover.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { clusterName, groupName } from '../../core/primitives/identifiers.ts';
import type { Invocation } from '../register.ts';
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
