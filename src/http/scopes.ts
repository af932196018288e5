/**
 * Whether a request stays within the scope of its token, and whether a session is the caller's own. These checks run
 * before the request is parsed. A name that is missing or malformed is in no scope, so the request is refused.
 */

import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { z } from 'zod';
import { ENDPOINTS, type EndpointName } from '../contract/endpoints.ts';
import {
  grantText,
  isGroupOperator,
  isLimitedByScope,
  PERMISSIONS,
  type Permission,
  principalOf,
} from '../core/access/roles.ts';
import type { TopicUse } from '../core/primitives/applications.ts';
import type { GroupKey } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import type { Application } from '../core/state/applications/application.ts';
import { checkAccess, lacksGrant } from '../core/state/applications/grants.ts';
import type { MetadataState } from '../core/state/state.ts';
import { isProvenSessionId, provenSessionId, SESSION_SECRET_HEADER } from '../core/streams/session-proof.ts';
import { heldTopic } from './applications/declarations.ts';
import { type AccessSettings, type Caller, parsePart } from './endpoint.ts';
import { brokerSetsOf } from './endpoints/rocketmq-groups.ts';
import { FieldList } from './field-list.ts';
import { GROUP_OPERATOR_FIELDS, SCOPED_FIELDS } from './scope-fields.ts';
import { type TargetTopic, targetOf, textAt, type UnparsedRequest, valueAt } from './targets.ts';

/** Whether the request only asks for a plan. An allocation is a preview unless it could be the poll of a consumer. */
export const isPlanRequest = (name: EndpointName, body: unknown): boolean =>
  name === 'allocate'
    ? valueAt(body, 'consumerGroup') === undefined || valueAt(body, 'previous') !== undefined
    : valueAt(body, 'plan') === true;

type Question = UnparsedRequest &
  TargetTopic & {
    readonly scope: readonly string[];
    readonly state: MetadataState;
  };

/** Returns what the request names outside the scope, such as `topic orders`, or another refusal, or null if it is permitted. */
type ScopeRule = (question: Question) => string | Refusal | null;

const listed = (noun: string, { cluster, scope }: Question, name: string): string | null =>
  scope.includes(`${cluster}/${name}`) ? null : `${noun} ${cluster}/${name}`;

const applicationsOf = ({ scope, state }: Question): Application[] =>
  scope.flatMap((key) => state.applications.get(key) ?? []);

const lists = (entries: readonly { readonly name: string }[], name: string): boolean =>
  entries.some((entry) => entry.name === name);

const ownedGroup = (question: Question, name: string): string | null =>
  applicationsOf(question).some((one) => one.cluster === question.cluster && lists(one.consumerGroups, name))
    ? null
    : `consumer group ${question.cluster}/${name}`;

/** A RocketMQ topic has one name in all clusters, so the request and an application may name different topics by it. */
const topic: ScopeRule = (question) => {
  const { state, topicName, topic: meant } = question;
  const isOwn =
    meant?.access.kind === 'owned' &&
    applicationsOf(question).some(
      ({ cluster, topics }) =>
        lists(topics, topicName) &&
        heldTopic(state, cluster, brokerSetsOf(state, cluster), topicName)?.key === meant.key,
    );
  return isOwn ? null : `topic ${meant?.key ?? topicName}`;
};

const consumerGroup: ScopeRule = (question) =>
  ownedGroup(question, textAt(question.parameters, 'consumerGroup'));
const application: ScopeRule = (question) =>
  listed('application', question, textAt(question.parameters, 'application'));

/** The topic's owner may clear away what another application's group has left there, once that one has lost its grant. */
const leftBehind: ScopeRule = (question) => {
  const { state, cluster, parameters, topic: meant } = question;
  const isLeftBehind =
    meant !== null && lacksGrant(state, cluster, textAt(parameters, 'consumerGroup'), meant);
  return isLeftBehind && topic(question) === null ? null : consumerGroup(question);
};

/**
 * Needs a grant even where grants are not enforced, because no program older than grants sends or tails through a node. An unknown
 * topic passes, since its handler gets no topic to work on.
 */
