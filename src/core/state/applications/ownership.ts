/** Which application owns a topic or a consumer group, and whether one may be made without an application. */
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import {
  type Application,
  applicationKey,
  type Bounds,
  type RateLimits,
  type TopicGrants,
} from './application.ts';
import { effectiveGrants } from './approved-grants.ts';

/** `bounds` and `limits` are the ones set for this topic or consumer group itself. */
export type Owned = {
  readonly application: Application;
  readonly bounds: Bounds;
  readonly limits?: RateLimits | undefined;
  readonly grants?: TopicGrants | undefined;
};

export type Ownership = {
  ofTopic(cluster: string, topic: string): Owned | null;
  ofConsumerGroup(cluster: string, consumerGroup: string): Owned | null;
};

/**
 * The party towards whose share of a limit something counts (`fair-limits.ts`). Everything without an application is
 * one party, so that nobody gains a larger share by inventing names.
 */
export const partyOf = (application: Application | null | undefined): string =>
  application ? applicationKey(application) : '';

/** Builds an index, so a caller keeps the result for all look-ups of one pass. */
export function ownershipOf(applications: Iterable<Application>): Ownership {
  const topics = new Map<string, Owned>();
  const groups = new Map<string, Owned>();
  for (const application of applications) {
    const { cluster } = application;
    for (const topic of application.topics) {
      const { name, bounds, limits } = topic;
      const grants = effectiveGrants(topic);
      topics.set(`${cluster}/${name}`, { application, bounds, limits, ...(grants && { grants }) });
    }
    for (const { name, bounds, limits } of application.consumerGroups)
      groups.set(`${cluster}/${name}`, { application, bounds, limits });
  }
  return {
    ofTopic: (cluster, topic) => topics.get(`${cluster}/${topic}`) ?? null,
    ofConsumerGroup: (cluster, name) => groups.get(`${cluster}/${name}`) ?? null,
  };
}

/** The rate limits of each application's topics, by name. A changed application is a new object. */
const RATE_LIMITS_OF = new WeakMap<Application, ReadonlyMap<string, number>>();

export function rateLimitsOf(application: Application): ReadonlyMap<string, number> {
  const known = RATE_LIMITS_OF.get(application);
  if (known !== undefined) return known;
  const limits = new Map(
    application.topics.flatMap(({ name, limits }) =>
      limits?.perSecond === undefined ? [] : [[name, limits.perSecond]],
    ),
  );
  RATE_LIMITS_OF.set(application, limits);
  return limits;
}

/** A topic's rate limit, or null. It serves routes, for which the index of `ownershipOf` would cost too much to build. */
export function rateLimitOf(
  applications: Iterable<Application>,
  cluster: string,
  topic: string,
): number | null {
  for (const application of applications) {
    const limit = application.cluster === cluster ? rateLimitsOf(application).get(topic) : undefined;
    if (limit !== undefined) return limit;
  }
  return null;
}

/** Takes a removed topic or consumer group out of its application. */
export function disown(
  applications: Map<string, Application>,
  list: 'topics' | 'consumerGroups',
  isRemoved: (cluster: string, name: string) => boolean,
): void {
  for (const [key, application] of applications) {
    const left = application[list].filter(({ name }) => !isRemoved(application.cluster, name));
    if (left.length < application[list].length) applications.set(key, { ...application, [list]: left });
  }
}

/** Refuses to make a topic or a consumer group by itself, if the tier requires an application for that. */
export function checkMayCreate(state: { readonly requiresApplication: boolean }, what: string): Result<null> {
  if (!state.requiresApplication) return accepted(null);
  const why = `This tier requires an application for ${what}: list it in the application's file, and run \`pollux apply FILE\`.`;
  return refused('notPermitted', why);
}
