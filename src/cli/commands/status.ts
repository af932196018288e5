/** `pollux status`: the node that answers, the tier as it knows it, and what needs an operator. */
import type { RecoveryAnswer, StatusAnswer } from '../../contract/status.ts';
import { done, failureOutcome } from '../outcome.ts';
import type { Complete } from '../register.ts';
import type { Paint } from '../terminal.ts';
import { facts, section, table } from '../terminal.ts';
import { alertSection, counted, durationText, groupTable, stopTable } from '../words.ts';
import { drillLine, idcTable } from './site-moves.ts';

export const status: Complete = (command, register) =>
  register(command, async ({ client, paint, progress }) => {
    const answer = await progress.during('asking for the status', client.call('status', {}));
    if (!answer.ok) return failureOutcome(answer.failure);
    return done(answer.value, statusText(paint, answer.value, answer.node));
  });

function statusText(paint: Paint, status: StatusAnswer, node: string): string {
  const { node: self, counts } = status;
  const heard = self.leaderHeardMsAgo === null ? 'never' : `${durationText(self.leaderHeardMsAgo)} ago`;
  const head = facts([
    ['tier', status.tierId ?? paint.warning('not founded yet')],
    ['answered by', `${self.node} (${self.site}, ${self.role}) at ${node}`],
    ['leader', self.leader === null ? paint.bad('none known') : `${self.leader}, term ${self.term}`],
    ['current', status.stale ? paint.bad(`no, this may be old; leader heard ${heard}`) : paint.good('yes')],
    ['log', `applied ${self.appliedIndex}, committed ${self.commitIndex}, last ${self.lastIndex}`],
    ['recovery', recoveryText(paint, status.recovery)],
    ...(status.brokerSets.count === 0
      ? []
      : [['broker sets', brokerSetsText(paint, status.brokerSets)] as const]),
    [
      'holds',
      [
        counted(counts.groups, 'group'),
        counted(counts.topics, 'topic'),
        counted(counts.consumerGroups, 'consumer group'),
      ].join(', '),
    ],
    ...rocketmqFacts(paint, status.rocketmqAccess),
  ]);
  const nodes = table(
    paint,
    ['NODE', 'SITE', 'KIND', 'HTTP', 'ROLE'],
    status.nodes.map(({ name, site, siteKind, httpUrl, leader }) => [
      name,
      site,
      siteKind,
      httpUrl,
      leader ? paint.good('leader') : 'follower',
    ]),
  );
  return [
    `${head}\n`,
    section(paint, 'NODES', status.nodes.length === 0 ? '' : nodes),
    section(paint, 'IDCS', status.idcs.length === 0 ? '' : idcTable(paint, status.idcs)),
    section(paint, 'NEWEST DRILL', status.drill === null ? '' : drillLine(paint, status.drill)),
    section(paint, 'BROKER GROUPS', status.groups.length === 0 ? '' : groupTable(paint, status.groups)),
    section(paint, 'AUTOMATIC ACTION', status.stops.length === 0 ? '' : stopTable(paint, status.stops)),
    alertSection(paint, status.alerts),
  ].join('');
}

function rocketmqFacts(paint: Paint, access: StatusAnswer['rocketmqAccess']): (readonly [string, string])[] {
  if (access === undefined || access === null) return [];
  const operators =
    access.operatorRequests === 'open'
      ? `${paint.warning('open to every address')}; rocketmq.operatorRanges limits it`
      : 'changes only from rocketmq.operatorRanges';
  const brokers =
    access.brokerAddresses === 'open'
      ? `${paint.warning('any address that registers as a broker')}; rocketmq.brokerRanges limits it`
      : 'RocketMQ brokers only in rocketmq.brokerRanges';
  return [
    ['mqadmin', operators],
    ['connects to', brokers],
  ];
}

function brokerSetsText(
  paint: Paint,
  { count, withoutMaster, degraded }: StatusAnswer['brokerSets'],
): string {
  const parts = [
    `${count}`,
    withoutMaster === 0 ? null : paint.bad(`${withoutMaster} without a master`),
    degraded === 0 ? null : paint.warning(`${degraded} degraded`),
  ];
  return parts.filter((part) => part !== null).join(', ');
}

/** The most urgent first: a master, then the policy, then the slaves. */
function recoveryText(paint: Paint, recovery: RecoveryAnswer): string {
  const { fencing, promoting, withoutMaster, degraded, replicasOutside, resyncing } = recovery;
  const waiting = withoutMaster - fencing - promoting;
  const parts: readonly (readonly [number, string])[] = [
    [fencing, 'fencing'],
    [promoting, 'promoting'],
    [waiting, 'without a master'],
    [degraded, 'degraded'],
    [
      replicasOutside,
      replicasOutside === 1 ? 'replica outside of its sync set' : 'replicas outside of their sync set',
    ],
    [resyncing, resyncing === 1 ? 'replica in a full resync' : 'replicas in a full resync'],
  ];
  const told = parts.filter(([number]) => number > 0).map(([number, what]) => `${number} ${what}`);
  if (told.length === 0) return paint.good('complete');
  const text = withoutMaster > 0 ? paint.bad(told.join(', ')) : paint.warning(told.join(', '));
  return `${text}; 'pollux group show GROUP' says who was reached`;
}
