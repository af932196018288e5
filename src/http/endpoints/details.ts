/**
 * The endpoints for the details of topics, consumer groups and brokers. The governance worker reads the
 * details from the brokers.
 */
import type { ConsumerDetails } from '../../contract/details.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import { principalOf } from '../../core/access/roles.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { seesContents } from '../../core/state/applications/grants.ts';
import { resolveTopic, type TopicAccess } from '../../core/state/applications/topic-access.ts';
import { refuseUnknownTopic } from '../../core/state/topic-view.ts';
import { type MemberDetails, withoutFilters, withoutProducers } from '../../governance/topics/details.ts';
import { type Caller, type HttpListenerPorts, serve } from '../endpoint.ts';
import { askBrokers, askForMessages } from './messages.ts';
import { listClients } from './sessions.ts';

/** Whether the caller may see a topic's stock producers, and the filters of its consumers. */
export const seesClients = (
  { nodeApi }: HttpListenerPorts,
  caller: Caller | null,
  access: TopicAccess | null,
): boolean => !nodeApi.state().enforcesGrants || seesContents(access, principalOf(caller?.grant, 'own'));

export const topicDetails = serve(ENDPOINTS.topicDetails, async ({ topic, caller, ports }) => {
  if (!topic.ok) return topic;
  const details = await askForMessages(ports, 'topicDetails', { places: topic.value.places });
  return !details.ok || seesClients(ports, caller, topic.value.access)
    ? details
    : accepted(withoutProducers(details.value));
});

/**
 * Adds the consumer group's members that are missing from the brokers' details: SDK clients, which have a
 * session with the tier, and members that the last sample knows only by name.
 */
async function withOtherMembers(
  ports: HttpListenerPorts,
  flow: FlowDetailAnswer,
  details: ConsumerDetails,
): Promise<ConsumerDetails> {
  const sessions = await listClients(ports, flow);
  const members: MemberDetails[] = [...details.members];
  for (const { consumer, idc, version, topics } of sessions.ok ? sessions.value.clients : [])
    if (consumer !== null)
      members.push({
        member: consumer.member,
        idc,
        version: version && `pollux ${version}`,
        topics: [...topics],
        filter: null,
      });
  const described = new Set(members.map(({ member }) => member));
  for (const one of flow.members ?? [])
    if (!described.has(one.member)) members.push({ ...one, version: null, topics: null, filter: null });
  if (!sessions.ok) return { ...details, members, problems: [...details.problems, sessions.refusal.message] };
  const isWhole = sessions.value.isComplete && sessions.value.leftOff === 0;
  return {
    ...details,
    members,
    notes: isWhole
      ? details.notes
      : [
          ...details.notes,
          "The leader is new, or the group is very large, so some of the SDK's members may be missing.",
        ],
  };
}

export async function detailsOfFlow(
  ports: HttpListenerPorts,
  caller: Caller | null,
  flow: FlowDetailAnswer,
): Promise<Result<ConsumerDetails>> {
  const { cluster, consumerGroup } = flow;
  const topic = resolveTopic(ports.nodeApi.state(), cluster, flow.topic);
  if (topic === null) return refuseUnknownTopic(cluster, flow.topic);
  const places = topic.places.filter(({ group }) => flow.queues.some((queue) => queue.group === group));
  const details = await askForMessages(ports, 'consumerDetails', { places, consumerGroup });
  if (!details.ok) return details;
  const permitted = seesClients(ports, caller, topic.access) ? details.value : withoutFilters(details.value);
  return accepted(await withOtherMembers(ports, flow, permitted));
}

export const brokerSetDetails = serve(ENDPOINTS.brokerSetDetails, ({ parameters: { brokerSet }, ports }) => {
  const set = ports.nodeApi.state().namedSets.get(groupName(brokerSet));
  if (set === undefined)
    return refused(
      'unknownBrokerSet',
      `No broker of a set ${brokerSet} is registered; \`pollux broker-set list\` shows all sets.`,
      { field: 'brokerSet' },
    );
  return askBrokers(ports, 'brokerDetails', {
    holder: { kind: 'rocketmq', cluster: set.cluster, group: set.name },
    brokers: sortedBy([...set.addresses], ([id]) => id).map(([id, address]) => ({
      address,
      role: id === 0 ? 'master' : 'slave',
    })),
  });
});
