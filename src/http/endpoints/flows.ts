/** Flows and the rates of topics come from the memory of this node's governance worker. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { principalOf } from '../../core/access/roles.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { seesContents } from '../../core/state/applications/grants.ts';
import { accessOfName } from '../../core/state/applications/topic-access.ts';
import { contentsShown } from '../audit.ts';
import { serve } from '../endpoint.ts';
import { detailsOfFlow } from './details.ts';

export const flowList = serve(ENDPOINTS.flowList, ({ query, ports }) =>
  ports.governance.view('flowList', query),
);

export const flowGet = serve(ENDPOINTS.flowGet, async ({ query, caller, ports }) => {
  const flow = await ports.governance.view('flowGet', query);
  if (!flow.ok) return flow;
  const { cluster, topic, consumerGroup } = query;
  if (flow.value === null)
    return refused(
      'unknownConsumerGroup',
      `No sample shows the consumer group ${consumerGroup} in the topic ${topic}. List the sampled ones with: ${commandLine('flows', [], { cluster })}`,
    );
  if (query.details !== 'true') return accepted(flow.value);
  const details = await detailsOfFlow(ports, caller, flow.value);
  return details.ok ? accepted({ ...flow.value, details: details.value }) : details;
});

const WITHHELD_KEY = '(shown only to those who may read the topic)';

export const topicRateList = serve(ENDPOINTS.topicRateList, async ({ query, caller, ports }) => {
  const rates = await ports.governance.view('topicRateList', query);
  if (!rates.ok) return rates;
  const state = ports.nodeApi.state();
  const topics = rates.value.topics.map((one) =>
    one.hotKey === null ||
    !state.enforcesGrants ||
    seesContents(accessOfName(state, one.cluster, one.topic), principalOf(caller?.grant, 'own'))
      ? one
      : { ...one, hotKey: { ...one.hotKey, key: WITHHELD_KEY } },
  );
  const shown = topics.filter(({ hotKey }) => hotKey !== null && hotKey.key !== WITHHELD_KEY);
  return {
    ...accepted({ ...rates.value, topics }),
    ...(caller !== null && shown.length > 0 && { audited: contentsShown(shown) }),
  };
});
