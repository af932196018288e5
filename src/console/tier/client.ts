/**
 * Requests to a node, typed by the definition of the HTTP interface. Only its types are imported, because its schemas
 * would bring zod into the page. The compiler checks each method and path below against that definition.
 */

import type {
  AnswerOf,
  BodyInputOf,
  ENDPOINTS,
  EndpointName,
  ParametersOf,
  QueryInputOf,
} from '../../contract/endpoints.ts';
import type { ErrorAnswer } from '../../contract/errors.ts';
import { readPages } from '../../core/primitives/pages.ts';
import { visibleLines } from '../../core/primitives/visible-text.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { token as signedIn } from './store.ts';

type Line<Name extends EndpointName> =
  `${(typeof ENDPOINTS)[Name]['method']} ${(typeof ENDPOINTS)[Name]['path']}`;

const LINES = {
  status: 'GET /v1/status',
  caller: 'GET /v1/caller',
  pulse: 'GET /v1/pulse',
  pulseGroups: 'GET /v1/pulse/groups',
  groupGet: 'GET /v1/groups/:group',
  brokerSetGet: 'GET /v1/broker-sets/:brokerSet',
  historyList: 'GET /v1/history',
  historyGet: 'GET /v1/history/:id',
  brokerSetHistory: 'GET /v1/broker-set-history',
  brokerSetHistoryGet: 'GET /v1/broker-set-history/:id',
  topicList: 'GET /v1/topics',
  route: 'GET /v1/routes/:topic',
  clientList: 'GET /v1/clients',
  rocketmqTopicGet: 'GET /v1/rocketmq-topics/:topic',
  rocketmqTopicList: 'GET /v1/rocketmq-topics',
  rocketmqRoute: 'GET /v1/rocketmq-topics/:topic/route',
  applicationList: 'GET /v1/applications',
  applicationGet: 'GET /v1/applications/:application',
  applicationPlan: 'POST /v1/application-plans',
  messageSearch: 'POST /v1/message-searches',
  messageResend: 'POST /v1/messages/:topic/:consumerGroup/resend',
  serviceTraffic: 'GET /v1/services/:application/traffic',
  serviceRulesSet: 'PATCH /v1/services/:application/rules',
  unownedList: 'GET /v1/unowned',
  alertList: 'GET /v1/alerts',
  silenceList: 'GET /v1/silences',
  silenceAdd: 'POST /v1/silences',
  silenceRemove: 'DELETE /v1/silences/:id',
  backlogList: 'GET /v1/backlogs',
  flowList: 'GET /v1/flows',
  flowGet: 'GET /v1/flow',
  topicRateList: 'GET /v1/topic-rates',
  inspectionGet: 'GET /v1/inspection',
  weeklyReport: 'GET /v1/inspection/report',
  whatIf: 'GET /v1/what-if',
  movePlan: 'GET /v1/groups/:group/move-plan',
  drillPlan: 'POST /v1/drill-plans',
  drillList: 'GET /v1/drills',
  rotationPlan: 'POST /v1/rotation-plans',
  rotationList: 'GET /v1/rotations',
  reportGet: 'GET /v1/reports/:id',
  reportExport: 'GET /v1/reports/:id/export',
  scheduleList: 'GET /v1/rotation-schedules',
  switchover: 'POST /v1/groups/:group/switchover',
  brokerSetElect: 'POST /v1/broker-sets/:brokerSet/elect',
  groupAcknowledge: 'POST /v1/groups/:group/acknowledge',
  stopAdd: 'POST /v1/automatic-stops',
  stopResume: 'POST /v1/automatic-stops/resume',
  drillBegin: 'POST /v1/drills',
  drillAbort: 'POST /v1/drills/abort',
  rotationBegin: 'POST /v1/rotations',
  rotationPause: 'POST /v1/rotations/:id/pause',
  rotationResume: 'POST /v1/rotations/:id/resume',
  rotationAbort: 'POST /v1/rotations/:id/abort',
} as const satisfies { readonly [Name in EndpointName]?: Line<Name> };

export type CallName = keyof typeof LINES;

export type Call<Name extends CallName> = {
  readonly parameters?: ParametersOf<Name>;
  readonly query?: QueryInputOf<Name>;
  readonly body?: BodyInputOf<Name>;
};

/** `unanswered` means that no response arrived, so an action may or may not have been carried out. */
export type Failure = {
  readonly code: ErrorAnswer['error']['code'] | 'unanswered';
  readonly message: string;
};

export type Outcome<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly failure: Failure };

/** Control characters and bidirectional marks become escapes here, so that no text can reorder the words around it. */
export const parseAnswer = <Value>(text: string): Value =>
  JSON.parse(text, (_key, value: unknown) => (typeof value === 'string' ? visibleLines(value) : value));

export function urlOf<Name extends CallName>(origin: string, name: Name, call: Call<Name> = {}): string {
  const parameters = new Map<string, unknown>(Object.entries(call.parameters ?? {}));
  const [, pattern = ''] = LINES[name].split(' ');
  const path = pattern.replace(/:(\w+)/g, (_all, key: string) =>
    encodeURIComponent(String(parameters.get(key))),
  );
  const given = Object.entries(call.query ?? {}).filter(([, value]) => value !== undefined);
  const query = new URLSearchParams(given.map(([key, value]) => [key, String(value)])).toString();
  return `${origin}${path}${query === '' ? '' : `?${query}`}`;
}

/** The header with the user's token. */
export const authorizationOf = (token = signedIn.peek()): Record<string, string> =>
  token === null ? {} : { authorization: `Bearer ${token}` };

/** An action passes its `token`. Every other request has the token that the user has signed in with, if any. */
export async function request<Name extends CallName>(
  origin: string,
  name: Name,
  call: Call<Name> = {},
  token?: string | null,
): Promise<Outcome<AnswerOf<Name>>> {
  try {
    const response = await fetch(urlOf(origin, name, call), {
      method: LINES[name].slice(0, LINES[name].indexOf(' ')),
      headers: {
        ...(call.body === undefined ? {} : { 'content-type': 'application/json' }),
        ...authorizationOf(token),
      },
      body: call.body === undefined ? null : JSON.stringify(call.body),
      cache: 'no-store',
      signal: AbortSignal.timeout(
        token === undefined ? PAGE_LIMITS.readTimeoutMs : PAGE_LIMITS.actionTimeoutMs,
      ),
    });
    const text = await response.text();
    if (response.ok) return { ok: true, value: parseAnswer(text) };
    const { code, message } = parseAnswer<ErrorAnswer>(text).error;
    return { ok: false, failure: { code, message } };
  } catch {
    // A proxy's error page for a dead node fails to parse, and also counts as unanswered.
    return { ok: false, failure: { code: 'unanswered', message: `The node at ${origin} did not answer.` } };
  }
}

/** All declared topics, read page by page. */
export const requestTopics = (origin: string): Promise<Outcome<AnswerOf<'topicList'>>> =>
  readPages(
    'topics',
    (query) => request(origin, 'topicList', { query }),
    (outcome) => !outcome.ok && outcome.failure.code === 'invalidRequest',
  );
