/** What the tier knows about the archive's consumer group: how far the group has read, and which messages it has lost. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { RouteAnswer } from '../../contract/routes.ts';
import { isKnownKind } from '../../core/primitives/broker-kinds.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { repositionedGroup } from '../../core/primitives/stored-details.ts';
import { LOSS_ALERTS } from '../../core/topics/flows/losses.ts';
import type { AdminEndpoint, AdminRequest } from '../../sdk/admin-client.ts';
import { EXTERNAL_LIMITS } from '../../sdk/external/port.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { GapReport } from './coverage-keeper.ts';

/** Rejects with an ArchiveError if no node answers, or if the request is refused. */
export type AskTier = <Name extends AdminEndpoint>(
  name: Name,
  request: AdminRequest<Name>,
) => Promise<AnswerOf<Name>>;

export type ArchiveGroup = { readonly cluster: string; readonly consumerGroup: string };

export type TierView = ArchiveGroup & {
  readonly askedWallMs: number;
  readonly flows: AnswerOf<'flowList'>;
  readonly alerts: AnswerOf<'alertList'>;
  readonly changes: AnswerOf<'changeList'>['changes'];
  readonly clients: AnswerOf<'clientList'>['clients'];
};

/** Asks for the backlogs first, so that the later answers include every loss that has shortened a backlog. */
export async function askForView(ask: AskTier, { cluster, consumerGroup }: ArchiveGroup): Promise<TierView> {
  const query = { cluster, consumerGroup };
  const askedWallMs = Date.now();
  const flows = await ask('flowList', { query });
  const alerts = await ask('alertList', {});
  const { changes } = await ask('changeList', { query: { limit: String(LIMITS.historyChanges) } });
  const { clients } = await ask('clientList', { query });
  return { cluster, consumerGroup, askedWallMs, flows, alerts, changes, clients };
}

/** The members with the SDK that are reading the topic. */
export const membersOf = ({ clients }: TierView, topic: string): string[] =>
  clients.flatMap(({ kind, topics, consumer }) =>
    kind === undefined && consumer?.isActive && topics.includes(topic) ? [consumer.member] : [],
  );

/** The time before which the group has acknowledged every message of the topic, or null if the tier cannot tell. */
export function acknowledgedUntil(view: TierView, { topic, groups, external }: RouteAnswer): number | null {
  const flow = view.flows.flows.find((one) => one.topic === topic);
  // A route does not name the broker sets behind RocketMQ's proxies, so any master of the cluster may be one of them.
  const lacksSample = view.flows.problems.some(
    (problem) => external !== undefined || groups.some(({ group }) => group === problem.group),
  );
  // Only a member that reads notices messages that were removed behind the tier's back.
  const isRead = membersOf(view, topic).length > 0;
  if (flow === undefined || lacksSample || !isRead || view.alerts.stale) return null;
  const oldestAgeMs = flow.backlog === 0 ? 0 : flow.oldestAgeMs;
  if (oldestAgeMs === null || !isKnownKind(flow.kind)) return null;
  return Math.max(0, view.askedWallMs - flow.sampledMsAgo - oldestAgeMs - FETCHED_MS[flow.kind]);
}

/** RocketMQ's backlog leaves out the messages that a member has fetched, until they become visible again. */
const FETCHED_MS = { streams: 0, kafka: 0, rocketmq: EXTERNAL_LIMITS.invisibleMs } as const;

/** The history cuts off a long list of topics, so such a list may have had any topic. */
const namesTopic = (detail: string, topic: string): boolean =>
  detail.length >= LIMITS.textCharacters || (detail.split(' of ').at(-1) ?? '').split(', ').includes(topic);

export function gapsOf(view: TierView, topic: string, confirmedWallMs: number): GapReport[] {
  const { cluster, consumerGroup } = view;
  const losses = view.alerts.alerts.filter(({ name, subject, sinceWallMs }) => {
    if (!LOSS_ALERTS.some((loss) => loss === name)) return false;
    if (subject?.cluster !== cluster || subject.topic !== topic) return false;
    if (subject.consumerGroup !== undefined) return subject.consumerGroup === consumerGroup;
    // On Streams the alert does not say which group has lost messages. A deletion can hit any group, but retention
    // hits only one that is behind. The SDK also counts what retention has dropped.
    return name === 'messagesVanished' || sinceWallMs - confirmedWallMs > ARCHIVE_LIMITS.lossReportMs;
  });
  const skips = view.changes.filter(
    ({ kind, detail }) =>
      kind === 'consumersSkipped' &&
      repositionedGroup(detail, cluster) === consumerGroup &&
      namesTopic(detail, topic),
  );
  return [
    ...losses.map(({ message }): GapReport => ({ cause: 'removed', detail: message })),
    ...skips.map(
      ({ by, detail, wallMs }): GapReport => ({
        cause: 'skipped',
        detail: `The archive's consumer group was made to skip messages, by ${by} (${detail}).`,
        wallMs,
      }),
    ),
  ];
}
