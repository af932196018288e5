/** Checks the grants that a file lists, and the approved grants that an apply withdraws. */
import type { ApplicationRequest } from '../../contract/applications.ts';
import {
  APPLICATION_LIMITS,
  consentText,
  namedGrantText,
  TOPIC_USES,
  type TopicUse,
} from '../../core/primitives/applications.ts';
import { firstNames, groupBy } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { NamedGrant } from '../../core/state/applications/application.ts';
import { approvedGrantsOf, isNamedIn, isSameGrant } from '../../core/state/applications/approved-grants.ts';
import type { MetadataState } from '../../core/state/state.ts';

const TOPICS_NAMED = 3;

export const withdrawalWarning = (use: TopicUse, losers: string): string =>
  `Warning: the ${use}s of ${losers} stop within seconds if they go through the SDK or a gateway. Grants do not bind stock clients, which go on.`;

/**
 * Refuses to withdraw an approved grant that the file also gives. The apply would report the withdrawal, but
 * the file's grant would stay in force.
 */
export function checkWithdrawals({ application, remove }: ApplicationRequest): Result<null> {
  for (const [position, grant] of (remove.grants ?? []).entries()) {
    const { grants } = application.topics.find(({ name }) => name === grant.topic) ?? {};
    if (grants?.[grant.use] !== 'all' && !isNamedIn(grants, grant)) continue;
    const use = consentText({ kind: grant.use, name: grant.topic });
    return refused(
      'invalidRequest',
      `The file itself lets ${grant.application} ${use}; change the topic's grants there.`,
      {
        field: `remove.grants.${position}`,
      },
    );
  }
  return accepted(null);
}

const listedGrantsOf = ({ topics }: ApplicationRequest['application']): NamedGrant[] =>
  topics.flatMap(({ name: topic, grants }) =>
    TOPIC_USES.flatMap((use) => {
      const names = grants?.[use] ?? [];
      return names === 'all' ? [] : names.map((application) => ({ topic, use, application }));
    }),
  );

function unknownGranteeText(
  state: MetadataState,
  cluster: string,
  name: string,
  grants: readonly NamedGrant[],
): string {
  const topics = firstNames([...new Set(grants.map(({ topic }) => topic))], TOPICS_NAMED);
  const problem = `The grants of ${topics} name the application "${name}", which cluster ${cluster} does not have.`;
  if (name.toLowerCase() === 'all')
    return `${problem} To grant every application, write \`${grants[0]?.use}: all\` without brackets.`;
  const alike = [...state.applications.values()].filter(
    (one) => one.name.toLowerCase() === name.toLowerCase(),
  );
  const meant = alike.find((one) => one.cluster === cluster) ?? alike[0];
  if (meant === undefined) return `${problem} An application that gets this name later will have the grant.`;
  return meant.cluster === cluster
    ? `${problem} Did you mean ${meant.name}?`
    : `${problem} The grant does not reach ${meant.cluster}/${meant.name}, which is in another cluster.`;
}

/**
 * Warns of grants to unknown applications, and of withdrawals of grants that do not exist. Neither is
 * refused, because the application may be declared later, and a repeated apply withdraws the same grants
 * again.
 */
export function grantWarnings(
  state: MetadataState,
  cluster: string,
  { application, remove }: ApplicationRequest,
): string[] {
  const { grantWarningsListed } = APPLICATION_LIMITS;
  const isKnown = (name: string): boolean =>
    name === application.name || state.applications.has(`${cluster}/${name}`);
  const unknown = groupBy(
    listedGrantsOf(application).filter((grant) => !isKnown(grant.application)),
    (grant) => grant.application,
  );
  const warnings = [...unknown]
    .slice(0, grantWarningsListed)
    .map(([name, grants]) => unknownGranteeText(state, cluster, name, grants));
  if (unknown.size > grantWarningsListed)
    warnings.push(`The grants name ${unknown.size} unknown applications in all.`);
  const approved = approvedGrantsOf(state.applications.get(`${cluster}/${application.name}`));
  const absent = (remove.grants ?? []).filter((grant) => !approved.some((one) => isSameGrant(one, grant)));
  if (absent.length > 0)
    warnings.push(
      `There is no approved grant ${firstNames(absent.map(namedGrantText), grantWarningsListed)} to withdraw.`,
    );
  return warnings;
}
