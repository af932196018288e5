/** Answers the worker's questions about topics that are closed to writes. It runs on the node's thread. */

import { accepted } from '../../../core/primitives/refusal.ts';
import { findTopicView } from '../../../core/state/topic-view.ts';
import { allClosings, closingsOf, isDeclaredAgain } from '../../topics/closings.ts';
import type { SetPlace, WriteStop, WriteStopCalls } from '../ports.ts';
import { placesOf } from './orders.ts';
import type { NodeSide } from './ports.ts';

export function writeStopCalls({ nodeApi, nodesFor, current, inSlices }: NodeSide): WriteStopCalls {
  const setsOfTopic = (topic: string): SetPlace[] => {
    const state = nodeApi.state();
    const sets = state.declaredTopics.get(topic)?.queues.flatMap(({ set }) => state.namedSets.get(set) ?? []);
    return placesOf(state, sets ?? [], nodesFor);
  };
  return {
    closings: () => inSlices(allClosings(nodeApi.state())),
    async currentClosings(cluster, topic) {
      const passed = await current();
      return passed.ok ? accepted(closingsOf(nodeApi.state(), cluster, topic)) : passed;
    },
    isDeclaredAgain: (external, topic) => isDeclaredAgain(nodeApi.state(), external, topic),
    stoppedAt(cluster, topic) {
      const found = findTopicView(nodeApi.state(), cluster, topic);
      return found && { record: found.record, sets: setsOfTopic(topic) };
    },
    writeStops() {
      const stops: WriteStop[] = [];
      const { topics, declaredTopics } = nodeApi.state();
      for (const { cluster, name, writeStop } of topics.values())
        if (writeStop !== undefined) stops.push({ ...writeStop, record: 'topic', name, cluster });
      for (const { name, writeStop } of declaredTopics.values())
        if (writeStop !== undefined)
          stops.push({
            ...writeStop,
            record: 'rocketmqTopic',
            name,
            cluster: setsOfTopic(name)[0]?.cluster ?? '',
          });
      return stops;
    },
  };
}
