/** `pollux group show`: the page that an operator reads in an incident. */

import { Command } from 'commander';
import type { GroupDetail, GroupReplica } from '../../contract/groups.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { settingRows } from '../group-settings.ts';
import { done } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import type { Paint } from '../terminal.ts';
import { facts, section, table } from '../terminal.ts';
import {
  alertSection,
  automaticText,
  countText,
  masterText,
  outcomeText,
  paintedPhase,
  protectionSection,
  timeFenceText,
  timeText,
  yesNo,
} from '../words.ts';

export const groupShow: Subcommand = (register) =>
  register(
    new Command('show')
      .description("show a group's master, sync set and alerts, and each node's last probe of each server")
      .argument('<group>'),
    async ({ ask, cluster, paint }, { positionals: [group] }) => {
      const answer = await ask(`asking for ${group}`, 'groupGet', {
        parameters: { group },
        query: { cluster },
      });
      return done(answer, groupText(paint, answer));
    },
  );

export function groupText(paint: Paint, group: GroupDetail): string {
  return [
    `${headText(paint, group)}\n`,
    section(paint, 'REPLICAS', replicaTable(paint, group)),
    section(paint, 'CHANGES OF SERVERS', changeTable(paint, group)),
    section(paint, 'SEEN BY', evidenceTable(paint, group)),
    protectionSection(paint, group.protection),
    alertSection(paint, group.alerts),
  ].join('');
}

function headText(paint: Paint, group: GroupDetail): string {
  const newest = group.syncSets.at(-1);
  // `further` are the settings that have no row of their own.
  const { policy, onShortage, timeFenceSeconds, cooldownMs, ...further } = group;
  const kind = newest?.rule.kind ?? 'allOf';
  const rule = newest?.rule.kind === 'anyOf' ? `any ${newest.rule.k}` : kind === 'allOf' ? 'all' : kind;
  return facts([
    ['group', `${group.cluster}/${group.name} (${group.kind})`],
    ...(group.fromSentinels ? [['name at its Sentinels', group.fromSentinels.name] as [string, string]] : []),
    ['phase', paintedPhase(paint, group)],
    ['epoch', String(group.epoch)],
    ['master', masterText(group)],
    ['policy', `${policy}, on shortage ${onShortage}`],
    ['time fence', timeFenceText(timeFenceSeconds)],
    [
      'sync set',
      newest === undefined
        ? 'none yet'
        : `version ${newest.version}: ${rule} of ${newest.members.map(({ replica }) => replica).join(', ') || 'nobody'}`,
    ],
    ['degraded', group.degraded ? paint.warning('yes: weaker than the policy asks for') : 'no'],
    [
      'acknowledgements to wait for',
      `${countText(group.waitCount)} now, ${countText(group.waitCountAnyMaster)} with any master`,
    ],
    ['floor', `offset ${group.floor}`],
    ...group.givenUp.map(({ epoch, candidate, cut }): [string, string] => [
      'aborted promotion',
      `epoch ${epoch}: ${candidate} at offset ${cut}`,
    ]),
    ['automatic action', automaticText(paint, group)],
    ...settingRows(further),
    ['cool-down', cooldownText(paint, group, cooldownMs)],
    ...accessRows(group),
    ['owner', group.owner === '' ? '-' : group.owner],
    [
      'labels',
      Object.entries(group.labels)
        .map(([name, value]) => `${name}=${value}`)
        .join(', ') || '-',
    ],
    ['current', group.stale ? paint.bad('no, this may be old') : 'yes'],
  ]);
}

function accessRows({ access }: GroupDetail): [string, string][] {
  if (access === undefined) return [];
  return [
    ['login', access.users.length === 0 ? "the nodes'" : `its own: ${access.users.join(', ')}`],
    ['TLS', access.tls === null ? "as the nodes'" : yesNo(access.tls)],
  ];
}

function cooldownText(paint: Paint, { name, cluster, cooldown }: GroupDetail, cooldownMs: number): string {
  const rule = cooldownMs === 0 ? 'none' : `${durationText(cooldownMs)} after an automatic failover`;
  if (cooldown === null) return rule;
  const until = paint.warning(`until ${timeText(cooldown.untilWallMs)} after ${cooldown.recordId}`);
  return `${until}; '${commandLine('group acknowledge', [name], { cluster })}' ends it`;
}

function addressText({ client, announced }: GroupReplica['endpoints'], isHidden: boolean): string {
  if (isHidden) return `${client} (not announced)`;
  return announced === null ? client : `${client} (announced ${announced})`;
}

function replicaTable(paint: Paint, group: GroupDetail): string {
  const roles = openTable({ master: 'master', syncSetMember: 'in sync set', outside: 'outside' }, (role) =>
    paint.warning(role),
  );
  return table(
    paint,
    ['REPLICA', 'SITE', 'ADDRESS', 'ROLE', 'CAUGHT UP', 'PRIORITY', 'INCARNATION'],
    group.replicas.map(
      ({ id, site, endpoints, role, caughtUp, priority, replicaPriority, hidden, incarnation }) => [
        id,
        site,
        addressText(endpoints, hidden === true && role !== 'master'),
        role === 'outside' ? paint.warning(roles[role]) : roles[role],
        role === 'master' ? '-' : yesNo(caughtUp),
        replicaPriority === undefined ? String(priority) : `${priority}, replica-priority ${replicaPriority}`,
        incarnation === null ? 'not managed yet' : incarnation.slice(0, 12),
      ],
    ),
  );
}

function changeTable(paint: Paint, { serverChanges }: GroupDetail): string {
  const rows = serverChanges?.map(({ replica, address, stage, message }) => [
    replica,
    address,
    stage,
    message,
  ]);
  return rows === undefined ? '' : table(paint, ['REPLICA', 'ADDRESS', 'STAGE', 'DETAIL'], rows);
}

function evidenceTable(paint: Paint, group: GroupDetail): string {
  const rows = group.replicas.flatMap(({ id, evidence }) =>
    evidence.map(({ vantage, standing, ageMs, answerMs, outcome }) => [
      id,
      vantage,
      standing === 'alive' ? paint.good(standing) : paint.warning(standing),
      answerMs === null ? '-' : durationText(answerMs),
      durationText(ageMs),
      outcome.kind === 'answered' ? outcome.report.offset : '-',
      outcomeText(outcome),
    ]),
  );
  if (rows.length === 0) return '';
  return table(paint, ['REPLICA', 'NODE', 'STANDING', 'ANSWER TIME', 'AGE', 'OFFSET', 'LAST SEEN'], rows);
}
