/** Tells a member of a consumer group what an archiver has to know of that group. A `client` token is enough for it. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { boundsOf } from '../../core/state/applications/bounds.ts';
import { ownerOfGroup } from '../../core/state/applications/topic-access.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { requireConsumerGroup } from '../../core/state/tier/consumer-groups.ts';
import { isDenied } from '../../governance/topics/flows/lost-grants.ts';
import { serve } from '../endpoint.ts';
import { listClients } from './sessions.ts';

function hasAgeAlert(state: MetadataState, cluster: string, consumerGroup: string): boolean {
  const application = ownerOfGroup(state, cluster, consumerGroup);
  const own = application?.consumerGroups.find(({ name }) => name === consumerGroup);
  return application !== null && boundsOf(application, own?.bounds).ageMs !== null;
}

export const consumerGroupPositions = serve(
  ENDPOINTS.consumerGroupPositions,
  async ({ parameters: { consumerGroup }, query: { cluster }, ports }) => {
    const { nodeApi, governance, clock } = ports;
    const group = requireConsumerGroup(nodeApi.state(), cluster, consumerGroup);
    if (!group.ok) return group;
    const { topics = [] } = group.value;
    const heard = await listClients(ports, { cluster, consumerGroup });
    if (!heard.ok) return heard;
    const sampled = await governance.view('flowPositions', { cluster, consumerGroup, topics });
    if (!sampled.ok) return sampled;
    const state = nodeApi.state();
    const vanished = nodeApi.alerts().filter(({ name }) => name === 'messagesVanished');
    return accepted({
      wallMs: clock.now().wallMs,
      hasAgeAlert: hasAgeAlert(state, cluster, consumerGroup),
      members: heard.value.clients.flatMap(({ consumer }) => consumer?.member ?? []),
      topics: sampled.value.map((one) => {
        const isGranted = !isDenied(state, { cluster, topic: one.topic, consumerGroup });
        const losses = vanished.filter(
          ({ subject }) =>
            subject.group?.startsWith(`${cluster}/`) &&
            subject.topic === one.topic &&
            (subject.consumerGroup ?? consumerGroup) === consumerGroup,
        );
        return isGranted
          ? { ...one, isGranted, losses: losses.map(({ message }) => message) }
          : { topic: one.topic, isGranted, positions: null, unsampledGroups: [], losses: [] };
      }),
    });
  },
);
