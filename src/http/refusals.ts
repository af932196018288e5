/**
 * Refusals as HTTP answers. Clients decide by the refusal's code; the HTTP status is for proxies and generic clients.
 */

import type { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type Refusal, type RefusalCode, refused } from '../core/primitives/refusal.ts';

export const REFUSAL_STATUS: Readonly<Record<RefusalCode, number>> = {
  invalidRequest: 400,
  unauthorized: 401,
  unknownPath: 404,
  unknownTopic: 404,
  unknownGroup: 404,
  unknownReplica: 404,
  unknownSite: 404,
  unknownMaster: 404,
  unknownRecord: 404,
  unknownKey: 404,
  unknownToken: 404,
  unknownBrokerSet: 404,
  invalidReplicas: 404,
  methodNotAllowed: 405,
  duplicateName: 409,
  ownToken: 409,
  brokerNotAlive: 409,
  brokerIdTaken: 409,
  brokerNameTaken: 409,
  addressTaken: 409,
  fencedMasterEpoch: 409,
  fencedSyncStateSetEpoch: 409,
  notTheMaster: 409,
  masterReigns: 409,
  invalidSyncStateSet: 409,
  lastRemoteMember: 409,
  notInSyncStateSet: 409,
  staleRegistration: 409,
  singleTopicRegistration: 409,
  replicaInOtherGroup: 409,
  groupNotEmpty: 409,
  automaticStopped: 409,
  busy: 409,
  notActive: 409,
  noActiveIdc: 409,
  notCaughtUp: 409,
  notRunning: 409,
  watchOnly: 409,
  unprovable: 409,
  staleEpoch: 409,
  upgradeUnfinished: 409,
  memberOutdated: 409,
  memberUnreachable: 409,
  majorityAtRisk: 409,
  unknownConsumerGroup: 404,
  unknownApplication: 404,
  unknownSilence: 404,
  unknownDeadLetter: 404,
  notPermitted: 403,
  invalidMessage: 422,
  clockSkew: 409,
  staleGeneration: 409,
  subscriptionMismatch: 409,
  brokerFull: 507,
  messagesTrimmed: 410,
  bodyTooLarge: 413,
  unsupportedMediaType: 415,
  preflightFailed: 422,
  limitReached: 422,
  notPlaced: 422,
  witnessNode: 421,
  rateLimited: 429,
  internalError: 500,
  adoptionStopped: 502,
  brokerUnreachable: 502,
  brokerRefused: 502,
  noLeader: 503,
  notLeader: 503,
  overloaded: 503,
  stale: 503,
  noWritableGroup: 503,
  timedOut: 504,
};

type HttpError = {
  readonly code?: string | undefined;
  readonly statusCode?: number | undefined;
  readonly message: string;
};

/** An error of Fastify or Node as a refusal; null for a bug of this node. */
export function refusalOfError(error: HttpError, bodyBytes: number = LIMITS.httpBodyBytes): Refusal | null {
  switch (error.code) {
    case 'FST_ERR_CTP_BODY_TOO_LARGE':
      return refused('bodyTooLarge', `The body is larger than ${bodyBytes} bytes; nothing was read of it.`, {
        field: 'body',
        expected: `at most ${bodyBytes} bytes`,
      }).refusal;
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
    case 'FST_ERR_CTP_INVALID_TYPE':
    case 'FST_ERR_CTP_EMPTY_TYPE':
      return refused('unsupportedMediaType', 'The body has to be JSON and be declared as such.', {
        field: 'content-type',
        expected: 'application/json',
      }).refusal;
    case 'FST_ERR_CTP_INVALID_JSON_BODY':
    case 'FST_ERR_CTP_EMPTY_JSON_BODY':
      return refused(
        'invalidRequest',
        'The body is not JSON, or has a key __proto__ or constructor.prototype.',
        {
          field: 'body',
          expected: 'a JSON object',
        },
      ).refusal;
    case 'FST_ERR_BAD_URL':
      return refused('invalidRequest', 'The path of the URL is not validly percent-encoded.', {
        field: 'path',
        expected: 'a percent-encoded path',
      }).refusal;
    default: {
      const isOfClient = error.statusCode !== undefined && error.statusCode >= 400 && error.statusCode < 500;
      return isOfClient ? refused('invalidRequest', error.message).refusal : null;
    }
  }
}

/** An error of zod. It becomes a refusal that names the field and what is accepted there. */
type Issue = z.core.$ZodIssue;

/** How many characters of an invalid value a refusal message quotes. */
const SHOWN_CHARACTERS = 60;

const UNITS: Readonly<Record<string, string>> = { string: 'characters', array: 'entries', record: 'entries' };

/**
 * Turns zod's validation errors into a refusal. `part` is where the input came from: `body`, `query` or `path`. Only
 * the first issue is reported.
 */
export function refusalOfIssues(part: string, input: unknown, issues: readonly Issue[]): Refusal {
  const issue = issues[0];
  if (issue === undefined) return refused('invalidRequest', `The ${part} is not as documented.`).refusal;
  const path = issue.code === 'unrecognized_keys' ? [...issue.path, issue.keys[0] ?? ''] : issue.path;
  const field = path.length === 0 ? part : path.map(String).join('.');
  const expected = expectedOf(issue);
  const found = issue.code === 'unrecognized_keys' ? '' : `, found ${show(valueAt(input, path))}`;
  return refused('invalidRequest', `In the ${part}, ${field}: expected ${expected}${found}.`, {
    field,
    expected,
  }).refusal;
}

function expectedOf(issue: Issue): string {
  switch (issue.code) {
    case 'invalid_type':
      // Prefer the schema's own message, which says more than the name of a type.
      return issue.message.startsWith('Invalid input') ? withArticle(issue.expected) : issue.message;
    case 'invalid_value':
      return issue.values.map(String).join(' | ');
    case 'unrecognized_keys':
      return 'no field of that name';
    case 'too_small':
      return bound('at least', issue.minimum, issue.origin);
    case 'too_big':
      return bound('at most', issue.maximum, issue.origin);
    case 'invalid_union':
      return issue.discriminator === undefined
        ? 'one of the documented shapes'
        : `a documented value of ${issue.discriminator}`;
    case 'invalid_format':
    case 'not_multiple_of':
    case 'invalid_key':
    case 'invalid_element':
    case 'custom':
      return issue.message;
    default:
      return issue satisfies never;
  }
}

const bound = (words: string, limit: number | bigint, origin: string): string =>
  `${words} ${limit} ${UNITS[origin] ?? ''}`.trimEnd();

const withArticle = (type: string): string => (/^[aeiou]/.test(type) ? `an ${type}` : `a ${type}`);

function valueAt(input: unknown, path: readonly PropertyKey[]): unknown {
  let value = input;
  for (const step of path) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, step)) return undefined;
    value = Reflect.get(value, step);
  }
  return value;
}

/**
 * Cuts off deep nesting, on which `JSON.stringify` would overflow the stack. Each level prints at least one
 * character, so the removed levels would not be shown anyway.
 */
function shownPart(value: unknown, levels: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (levels === 0) return null;
  const shown = (member: unknown): unknown => shownPart(member, levels - 1);
  return Array.isArray(value)
    ? value.map(shown)
    : Object.fromEntries(Object.entries(value).map(([key, member]) => [key, shown(member)]));
}

function show(value: unknown): string {
  if (value === undefined) return 'nothing';
  const text = JSON.stringify(shownPart(value, SHOWN_CHARACTERS));
  return text.length <= SHOWN_CHARACTERS ? text : `${text.slice(0, SHOWN_CHARACTERS)}...`;
}
