/**
 * The only place that decides who may read or write a topic. For each kind of `TopicAccess` it lists the callers that
 * are allowed, and refuses all others.
 */
import type { Principal } from '../../access/roles.ts';
import { noGrantText, type TopicUse } from '../../primitives/applications.ts';
import { unreachable } from '../../primitives/assert.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { MetadataState } from '../state.ts';
import type { TopicPlace } from '../topic-view.ts';
import { applicationKey } from './application.ts';
import {
  accessOfName,
  ownerOfGroup,
  type ResolvedTopic,
  type TopicAccess,
  type TopicOwner,
} from './topic-access.ts';

type Use = { readonly cluster: string; readonly topic: string; readonly use: TopicUse };

/**
 * Returns the topic's owner, or null if it has none. A topic without an owner may still be restricted, so use
 * `checkGrant` to decide about access.
 */
export function ownerOfTopic(state: MetadataState, cluster: string, topic: string): TopicOwner | null {
  const access = accessOfName(state, cluster, topic);
  return access?.kind === 'owned' ? access : null;
}

/**
 * Returns the `cluster/name` of each application that may read or write the topic, as `use` says. The owner comes
 * first.
 */
export function granteesOf(access: TopicAccess, use: TopicUse): string[] | 'all' {
  switch (access.kind) {
    case 'neverOwned':
      return 'all';
    case 'owned':
    case 'orphaned': {
      const { cluster, name: owner } = access.application;
      const names = access.grants?.[use] ?? [];
      return names === 'all' ? 'all' : [owner, ...names].map((name) => applicationKey({ cluster, name }));
    }
    case 'ofConsumerGroup':
      return access.application === null ? [] : [applicationKey(access.application)];
    case 'leftover':
    case 'system':
      return [];
    default:
      return unreachable(access);
  }
}

export function isGranted(access: TopicAccess, use: TopicUse, principal: Principal): boolean {
  if (principal === 'operator') return true;
  if (principal === 'everyApplication') return access.kind !== 'system';
  const grantees = granteesOf(access, use);
  return principal.some((key) => grantees === 'all' || grantees.includes(key));
}

/**
 * Whether the caller may see the topic's message keys and bodies, in search results or as a hot key. A team does not
 * see them for a topic that never had an owner, although it may consume that topic.
 */
export const seesContents = (access: TopicAccess | null, principal: Principal): boolean =>
  access === null || access.kind === 'neverOwned'
    ? typeof principal === 'string'
    : isGranted(access, 'read', principal);

function whyClosed(
  topic: string,
  access: Exclude<TopicAccess, { kind: 'neverOwned' }>,
  use: TopicUse,
  user: string,
): string {
  const head = `${user} has no grant to ${use} topic ${topic}`;
  const adoption = 'Ask an operator to give the topic to an application, with `pollux apply`.';
  switch (access.kind) {
    case 'owned':
      return noGrantText(topic, applicationKey(access.application), use, user);
    case 'orphaned':
      return `${head}, which keeps the grants of its former application ${applicationKey(access.application)}. ${adoption}`;
    case 'leftover':
      return `${head}, in which RocketMQ may still hold messages of ${applicationKey(access.application)}. ${adoption}`;
    case 'ofConsumerGroup':
      return access.application === null
        ? `${head}, which holds failed messages of a consumer group that belongs to no single application. Ask an operator.`
        : `${head}, which holds failed messages of a consumer group of ${applicationKey(access.application)}. Ask its owner.`;
    case 'system':
      return `${head}, which is a system topic of the brokers. Only operators may use it.`;
    default:
      return unreachable(access);
  }
}

/** Checks that the caller may read or write the topic. Unlike `checkGrant`, it also refuses if grants are not enforced. */
export function checkAccess(
  { name, access }: Pick<ResolvedTopic, 'name' | 'access'>,
  use: TopicUse,
  principal: Principal,
): Result<null> {
  if (access.kind === 'neverOwned' || isGranted(access, use, principal)) return accepted(null);
  const user =
    typeof principal === 'string' || principal.length === 0 ? 'This token' : principal.join(' or ');
  return refused('notPermitted', whyClosed(name, access, use, user));
}

/**
 * Checks that the caller may read or write the topic. Every topic is open until the tier enforces grants. An unknown
 * topic passes this check, and is refused later by the code that looks the topic up.
 */
export function checkGrant(
  state: MetadataState,
  { cluster, topic, use }: Use,
  principal: Principal,
): Result<null> {
  const access = state.enforcesGrants ? accessOfName(state, cluster, topic) : null;
  return access === null ? accepted(null) : checkAccess({ name: topic, access }, use, principal);
}

/**
 * Checks that a consumer group may read the topic. Normally the grants of the group's application decide. The caller's
 * own rights decide instead if the group has no application, or if the caller is an operator and the topic has no owner
 * who could give a grant.
 */
export function checkGroupReads(
  state: MetadataState,
  { cluster, consumerGroup }: { readonly cluster: string; readonly consumerGroup: string },
  topic: ResolvedTopic,
  caller: Principal,
): Result<null> {
  if (!state.enforcesGrants) return accepted(null);
  const reader = ownerOfGroup(state, cluster, consumerGroup);
  const isCallers = reader === null || (caller === 'operator' && topic.access.kind !== 'owned');
  return checkAccess(topic, 'read', isCallers ? caller : [applicationKey(reader)]);
}

/** Whether the consumer group belongs to an application that may not read the topic. */
export function lacksGrant(
  state: MetadataState,
  cluster: string,
  consumerGroup: string,
  { access }: ResolvedTopic,
): boolean {
  const reader = ownerOfGroup(state, cluster, consumerGroup);
  return state.enforcesGrants && reader !== null && !isGranted(access, 'read', [applicationKey(reader)]);
}

declare const PERMITTED: unique symbol;

/**
 * A place of a topic for which the caller's access has been checked. The worker's operations on messages accept only
 * this type, so the compiler keeps an HTTP handler from reaching a broker without that check.
 */
export type PermittedPlace = TopicPlace & { readonly [PERMITTED]: true };
export type PermittedTopic = Omit<ResolvedTopic, 'places'> & { readonly places: readonly PermittedPlace[] };

/**
 * Marks the topic's places as permitted, which no other function can do. `verdict` must be the result of checking the
 * caller's access to this same topic.
 */
export const permit = (topic: ResolvedTopic, verdict: Result<null>): Result<PermittedTopic> =>
  verdict.ok ? accepted(topic as PermittedTopic) : verdict;