const grantedTo =
  (use: TopicUse): ScopeRule =>
  ({ topic: meant, scope }) => {
    const checked = meant && checkAccess(meant, use, scope);
    return checked?.ok === false ? checked.refusal : null;
  };

/** Besides the scope, the consumer group's application needs a grant for the topic. */
const granted =
  (rule: ScopeRule): ScopeRule =>
  (question) =>
    rule(question) ?? (question.state.enforcesGrants ? grantedTo('read')(question) : null);

function selectedGroup({ state, cluster, scope }: Question, name: string): string | null {
  const key = `${cluster}/${name}`;
  const { owner = '', labels = {} } = state.groups.get(key as GroupKey) ?? {};
  const selectors = [
    key,
    `owner:${owner}`,
    ...Object.entries(labels).map((pair) => `label:${pair.join('=')}`),
  ];
  return selectors.some((one) => scope.includes(one)) ? null : `broker group ${key}`;
}

const brokerGroup: ScopeRule = (question) => selectedGroup(question, textAt(question.parameters, 'group'));
const groupOfStop: ScopeRule = (question) =>
  textAt(question.body, 'scope', 'kind') === 'group'
    ? selectedGroup(question, textAt(question.body, 'scope', 'group'))
    : 'all broker groups';

const GROUP_OPERATOR_RULES: ReadonlyMap<string, ScopeRule> = new Map(
  Object.entries({
    groupChange: brokerGroup,
    groupAlign: brokerGroup,
    groupAcknowledge: brokerGroup,
    failover: brokerGroup,
    switchover: brokerGroup,
    replicaOrder: brokerGroup,
    stopAdd: groupOfStop,
    stopResume: groupOfStop,
  } satisfies Record<keyof typeof GROUP_OPERATOR_FIELDS, ScopeRule>),
);

const SCOPE_RULES: ReadonlyMap<string, ScopeRule> = new Map(
  Object.entries({
    heartbeat: (question) => listed('broker group', question, textAt(question.body, 'group')),
    clientSession: (question) =>
      valueAt(question.body, 'consumer') === null
        ? listed('application', question, textAt(question.body, 'application'))
        : ownedGroup(question, textAt(question.body, 'consumer', 'consumerGroup')),
    allocate: granted((question) => ownedGroup(question, textAt(question.body, 'consumerGroup'))),
    gatewayList: consumerGroup,
    consumerGroupPositions: consumerGroup,
    messageSend: grantedTo('write'),
    // On Streams the messages take the memory of the topic's master, and stock consumers of other groups see them.
    messageReplay: (question) => granted(consumerGroup)(question) ?? grantedTo('write')(question),
    messageTail: grantedTo('read'),
    topicRemove: topic,
    topicChange: topic,
    queueChangeBegin: topic,
    queueChangeAbort: topic,
    topicNearSet: topic,
    rocketmqTopicChange: topic,
    rocketmqTopicRemove: topic,
    consumerGroupChange: consumerGroup,
    consumerGroupRemove: consumerGroup,
    consumerGroupPause: consumerGroup,
    consumerGroupResume: consumerGroup,
    consumerGroupRewind: consumerGroup,
    consumerGroupSkip: consumerGroup,
    backlogForget: leftBehind,
    deadLetterList: granted(leftBehind),
    deadLetterGet: granted(leftBehind),
    deadLetterResend: granted(consumerGroup),
    deadLetterDrop: leftBehind,
    messageResend: granted(consumerGroup),
    // A grant to write is not enough, because a message does not prove which application has sent it.
    messageCancel: topic,
    writeStopSet: topic,
    serviceRulesSet: application,
    applicationApply: (question) =>
      listed('application', question, textAt(question.body, 'application', 'name')),
    // A request may need the approval of several owners, so the endpoint itself checks which approvals the caller may give.
    requestDecide: () => null,
    applicationRemove: application,
    webhookSecret: application,
    webhookTest: (question) => {
      const name = textAt(question.body, 'application');
      return name === '' ? "the operators' webhook" : listed('application', question, name);
    },
    silenceAdd: (question) => listed('application', question, textAt(question.body, 'application')),
    silenceRemove: ({ parameters, scope, state }) => {
      const id = textAt(parameters, 'id');
      return scope.includes(state.silences.get(id)?.application ?? '') ? null : `silence ${id}`;
    },
  } satisfies Record<keyof typeof SCOPED_FIELDS, ScopeRule>),
);

