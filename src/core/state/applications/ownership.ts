/** Finds the application that owns a topic or a consumer group. */
import type { Application, Bounds } from './application.ts';

/** `bounds` are the ones set for this topic or consumer group itself. */
export type Owned = { readonly application: Application; readonly bounds: Bounds };

export type Ownership = {
  ofTopic(cluster: string, topic: string): Owned | null;
  ofConsumerGroup(cluster: string, consumerGroup: string): Owned | null;
};

/** Builds an index, so a caller keeps the result for all look-ups of one pass. */
export function ownershipOf(applications: Iterable<Application>): Ownership {
  const [topics, groups] = [new Map<string, Owned>(), new Map<string, Owned>()];
  for (const application of applications) {
    const { cluster } = application;
    for (const { name, bounds } of application.topics)
      topics.set(`${cluster}/${name}`, { application, bounds });
    for (const { name, bounds } of application.consumerGroups)
      groups.set(`${cluster}/${name}`, { application, bounds });
  }
  return {
    ofTopic: (cluster, topic) => topics.get(`${cluster}/${topic}`) ?? null,
    ofConsumerGroup: (cluster, name) => groups.get(`${cluster}/${name}`) ?? null,
  };
}
