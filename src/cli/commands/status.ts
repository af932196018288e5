/** `pollux status`: the health of all nodes, groups and servers as one node sees it, and the active alerts. */

import { nestByCause } from '../../contract/alert-fields.ts';
import type { GroupSummary } from '../../contract/groups.ts';
import type { NodeAnswer, RecoveryAnswer, ServerAnswer, StatusAnswer } from '../../contract/status.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { askForStatus } from '../ask-for-status.ts';
import { done, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete } from '../register.ts';
import type { Paint } from '../terminal.ts';
import { facts, lineList, oneLine, section, table } from '../terminal.ts';
import { ALERTS_HEADING, alertSummary, groupTable, isServing, stopTable } from '../words.ts';
import { drillLine, idcTable } from './site-moves.ts';

/** The exit codes of a monitoring plugin, as Nagios and Icinga read them. */
const CHECK_EXIT = openTable({ ok: 0, warning: 1, critical: 2, unknown: 3 }, () => 3);
/** A longer list is replaced by its sums and its worst rows. */
const ROWS = { allUpTo: 60, worst: 10 } as const;
const RESTART_SHOWN_FOR_MS = 3_600_000;

export const status: Complete = (command, register) =>
  register(
    command
      .option(
        '--check',
        'act as a monitoring plugin: print one line, and exit with 0 (ok), 1 (warning), 2 (critical) or 3 (unknown)',
      )
      .option(
        '--ignore-owners',
        "judge the health without the alerts of applications' owners, such as backlogs",
      ),
    async ({ connection, paint, progress }, { options }) => {
      const asked = await progress.during('asking for the status', askForStatus(connection));
      const answer = options.ignoreOwners === true ? withoutOwners(asked) : asked;
      if (options.check === true) return checkOutcome(answer);
      if (!answer.ok) return failureOutcome(answer.failure);
      return done(answer.value, statusText(paint, answer.value, answer.node));
    },
  );

function withoutOwners(answer: AdminAnswer<StatusAnswer>): AdminAnswer<StatusAnswer> {
  if (!answer.ok || answer.value.healthWithoutOwners === undefined) return answer;
  return { ...answer, value: { ...answer.value, health: answer.value.healthWithoutOwners } };
}

type Health = { readonly level: keyof typeof CHECK_EXIT; readonly reasons: readonly string[] };

const healthText = ({ level, reasons }: Health): string =>
  `${level.toUpperCase()} - ${reasons.join('; ') || 'all nodes and servers are up'}`;

function checkOutcome(answer: AdminAnswer<StatusAnswer>): Outcome {
  const health: Health = answer.ok
    ? answer.value.health
    : { level: 'unknown', reasons: ['no node gave its status'] };
  const text = answer.ok ? '' : failureOutcome(answer.failure).text;
  return { exit: CHECK_EXIT[health.level], json: health, shown: oneLine(healthText(health)), text };
}

const HEALTH_HEADINGS = ['STATE', 'HEARD', 'LAG', 'VERSION', 'NOTE'];

function healthCells(paint: Paint, health: ServerAnswer | NodeAnswer['health'], lag: string): string[] {
  if (health === undefined) return ['unknown', '', '', '', ''];
  const { state, detail, heardMsAgo, restartedMsAgo, version } = health;
  const isRestartShown = restartedMsAgo !== null && restartedMsAgo < RESTART_SHOWN_FOR_MS;
  const restart = isRestartShown ? `restarted ${durationText(restartedMsAgo)} ago` : '';
  return [
    state === 'up' ? paint.good(state) : paint.bad(state),
    heardMsAgo === null ? '' : `${durationText(heardMsAgo)} ago`,
    lag,
    version ?? '',
    [detail, restart].filter((note) => note !== '').join('; '),
  ];
}

function nodeTable(paint: Paint, { nodes, node }: StatusAnswer): string {
  const rows = nodes.map(({ name, site, siteKind, httpUrl, leader, learner, health }) => {
    const follows = node.leader !== null && (health?.state ?? 'up') === 'up';
    const role = leader
      ? paint.good('leader')
      : learner
        ? paint.warning('learner')
        : follows
          ? 'follower'
          : '';
    const lag = health?.lagEntries == null ? '' : counted(health.lagEntries, 'entry', 'entries');
    return [name, site, siteKind, httpUrl, role, ...healthCells(paint, health, lag)];
  });
  return table(paint, ['NODE', 'SITE', 'KIND', 'HTTP', 'ROLE', ...HEALTH_HEADINGS], rows);
}

