/** The node's side of the stops of RocketMQ topics' writes. */
import type { SetPlace, WriteStop, WriteStopCalls } from '../ports.ts';
import { placesOf } from './orders.ts';
import type { NodeSide } from './ports.ts';

export function writeStopCalls({ nodeApi, nodesFor }: NodeSide): WriteStopCalls {
  const setsOfTopic = (topic: string): SetPlace[] => {
    const state = nodeApi.state();
    const sets = state.declaredTopics.get(topic)?.queues.flatMap(({ set }) => state.namedSets.get(set) ?? []);
    return placesOf(state, sets ?? [], nodesFor);
  };
  return {
    setsOfTopic,
    writeStops() {
      const stops: WriteStop[] = [];
      for (const { name: topic, writeStop } of nodeApi.state().declaredTopics.values())
        if (writeStop !== undefined)
          stops.push({ ...writeStop, topic, cluster: setsOfTopic(topic)[0]?.cluster ?? '' });
      return stops;
    },
  };
}
