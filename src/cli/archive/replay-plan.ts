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

type ReplayReceivers = {
  readonly consumerGroups: readonly { readonly name: string; readonly owner: string | null }[];
  /** False if a broker could not be sampled, so that it may know further groups. */
  readonly hasAllGroups: boolean;
};

export type ReplayPlan = ReplayCount &
  ReplayReceivers &
  ArchiveExtent & {
    readonly topic: string;
    readonly to: string;
    readonly perSecond: number;
  };

/** The groups that are declared with the topic, and those that only its brokers know, such as groups of stock consumers. */
export async function receiversOf(
  { ask, client, cluster }: Invocation,
  topic: string,
): Promise<ReplayReceivers> {
  const { flows, leftOff, problems } = await ask('listing the consumer groups', 'flowList', {
    query: { cluster, topic },
  });
  const owners = new Map(flows.map(({ consumerGroup, owner }) => [consumerGroup, owner]));
  for (const { name, owner, topics } of orFail(await listConsumerGroups(client, cluster)).consumerGroups)
    if (owners.has(name) || topics?.includes(topic)) owners.set(name, owner);
  return {
    consumerGroups: [...owners.keys()].sort().map((name) => ({ name, owner: owners.get(name) ?? null })),
    hasAllGroups: leftOff === 0 && problems.length === 0,
  };
}

export function replayPlanText(paint: Paint, plan: ReplayPlan): string {
  const { messages, period, perSecond, consumerGroups, leftOut, firstLeftOut } = plan;
  const head = facts([
    [
      'replay',
      `${counted(messages, 'message')} (${sizeText(plan.bodyBytes)}) of topic ${plan.topic} to topic ${plan.to}`,
    ],
    ['first sent', period === null ? '-' : periodText(period)],
    [
      'rate',
      `at most ${perSecond} a second, which takes at least ${durationText((1_000 * messages) / perSecond)}`,
    ],
  ]);
  const rows = consumerGroups.map(({ name, owner }) => [name, owner ?? '']);
  const notes = [
    ...(rows.length === 0 ? [`No consumer group reads topic ${plan.to}.`] : []),
    ...(plan.hasAllGroups
      ? []
      : ["Further groups may get the messages; 'pollux flows' says what the tier cannot see."]),
    'The messages keep their ids, so a consumer that drops duplicates by id skips those that it has handled.',
  ];
  return [
    `${head}\n`,
    rows.length === 0 ? '' : `\n${table(paint, ['CONSUMER GROUP THAT GETS THEM', 'OWNER'], rows)}\n`,
    section(
      paint,
      `LEFT OUT: ${counted(leftOut, 'message')} that topic ${plan.to} cannot get unchanged`,
      lineList(firstLeftOut.map(({ id, reason }) => `${id}: ${reason}`)),
    ),
    `\n${extentText(paint, plan)}\n${lineList(notes)}`,
  ].join('');
}
