/**
 * What happened after a failure, seen from outside, and where a forecast says something else. It reads the servers, the
 * SDK's acknowledgements and the tier's status. It imports nothing of `core/what-if`.
 */
import { groupDetailSchema } from '../../../src/contract/groups.ts';
import { statusAnswerSchema } from '../../../src/contract/status.ts';
import type { GroupForecastAnswer, WhatIfAnswer } from '../../../src/contract/what-if.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import type { TierNode } from '../../support/tier.ts';
import type { TrialGround, TrialGroup, TrialServer, Write } from './ground.ts';

export type GroupSeen = {
  readonly group: string;
  readonly outcome: GroupForecastAnswer['outcome'];
  readonly master: string | null;
  readonly degraded: boolean;
  /** The longest time without an acknowledgement; null while it lasts. */
  readonly pauseMs: number | null;
  /** Acknowledged writes that its master lacks in the end. */
  readonly lost: number;
};

export type Seen = { readonly leader: string | null; readonly groups: readonly GroupSeen[] };

export type Strike = {
  /** When it began, and when it was complete. */
  readonly beganMs: number;
  readonly doneMs: number;
  /** Nodes and servers that are not asked. */
  readonly struck: readonly string[];
  /** How many slaves had to acknowledge a write before, by group. */
  readonly waitCounts: ReadonlyMap<string, number>;
};

const keyOf = ({ name }: TrialGroup): string => streamKey('default', name, 0);

const idIn = (fields: readonly string[]): string | undefined => fields[fields.indexOf('id') + 1];

async function holds({ client }: TrialServer, group: TrialGroup, { entryId, id }: Write): Promise<boolean> {
  const [entry] = await client.xrange(keyOf(group), entryId, entryId);
  return entry !== undefined && idIn(entry[1]) === id;
}

const isMaster = async ({ client }: TrialServer): Promise<boolean> =>
  /^role:master/m.test(await client.info('replication'));

async function those<Item>(items: readonly Item[], is: (item: Item) => Promise<boolean>): Promise<Item[]> {
  const said = await Promise.all(items.map(is));
  return items.filter((_, at) => said[at]);
}

function longestPauseMs({ acknowledged }: TrialGroup, { beganMs }: Strike): number {
  const moments = [beganMs, ...acknowledged.map(({ atMs }) => atMs).filter((atMs) => atMs > beganMs)];
  return Math.max(0, ...moments.slice(1).map((atMs, before) => atMs - (moments[before] ?? 0)));
}

/** A group takes writes if it has acknowledged one that was sent after `sinceMs`. It takes none if it has none since the strike. */
async function seeGroup(
  group: TrialGroup,
  strike: Strike,
  sinceMs: number,
  degraded: boolean,
): Promise<GroupSeen> {
  const left = group.servers.filter(({ id }) => !strike.struck.includes(id));
  const newest = group.acknowledged.at(-1);
  const masters = await those(left, isMaster);
  const seen = { group: group.name, degraded, lost: 0 };
  if (newest === undefined || newest.sentMs < sinceMs) {
    const master = masters[0]?.id ?? null;
    const hasStopped = newest === undefined || newest.sentMs < strike.doneMs;
    const outcome = !hasStopped ? 'unknown' : master === null ? 'staysDown' : 'blocked';
    return { ...seen, outcome, master, pauseMs: null };
  }
  const holders = await those(left, (server) => holds(server, group, newest));
  const master = holders.find((server) => masters.includes(server))?.id ?? null;
  const pauseMs = longestPauseMs(group, strike);
  if (master !== `${group.name}-1`)
    return { ...seen, outcome: master === null ? 'unknown' : 'failsOver', master, pauseMs };
  // With fewer healthy slaves than it took before, writes had to wait for a new rule, or for the slave that was struck.
  const hasWaited = holders.length - 1 < (strike.waitCounts.get(group.name) ?? 0);
  return { ...seen, outcome: hasWaited ? 'goesOn' : 'unaffected', master, pauseMs };
}

/** The node that leads by its own word, and can confirm that. */
async function leadingNode({ tier }: TrialGround, struck: readonly string[]): Promise<TierNode | null> {
  const [leader = null] = await those(
    tier.nodes.filter(({ name }) => !struck.includes(name)),
    async (node) => {
      const status = statusAnswerSchema.parse((await tier.call('GET', '/v1/status', undefined, node)).body);
      return status.node.role === 'leader' && !status.stale;
    },
  );
  return leader;
}

/** For how long each node that is not struck has stood still since its start. */
export async function stalledSeconds(
  { tier }: TrialGround,
  struck: readonly string[],
): Promise<Map<string, number>> {
  const asked = tier.nodes
    .filter(({ name }) => !struck.includes(name))
    .map(async ({ name, httpUrl }) => {
      const text = await (await fetch(`${httpUrl}/metrics`)).text();
      return [name, Number(/^pollux_stalled_seconds_total\S* (\S+)/m.exec(text)?.[1] ?? 0)] as const;
    });
  return new Map(await Promise.all(asked));
}

