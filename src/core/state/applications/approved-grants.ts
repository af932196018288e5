/**
 * The grants that approved requests have added to a topic. They are stored separately from the grants in the owner's
 * application file. That file does not list them, and applying it again must not withdraw them.
 */
import { TOPIC_USES, type TopicUse } from '../../primitives/applications.ts';
import type { Application, NamedGrant, TopicGrants } from './application.ts';

type OwnedTopic = Application['topics'][number];

/** Returns all grants that are in force for a topic: those in the owner's file, and those from approved requests. */
export function effectiveGrants({ grants, approvedGrants }: OwnedTopic): TopicGrants | undefined {
  if (approvedGrants === undefined) return grants;
  const effective = { ...grants };
  for (const use of TOPIC_USES) {
    const listed = grants?.[use] ?? [];
    const approved = approvedGrants[use];
    if (listed !== 'all' && approved !== undefined) effective[use] = [...listed, ...approved];
  }
  return effective;
}

export const approvedGrantsOf = (owner: Application | undefined): NamedGrant[] =>
  (owner?.topics ?? []).flatMap(({ name: topic, approvedGrants }) =>
    TOPIC_USES.flatMap((use) =>
      (approvedGrants?.[use] ?? []).map((application) => ({ topic, use, application })),
    ),
  );

export const isSameGrant = (one: NamedGrant, other: NamedGrant): boolean =>
  one.topic === other.topic && one.use === other.use && one.application === other.application;

/**
 * Whether the grants in an owner's file list the application by name. The value `all` does not count, so an approved
 * grant is still in force after the owner has removed `all` from the file.
 */
export function isNamedIn(grants: TopicGrants | undefined, { use, application }: NamedGrant): boolean {
  const listed = grants?.[use] ?? [];
  return listed !== 'all' && listed.includes(application);
}

/**
 * Replaces the approved grants of the owner's topics. A grant that the owner's file also lists is no longer stored as
 * approved, so it ends when the owner removes it from the file.
 */
export function withApprovedGrants(owner: Application, approved: readonly NamedGrant[]): Application {
  const topics = owner.topics.map(({ approvedGrants: _former, ...topic }): OwnedTopic => {
    const own = approved.filter((grant) => grant.topic === topic.name && !isNamedIn(topic.grants, grant));
    if (own.length === 0) return topic;
    const approvedGrants: { read?: string[]; write?: string[] } = {};
    for (const use of TOPIC_USES) {
      const names = new Set(own.filter((grant) => grant.use === use).map(({ application }) => application));
      if (names.size > 0) approvedGrants[use] = [...names];
    }
    return { ...topic, approvedGrants };
  });
  return { ...owner, topics };
}

/**
 * Returns the application as its file declares it, plus the approved grants of the stored application, except for the
 * `withdrawn` ones.
 */
export function inheritApprovedGrants(
  declared: Application,
  stored: Application | undefined,
  withdrawn: readonly NamedGrant[],
): Application {
  const kept = approvedGrantsOf(stored).filter((grant) => !withdrawn.some((one) => isSameGrant(one, grant)));
  return withApprovedGrants(declared, kept);
}

export function withGrantee(grants: TopicGrants = {}, use: TopicUse, name: string): TopicGrants {
  const names = grants[use] ?? [];
  return names === 'all' || names.includes(name) ? grants : { ...grants, [use]: [...names, name] };
}
