/** The plan of a replay: what it sends, and who gets it. */
import type { ArchiveExtent } from '../../archive/reading/extent.ts';
import type { ReplayCount } from '../../archive/replay/outgoing.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { orFail } from '../ask.ts';
import { listConsumerGroups } from '../lists.ts';
import type { Invocation } from '../register.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';
import { extentText, periodText } from './extent.ts';

export type ReplayReceivers = {
  readonly consumerGroups: readonly { readonly name: string; readonly owner: string | null }[];
  /** False if a broker could not be sampled, or if the token may not list consumer groups. */
  readonly hasAllGroups: boolean;
};

export type ReplayPlan = ReplayCount &
  ReplayReceivers &
  ArchiveExtent & {
    readonly topic: string;
    readonly to: string;
    /** Null if all consumer groups of the topic `to` get the messages. */
    readonly toGroup: string | null;
    readonly perSecond: number;
  };

/**
 * The groups that are declared with the topic, and those that only its brokers know, such as groups of stock consumers.
 * An application's `client` token may replay, but may not be allowed to read that list.
 */
export async function receiversOf(
  { progress, client, cluster }: Invocation,
  topic: string,
): Promise<ReplayReceivers> {
  const listed = await progress.during(
    'listing the consumer groups',
    client.call('flowList', { query: { cluster, topic } }),
  );
  if (!listed.ok && listed.failure.kind === 'refused' && listed.failure.refusal.code === 'notPermitted')
    return { consumerGroups: [], hasAllGroups: false };
  const { flows, leftOff, problems } = orFail(listed);
  const owners = new Map(flows.map(({ consumerGroup, owner }) => [consumerGroup, owner]));
  for (const { name, owner, topics } of orFail(await listConsumerGroups(client, cluster)).consumerGroups)
    if (owners.has(name) || topics?.includes(topic)) owners.set(name, owner);
  return {
    consumerGroups: [...owners.keys()].sort().map((name) => ({ name, owner: owners.get(name) ?? null })),
    hasAllGroups: leftOff === 0 && problems.length === 0,
  };
}

export const targetText = ({ to, toGroup }: Pick<ReplayPlan, 'to' | 'toGroup'>): string =>
  toGroup === null ? `topic ${to}` : `consumer group ${toGroup} on topic ${to}`;

function receiversNotes({ to, toGroup, consumerGroups, hasAllGroups }: ReplayPlan): string[] {
  if (toGroup !== null)
    return [
      'No other consumer group gets the messages, unless it reads a Redis Stream without the SDK or the gateway.',
    ];
  if (!hasAllGroups)
    return [
      `EVERY consumer group of topic ${to} gets the messages, but this plan cannot name them all. With the token of an owner, 'pollux flows' says more.`,
    ];
  return consumerGroups.length === 0 ? [`No consumer group reads topic ${to}.`] : [];
}

export function replayPlanText(paint: Paint, plan: ReplayPlan): string {
  const { messages, period, perSecond, consumerGroups, leftOut, firstLeftOut } = plan;
  const head = facts([
    [
      'replay',
      `${counted(messages, 'message')} (${sizeText(plan.bodyBytes)}) of topic ${plan.topic} to ${targetText(plan)}`,
    ],
    ['first sent', period === null ? '-' : periodText(period)],
    [
      'rate',
      `at most ${perSecond} a second, which takes at least ${durationText((1_000 * messages) / perSecond)}`,
    ],
  ]);
  const rows = consumerGroups.map(({ name, owner }) => [name, owner ?? '']);
  const notes = [
    ...receiversNotes(plan),
    'The messages keep their ids and their first time. They have `isResent`, so a consumer can tell them from duplicates.',
  ];
  return [
    `${head}\n`,
    rows.length === 0 ? '' : `\n${table(paint, ['CONSUMER GROUP THAT GETS THEM', 'OWNER'], rows)}\n`,
    section(
      paint,
      `LEFT OUT: ${counted(leftOut, 'message')} that ${targetText(plan)} cannot get unchanged`,
      lineList(firstLeftOut.map(({ id, reason }) => `${id}: ${reason}`)),
    ),
    `\n${extentText(paint, plan)}\n${lineList(notes)}`,
  ].join('');
}