async function ruleOf({ tier }: TrialGround, { name }: TrialGroup, node: TierNode) {
  const { body } = await tier.call('GET', `/v1/groups/${name}`, undefined, node);
  return groupDetailSchema.parse(body).syncSets.at(-1);
}

export async function waitCountsOf(ground: TrialGround, node: TierNode): Promise<Strike['waitCounts']> {
  const rules = await Promise.all(ground.groups.map((group) => ruleOf(ground, group, node)));
  return new Map(
    ground.groups.map(({ name }, at) => {
      const rule = rules[at]?.rule;
      return [name, rule?.kind === 'anyOf' ? rule.k : Number.NaN];
    }),
  );
}

export async function see(ground: TrialGround, strike: Strike, sinceMs: number): Promise<Seen> {
  const leader = await leadingNode(ground, strike.struck);
  const groups = ground.groups.map(async (group) => {
    const degraded = leader !== null && (await ruleOf(ground, group, leader))?.degraded === true;
    return seeGroup(group, strike, sinceMs, degraded);
  });
  return { leader: leader?.name ?? null, groups: await Promise.all(groups) };
}

/** Reads back from the first server, once that is the master again. Writes that are found lost are forgotten. */
export async function countLost(group: TrialGroup): Promise<number> {
  const writes = [...group.acknowledged];
  const entries = (await group.servers[0]?.client.xrange(keyOf(group), '-', '+')) ?? [];
  const kept = new Set(entries.map(([, fields]) => idIn(fields)));
  const lost = writes.filter(({ id }) => !kept.has(id));
  for (const one of lost) group.acknowledged.splice(group.acknowledged.indexOf(one), 1);
  return lost.length;
}

function groupDisagreements(row: GroupForecastAnswer, seen: GroupSeen): string[] {
  const masters = [row.nextMaster?.id ?? null, ...row.otherCandidates.map(({ id }) => id)];
  const isOwn = seen.outcome === row.outcome;
  const takesWrites = seen.pauseMs !== null;
  const checks = [
    [
      isOwn || row.race?.otherOutcomes.includes(seen.outcome),
      `${row.outcome} was foreseen, and it is ${seen.outcome}`,
    ],
    [masters.includes(seen.master), `master ${masters.join(' or ')} was foreseen, and it is ${seen.master}`],
    [!isOwn || !takesWrites || row.degraded === seen.degraded, `degraded: ${row.degraded} was foreseen`],
    [
      seen.lost === 0 || row.loss.kind === 'possible',
      `no loss was foreseen, and ${seen.lost} writes are gone`,
    ],
  ] as const;
  return checks.filter(([holds]) => holds !== true).map(([, text]) => `${row.group}: ${text}`);
}

/** Empty where the forecast agrees with what was seen. */
export function disagreements({ tier, groups }: Pick<WhatIfAnswer, 'tier' | 'groups'>, seen: Seen): string[] {
  const isLeaderRight = seen.leader === null ? !tier.keepsMajority : tier.nextLeaders.includes(seen.leader);
  return [
    ...(isLeaderRight
      ? []
      : [`leader ${tier.nextLeaders.join(' or ')} was foreseen, and it is ${seen.leader}`]),
    ...seen.groups.flatMap((one) => {
      const row = groups.find(({ group }) => group === one.group);
      return row === undefined ? [`${one.group}: nothing was foreseen`] : groupDisagreements(row, one);
    }),
  ];
}

const timeText = (ms: number | null): string => (ms === null ? '-' : `${Math.round(ms)} ms`);

/** Prediction and outcome, side by side. */
export function sideBySide({ tier, groups }: WhatIfAnswer, seen: Seen): string[] {
  const rows = seen.groups.map((one) => {
    const row = groups.find(({ group }) => group === one.group);
    const outcomes = [row?.outcome, ...(row?.race?.otherOutcomes ?? [])].join('|');
    const masters = [row?.nextMaster ?? [], row?.otherCandidates ?? []].flat().map(({ id }) => id);
    return [
      ...[one.group, `${outcomes}${row?.degraded ? ', degraded' : ''}`, masters.join('|') || '-'],
      ...[timeText(row?.pauseMs ?? null), row?.loss.kind ?? '-', '|'],
      ...[
        `${one.outcome}${one.degraded ? ', degraded' : ''}`,
        one.master ?? '-',
        timeText(one.pauseMs),
        `${one.lost}`,
      ],
    ];
  });
  const table = [
    ['', 'FORESEEN', 'MASTER', 'PAUSE', 'LOSS', '|', 'HAPPENED', 'MASTER', 'PAUSE', 'LOST'],
    ...rows,
    ['leader', '', tier.nextLeaders.join('|'), '', '', '|', '', seen.leader ?? '-', '', ''],
  ];
  const widthOf = (column: number): number => Math.max(...table.map((row) => row[column]?.length ?? 0));
  return table.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widthOf(column)))
      .join('  ')
      .trimEnd(),
  );
}
