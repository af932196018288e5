/** Decides which HTTP requests are written to the audit log, and builds their entries. */

import type { FastifyRequest } from 'fastify';
import { ENDPOINTS, type EndpointName } from '../contract/endpoints.ts';
import { type Actor, type AuditedAction, auditedName, auditedPath } from '../core/access/audit.ts';
import type { Permission } from '../core/access/roles.ts';
import { mayHaveTakenEffect, type Refusal } from '../core/primitives/refusal.ts';
import { DEAD_LETTERS_PER_REQUEST } from '../core/streams/dead-letters.ts';
import type { Caller, EndpointOutcome } from './endpoint.ts';
import { parseQueryText } from './routes.ts';
import { isPlanRequest } from './scopes.ts';
import { valueAt } from './targets.ts';

/**
 * A request is audited if it needs one of these permissions, which allow changes or the reading of messages
 * and secrets.
 */
const AUDITED: ReadonlySet<Permission> = new Set(['search', 'own', 'operate', 'administer']);

/**
 * The boolean fields that turn a request into a dry run, or make it skip a safety check. They are logged when
 * they are true.
 */
const FLAGS = [
  'plan',
  'testOnly',
  'unsafe',
  'force',
  'uncleanElection',
  'allowOneSite',
  'allowMissingNode',
  'allowStale',
];

/**
 * The body fields that identify the subject of a request. Other fields are not logged, because they may hold
 * secrets.
 */
const NAMING_FIELDS = [
  'name',
  'application',
  'application.name',
  'group',
  'scope.group',
  'topic',
  'idc',
  'role',
  'order',
  'decision',
  'isEnforced',
  'to',
  'topics',
  'remove.topics',
  'remove.consumerGroups',
  'id',
  'position',
  'ids',
];

export const actorOf = (caller: Caller | null, address = ''): Actor => ({
  who: caller?.by ?? null,
  role: caller?.grant.role ?? null,
  address,
});

/**
 * Whether a refusal denies access. The listener itself logs every denial, even if the request reaches no
 * endpoint.
 */
export const isDenial = ({ code }: Refusal): boolean => code === 'unauthorized' || code === 'notPermitted';

/** The maximum number of items that are logged for a field whose value is a list. */
const NAMES_PER_FIELD = 10;

function namingText(path: string, value: unknown): string[] {
  const names = new Set([value].flat().filter((one) => typeof one === 'string' || typeof one === 'boolean'));
  if (names.size === 0) return [];
  // Every id is logged, because a dropped dead letter leaves no other trace.
  const most = path === 'ids' ? DEAD_LETTERS_PER_REQUEST : NAMES_PER_FIELD;
  const shown = [...names].slice(0, most).map((name) => auditedName(String(name)));
  const rest = names.size - shown.length;
  return [`${path}=${shown.join(',')}${rest > 0 ? ` (and ${rest} more)` : ''}`];
}

/**
 * Describes a request for the audit log. The text is built from the parsed route and from known fields, so
 * that a caller cannot push the real target out of the entry by padding the URL or the body.
 */
export function actionOf({ method, url, routeOptions, params, body }: FastifyRequest) {
  const parsed = parseQueryText(url);
  const query = parsed.ok ? parsed.value : {};
  const path = [
    auditedPath(routeOptions.url ?? '', params),
    ...namingText('cluster', valueAt(query, 'cluster')),
  ].join('?');
  const flags = FLAGS.filter((flag) => valueAt(body, flag) === true || valueAt(query, flag) === 'true');
  const names = NAMING_FIELDS.flatMap((field) => namingText(field, valueAt(body, ...field.split('.'))));
  return { operation: method, target: [path, ...flags.map((flag) => `${flag}=true`), ...names].join(' ') };
}

type AuditedOutcome = Pick<AuditedAction, 'outcome' | 'reason'>;

/**
 * Returns the audit outcome of an answer that revealed keys or bodies of messages. It lists their topics,
 * because a request such as a search may not name any topic.
 */
export function contentsShown(
  topics: readonly { readonly cluster: string; readonly topic: string }[],
): AuditedOutcome {
  const names = new Set(topics.map(({ cluster, topic }) => `${cluster}/${topic}`));
  return {
    outcome: 'done',
    reason: names.size === 0 ? 'showed no contents' : `showed contents of ${[...names].join(', ')}`,
  };
}

/**
 * Returns the outcome to write to the audit log. Returns null if the request is not audited, or if access was
 * denied, which the listener logs by itself.
 */
export function auditedOutcome(
  name: EndpointName,
  body: unknown,
  outcome: EndpointOutcome<unknown>,
): AuditedOutcome | null {
  if (isPlanRequest(name, body)) return null;
  const { permission, changes } = ENDPOINTS[name];
  const isAudited = AUDITED.has(permission) || name === 'messageSend' || name === 'messageReplay';
  if (outcome.ok)
    return outcome.audited ?? (isAudited && outcome.lookedOnly !== true ? { outcome: 'done' } : null);
  const { refusal } = outcome;
  if (!isAudited || isDenial(refusal)) return null;
  return { outcome: changes && mayHaveTakenEffect(refusal) ? 'unknown' : 'failed', reason: refusal.code };
}