function serverTable(paint: Paint, servers: readonly ServerAnswer[]): string {
  const rows = servers.map((server) => {
    const { id, cluster, group, site, address, role, lagBytes } = server;
    const health = healthCells(paint, server, lagBytes === null ? '' : `${lagBytes} B`);
    return [
      id,
      `${cluster}/${group}`,
      site ?? '',
      address,
      role === 'outside' ? paint.warning(role) : role,
      ...health,
    ];
  });
  return table(paint, ['SERVER', 'GROUP', 'SITE', 'ADDRESS', 'ROLE', ...HEALTH_HEADINGS], rows);
}

const moreLine = (count: number, where: string): string => (count > 0 ? `and ${count} more: ${where}\n` : '');

/** Such as `998 active, 2 degraded`, in the order of first appearance. */
function sumsOf(words: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1);
  return [...counts].map(([word, count]) => `${count} ${word}`).join(', ');
}

/** The conditions of groups, the worst first. */
const CONDITIONS = ['without a master', 'degraded', 'watch-only', 'active'] as const;

function rankOf(group: GroupSummary): 0 | 1 | 2 | 3 {
  if (!isServing(group)) return 0;
  if (group.degraded) return 1;
  return group.watchOnly ? 2 : 3;
}

/** Only trouble moves a group up in the table. */
const troubleOf = (group: GroupSummary): number => Math.max(0, 2 - rankOf(group));

/** The sums of a long list, and under them the table of its worst rows. */
function summary<Row>(
  sums: string,
  troubled: readonly Row[],
  draw: (rows: readonly Row[]) => string,
): string {
  return troubled.length === 0 ? sums : `${sums}\n${draw(troubled.slice(0, ROWS.worst))}`;
}

function groupSection(paint: Paint, status: StatusAnswer): string {
  const groups = sortedBy(status.groups, (one) => -troubleOf(one));
  if (!isLarge(status))
    return section(paint, 'BROKER GROUPS', groups.length === 0 ? '' : groupTable(paint, groups));
  if (groups.length === 0) return '';
  const sums = sumsOf(
    groups
      .map(rankOf)
      .sort()
      .map((rank) => CONDITIONS[rank]),
  );
  const troubled = groups.filter((group) => troubleOf(group) > 0);
  const body = summary(oneLine(sums), troubled, (rows) => groupTable(paint, rows));
  return section(paint, 'BROKER GROUPS', `${body}\n'pollux group list' lists all groups of a cluster`);
}

const isLarge = ({ groups, servers }: StatusAnswer): boolean =>
  Math.max(groups.length, servers.length) > ROWS.allUpTo;

const conditionOf = ({ state, role }: ServerAnswer): string =>
  state === 'up' && role === 'outside' ? 'outside of the sync set' : state;

/** The node has sorted the servers, the worst first. So those that it left out are up if the last one is. */
function serverSection(paint: Paint, status: StatusAnswer): string {
  const { servers, leftOut } = status;
  if (servers.length === 0) return '';
  if (!isLarge(status)) return section(paint, 'SERVERS', serverTable(paint, servers));
  const troubled = servers.filter((server) => conditionOf(server) !== 'up');
  const rest = servers.length - troubled.length + leftOut.servers;
  const sums = [
    sumsOf(troubled.map(conditionOf)),
    rest === 0 ? '' : `${rest} ${troubled.length < servers.length ? 'up' : 'not listed'}`,
  ];
  const body = summary(oneLine(sums.filter((sum) => sum !== '').join(', ')), troubled, (rows) =>
    serverTable(paint, rows),
  );
  const show = status.groups.length === 0 ? 'pollux broker-set show SET' : 'pollux group show GROUP';
  return section(paint, 'SERVERS', `${body}\n'${show}' shows the servers of one`);
}

const shownOf = <Row>(rows: readonly Row[], status: StatusAnswer): readonly Row[] =>
  isLarge(status) || rows.length > ROWS.allUpTo ? rows.slice(0, ROWS.worst) : rows;

