/** Flows and the rates of topics come from the memory of this node's governance worker. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const flowList = serve(ENDPOINTS.flowList, ({ query, ports }) =>
  ports.governance.view('flowList', query),
);

export const flowGet = serve(ENDPOINTS.flowGet, async ({ query, ports }) => {
  const flow = await ports.governance.view('flowGet', query);
  if (!flow.ok) return flow;
  if (flow.value !== null) return accepted(flow.value);
  const { cluster, topic, consumerGroup } = query;
  return refused(
    'unknownConsumerGroup',
    `No sample shows the consumer group ${consumerGroup} in the topic ${topic}. List the sampled ones with: ${commandLine('flows', [], { cluster })}`,
  );
});

export const topicRateList = serve(ENDPOINTS.topicRateList, ({ query, ports }) =>
  ports.governance.view('topicRateList', query),
);
