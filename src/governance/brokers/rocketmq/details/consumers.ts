/** A consumer group's offsets and members at one master. */
import { z } from 'zod';
import { sortedBy } from '../../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { RETRY_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import { clientVersionText } from '../../../../rocketmq/wire/messages/admin.ts';
import { joinGroups } from '../../../topics/consumer-groups.ts';
import type { ConsumerDetails, MemberDetails } from '../../../topics/details.ts';
import type { MemberReport } from '../../../topics/samples.ts';
import type { BrokerHost } from '../../host.ts';
import type { SampleOrder } from '../../port.ts';
import type { AtSet } from '../messages/at-set.ts';
import { readExtents, readMembers, readOffsets } from '../requests.ts';

const BEHIND_PROXY = "RocketMQ's brokers do not know the stock members behind a separate proxy.";
const UNREPORTED =
  'Some members have not reported their own subscription. They are shown with the one that the broker keeps for the whole group.';

const subscriptionSchema = z.object({ subString: z.string() }).catch({ subString: '*' });

/**
 * Returns the reports in which the members describe their own subscriptions, by client id. They are taken from the
 * samples, because asking for a report can block a consumer, and only the sampler knows when asking is safe. The sample
 * of any broker set in the cluster may have a member's report.
 */
async function sampledReports(
  { node }: BrokerHost,
  { place, facts }: AtSet,
  consumerGroup: string,
  earlier: SampleOrder['earlier'],
): Promise<ReadonlyMap<string, MemberReport | null>> {
  const sets = [facts.set, ...(await node.setsBeside([facts.set]))];
  const samples = sets.flatMap((group) => {
    const found = earlier({ ...place, group });
    return found?.value.kind === 'rocketmq' ? { value: found.value, ageMs: found.ageMs } : [];
  });
  const members = joinGroups(samples, [], consumerGroup).flatMap((group) => group.members);
  return new Map(members.map(({ clientId, report }) => [clientId, report]));
}

export async function consumerDetails(
  host: BrokerHost,
  at: AtSet,
  consumerGroup: string,
  earlier: SampleOrder['earlier'],
): Promise<Result<ConsumerDetails>> {
  const { broker, place } = at;
  // Read the committed offsets before the queues' ends, so that concurrent traffic cannot make an offset seem to be
  // beyond the end.
  const stored = await readOffsets(broker);
  if (!stored.ok) return stored;
  const extents = await readExtents(broker, place.topic);
  if (!extents.ok) return extents;
  const online = await readMembers(broker, consumerGroup);
  if (!online.ok) return online;
  const reports = await sampledReports(host, at, consumerGroup, earlier);
  const ofGroup = [...online.value.subscriptionTable].map(([topic, subscription]) => ({
    topic,
    expression: subscriptionSchema.parse(subscription).subString,
  }));
  const members = online.value.connectionSet.map((client): MemberDetails => {
    const subscriptions = reports.get(client.clientId)?.subscriptions ?? ofGroup;
    return {
      member: client.clientId,
      idc: host.brokers.idcOfClient(client.clientId, client.clientAddr),
      version: clientVersionText(client),
      topics: subscriptions.map(({ topic }) => topic).filter((topic) => !topic.startsWith(RETRY_PREFIX)),
      filter: subscriptions.find(({ topic }) => topic === place.topic)?.expression ?? null,
    };
  });
  const committed = stored.value.offsetTable.get(`${place.topic}@${consumerGroup}`);
  const offsets = sortedBy([...extents.value], ([queue]) => queue).map(
    ([queue, { minOffset, maxOffset }]) => ({
      group: place.group,
      queue,
      start: String(minOffset),
      position: committed?.get(String(queue))?.toString() ?? null,
      end: String(maxOffset),
    }),
  );
  const notes = members.every(({ member }) => reports.get(member))
    ? [BEHIND_PROXY]
    : [UNREPORTED, BEHIND_PROXY];
  return accepted({ offsets, members, notes, problems: [] });
}