function statusText(paint: Paint, status: StatusAnswer, node: string): string {
  const { node: self, counts, health } = status;
  const heard = self.leaderHeardMsAgo === null ? 'never' : `${durationText(self.leaderHeardMsAgo)} ago`;
  const brush = { ok: paint.good, warning: paint.warning, critical: paint.bad };
  const head = facts([
    ['health', openTable(brush, () => paint.warning)[health.level](healthText(health))],
    ['tier', status.tierId ?? paint.warning('not founded yet')],
    ['answered by', `${self.node} (${self.site}, ${self.role}) at ${node}`],
    ['leader', self.leader === null ? paint.bad('none known') : `${self.leader}, term ${self.term}`],
    ['current', status.stale ? paint.bad(`no, this may be old; leader heard ${heard}`) : paint.good('yes')],
    ['log', `applied ${self.appliedIndex}, committed ${self.commitIndex}, last ${self.lastIndex}`],
    ['recovery', recoveryText(paint, status.recovery, health)],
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
  const stops = shownOf(status.stops, status);
  const allAlerts = nestByCause(status.alerts);
  const alerts = shownOf(allAlerts, status);
  return [
    `${head}\n`,
    section(paint, 'NODES', status.nodes.length === 0 ? '' : nodeTable(paint, status)),
    section(paint, 'IDCS', status.idcs.length === 0 ? '' : idcTable(paint, status.idcs)),
    drillSection(paint, status),
    groupSection(paint, status),
    serverSection(paint, status),
    section(paint, 'AUTOMATIC ACTION', stops.length === 0 ? '' : stopTable(paint, stops)),
    moreLine(status.stops.length - stops.length, 'pollux status --json'),
    section(
      paint,
      `SECURITY GAPS OF ${self.node}`,
      lineList(status.securityGaps.map(({ message }) => message)),
    ),
    section(paint, ALERTS_HEADING, alerts.map((alert) => alertSummary(paint, alert)).join('\n')),
    moreLine(allAlerts.length - alerts.length + status.leftOut.alerts, 'pollux alerts'),
  ].join('');
}

/** While a rotation runs, it is shown instead of the evacuation or return that is its current step. */
function drillSection(paint: Paint, { rotation, drill }: StatusAnswer): string {
  if (rotation?.endedWallMs !== null)
    return section(paint, 'NEWEST DRILL', drill === null ? '' : drillLine(paint, drill));
  const { id, by, schedule, headline, state } = rotation;
  const brush = state === 'paused' ? paint.bad : paint.warning;
  const lines = [
    `${id} by ${schedule === null ? by : `schedule ${schedule}`}: ${brush(state === 'goingBack' ? 'going back' : state)}`,
    headline,
    `'pollux drill show --follow' follows it; '${state === 'paused' ? 'pollux drill resume' : 'pollux drill pause'}' and 'pollux drill abort' act on it`,
  ];
  return section(paint, 'ROTATION', lineList(lines));
}

function rocketmqFacts(paint: Paint, access: StatusAnswer['rocketmqAccess']): (readonly [string, string])[] {
  if (access === null) return [];
  const operators =
    access.operatorRequests === 'open'
      ? `${paint.warning('open to every address')}; rocketmq.signatures or operatorRanges limits it`
      : 'changes only as rocketmq.signatures and operatorRanges allow';
  const brokers =
    access.brokerAddresses === 'open'
      ? `${paint.warning('none may join unsigned')}; list their addresses in rocketmq.brokerRanges`
      : 'may join from rocketmq.brokerRanges';
  return [
    ['mqadmin', operators],
    ['new brokers', brokers],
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

/**
 * Summarises what has not recovered yet, the most urgent first: groups without a master, then degraded groups, then
 * slaves outside their sync set.
 */
function recoveryText(paint: Paint, recovery: RecoveryAnswer, { level }: Health): string {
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
  if (told.length === 0) return level === 'ok' ? paint.good('complete') : 'none under way';
  const text = withoutMaster > 0 ? paint.bad(told.join(', ')) : paint.warning(told.join(', '));
  return `${text}; 'pollux group show GROUP' shows which servers answer`;
}