export function checkScope(
  name: EndpointName,
  permission: Permission,
  { token, grant }: Caller,
  { parameters, query, body }: UnparsedRequest,
  state: MetadataState,
  target: TargetTopic = targetOf(name, { parameters, query, body }, state),
): Result<null> {
  if (PERMISSIONS[permission].isScoped !== true) return accepted(null);
  // The scope `*` stands for all applications, and a system topic belongs to none.
  if (target.topic?.access.kind === 'system')
    return checkAccess(
      target.topic,
      ENDPOINTS[name].changes ? 'write' : 'read',
      principalOf(grant, permission),
    );
  if (!isLimitedByScope(grant, permission)) return accepted(null);
  const rule =
    (isGroupOperator(grant) ? GROUP_OPERATOR_RULES : SCOPE_RULES).get(name) ??
    (() => `the operation ${name}`);
  const outside = rule({ parameters, query, body, ...target, scope: grant.scope, state });
  if (outside === null) return accepted(null);
  if (typeof outside !== 'string') return { ok: false, refusal: outside };
  const shown = outside.slice(0, LIMITS.opaqueCharacters);
  return refused(
    'notPermitted',
    `The scope of the token ${token.id} (${grantText(grant)}) does not include ${shown}.`,
  );
}

const FIELD_LISTS: ReadonlyMap<string, FieldList> = new Map(
  Object.entries({ ...GROUP_OPERATOR_FIELDS, ...SCOPED_FIELDS }).map(([name, paths]) => [
    name,
    new FieldList(paths),
  ]),
);
const NO_FIELDS = new FieldList([]);

/** Refuses a field that `scope-fields.ts` does not list. */
export function checkFields(
  name: EndpointName,
  permission: Permission,
  { token, grant }: Caller,
  request: UnparsedRequest,
): Result<null> {
  if (!isLimitedByScope(grant, permission)) return accepted(null);
  const field = (FIELD_LISTS.get(name) ?? NO_FIELDS).firstUnlisted(request);
  if (field === null) return accepted(null);
  // A misspelled field is a mistake and no denial, so the schemas refuse it in their own words.
  for (const part of ['query', 'body'] as const) {
    const schema = ENDPOINTS[name][part];
    const parsed = schema && parsePart<z.ZodType>(part, schema, request[part] ?? {});
    if (parsed?.ok === false) return parsed;
  }
  return refused(
    'notPermitted',
    `The token ${token.id} (${grantText(grant)}) may not set \`${field}\`. That needs a token without a scope; ask an operator of the whole tier.`,
    { field },
  );
}

/** Checks the proof of a report or a poll; see `core/streams/session-proof.ts`. A poll has no session, and so no proof. */
export function checkSession(
  { body, headers }: Pick<UnparsedRequest, 'body'> & { readonly headers: IncomingHttpHeaders },
  { sessionsNeedSecret }: AccessSettings,
): Result<null> {
  const id = textAt(body, 'session');
  if (isProvenSessionId(id))
    return provenSessionId(hash('sha256', String(headers[SESSION_SECRET_HEADER] ?? ''))) === id
      ? accepted(null)
      : refused(
          'notPermitted',
          `The request lacks the secret of session ${id}. A proxy has to pass on the header ${SESSION_SECRET_HEADER}.`,
        );
  return sessionsNeedSecret
    ? refused(
        'notPermitted',
        'This tier accepts only sessions that are proven by a secret (access.sessionsNeedSecret). Upgrade the SDK to 0.2.0 or newer.',
      )
    : accepted(null);
}
