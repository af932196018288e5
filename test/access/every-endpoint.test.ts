/**
 * Calls every endpoint of a node and of a gateway with every role and scope, and with every way to name a topic. The
 * tests check what reaches the brokers and the leader, and what the answers reveal. The expected rights of each role
 * come from docs/reference/roles.md, and those of each team are listed in `platform.ts`.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { text as textOf } from 'node:stream/consumers';
import { afterEach, test } from 'node:test';
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { ROLES } from '../../src/core/access/roles.ts';
import type { ClientRequest } from '../../src/core/leader/requests.ts';
import { canonicalJson } from '../../src/core/state/tagged-json.ts';
import { provenSessionId } from '../../src/core/streams/session-proof.ts';
import { OPERATIONS } from '../../src/gateway/operations.ts';
import { Gateway } from '../../src/gateway/server.ts';
import { closeListeners } from '../http/listener-fixture.ts';
import {
  CLUSTERS,
  groupIn,
  HOLDERS,
  type Holder,
  homeOf,
  openPlatform,
  type Platform,
  SUBJECTS,
  type Subject,
  tokenOf,
} from './platform.ts';
import { ADMITTED, type Effect, readsIn, recordRequests } from './recording.ts';
import { type Request, requestsOf } from './requests.ts';

afterEach(closeListeners);

const MANUAL_ROWS = readFileSync(new URL('../../../docs/reference/roles.md', import.meta.url), 'utf8')
  .split('\n')
  .map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );

/** Returns what the table in docs/reference/roles.md says for this endpoint and role: `yes`, `in scope`, or nothing. */
function manualSays(name: EndpointName, { role }: Holder): string {
  const { method, path } = ENDPOINTS[name];
  const [permission] =
    MANUAL_ROWS.find((row) => row[1]?.includes(`\`${method} ${path}\``)) ??
    assert.fail(`roles.md lacks ${path}`);
  const cells = MANUAL_ROWS.find(([first]) => first === permission) ?? [];
  return cells.slice(-ROLES.length)[ROLES.indexOf(role)] ?? assert.fail(`roles.md lacks ${permission}`);
}

/**
 * Sends a request with the holder's token. It uses `node:http`, because `fetch` is many times slower and the tests send
 * thousands of requests.
 */
async function call(method: string, url: string, { name }: Holder, body: object | undefined) {
  const headers = {
    authorization: `Bearer ${tokenOf(name)}`,
    ...(body && { 'content-type': 'application/json' }),
  };
  const [response] = await once(httpRequest(url, { method, headers }).end(JSON.stringify(body)), 'response');
  const status: number = response.statusCode;
  if (!response.headers['content-type']?.includes('event-stream'))
    return { status, text: await textOf(response) };
  response.destroy();
  return { status, text: '' };
}

const isOperator = ({ name }: Holder): boolean => name === 'operator' || name === 'admin';
const isUnlimited = (holder: Holder): boolean => isOperator(holder) || holder.scope.includes('*');

function may(holder: Holder, use: 'read' | 'write' | 'manage', topic: string): boolean {
  const rights = SUBJECTS.find(({ name }) => name === topic)?.rights;
  if (isUnlimited(holder)) return isOperator(holder) || rights?.isSystem !== true;
  return rights?.[use].some((team) => team === holder.team) === true;
}

function ownsGroup(holder: Holder, key: string): boolean {
  const [cluster = '', name] = key.split('/');
  const { team = '' } = holder;
  return isUnlimited(holder) || (cluster === 'elsewhere' ? team === 'spy' : name === groupIn(cluster, team));
}

/**
 * Whether the token's holder is allowed to make this request of the leader. Only operators may make the requests that
 * are not listed here.
 */
function mayChange(holder: Holder, request: ClientRequest, { names, body }: Request): boolean {
  const type = request.type === 'propose' ? request.command.type : request.type;
  const sent = JSON.stringify(body ?? {});
  if (holder.role === 'broker' || holder.role === 'operator') {
    const isOwnGroup = canonicalJson(request).includes('"default/orders-a"');
    return isOwnGroup && !sent.includes('"unsafe":true');
  }
  if (holder.role !== 'owner') return false;
  // The Kafka topics are in the cluster `default`. Elsewhere their names refer to no topic, so a token with the scope
  // `*` may use those names.
  if (
    isUnlimited(holder) &&
    names.on === 'kafka' &&
    (names.cluster !== 'default' || type.startsWith('naming.'))
  )
    return true;
  if (/^(topic|rocketmqTopic|queueChange|rocketmqQueueChange|naming)\./.test(type))
    return may(holder, 'manage', names.topic);
  const isTopicAllowed =
    !sent.includes('"topics"') || may(holder, sent.includes('"queues"') ? 'manage' : 'read', names.topic);
  if (type.startsWith('consumerGroup.'))
    return isTopicAllowed && ownsGroup(holder, `${names.cluster}/${names.consumerGroup}`);
  return (
    /^(application|silence)\./.test(type) &&
    isTopicAllowed &&
    (isUnlimited(holder) || names.application === holder.team)
  );
}

function isAllowed(holder: Holder, effect: Effect, request: Request): boolean {
  if (isOperator(holder)) return true;
  if (effect.kind === 'change') return mayChange(holder, effect.request, request);
  return effect.kind === 'group' ? ownsGroup(holder, effect.key) : may(holder, effect.kind, effect.topic);
}

/**
 * Calls one endpoint with one token, and returns the violations that it finds. It adds to `reached` each use of a topic
 * that the node let through.
 */
async function tryEndpoint(
  { url, effects }: Platform,
  name: EndpointName,
  holder: Holder,
  reached: Set<string>,
): Promise<string[]> {
  const { method, permission, changes, body: schema } = ENDPOINTS[name];
  const says = manualSays(name, holder);
  // If the role is always refused or always allowed, the names in the request cannot matter, so one request is enough.
  const needsAllNames =
    name === 'messageTail' ||
    name === 'messageSend' ||
    (says !== '' && !isOperator(holder) && (says === 'in scope' || permission === 'search'));
  const wrong: string[] = [];
  let isFirst = true;
  for (const request of requestsOf(name, holder)) {
    const { path, body } = request;
    const { status, text } = await call(method, url + path, holder, body);
    const complain = (what: string) =>
      wrong.push(`${holder.name}: ${method} ${path} ${JSON.stringify(body)}: ${what}`);
    if (says === '' && status !== 403) complain(`the role got ${status}`);
    if (isFirst && says === 'yes' && status === 403 && !text.includes('no grant'))
      complain(`the role was refused: ${text}`);
    if (
      isFirst &&
      says === 'in scope' &&
      !isOperator(holder) &&
      status !== 403 &&
      schema?.safeParse(body).success === false
    )
      complain('requests.ts needs a valid body for this endpoint');
    for (const effect of [...effects.splice(0), ...readsIn(text)]) {
      // A read-only endpoint may ask the leader to compute a plan, and such a request changes nothing.
      if (effect.kind === 'change' && effect.request.type !== 'propose' && !changes) continue;
      if (!isAllowed(holder, effect, request)) complain(canonicalJson(effect).slice(0, 200));
      reached.add(`${holder.name} ${name} ${'topic' in effect ? effect.topic : effect.kind}`);
    }
    if (!needsAllNames) break;
    isFirst = false;
  }
  return wrong;
}

/** Lists the uses that the node must allow. Without them, a node that refuses every request would pass the test. */
function* rightfulUses(): Generator<string> {
  for (const holder of HOLDERS)
    for (const { name } of SUBJECTS) {
      if (may(holder, 'read', name)) yield `${holder.name} messageTail ${name}`;
      // A node refuses to send a message to a topic whose queues are being changed.
      if (may(holder, 'write', name) && name !== 'moving') yield `${holder.name} messageSend ${name}`;
    }
  for (const { name } of SUBJECTS.filter((one) => /^(owned|orphaned)-/.test(one.name)))
    for (const endpoint of [
      'clientSession',
      'messageSearch',
      'topicRateList',
      'messageResend',
      'deadLetterList',
      'deadLetterGet',
      'deadLetterResend',
      'consumerGroupRewind',
      'consumerGroupSkip',
    ])
      yield `friend-owner ${endpoint} ${name}`;
  for (const endpoint of [
    'topicChange',
    'topicRemove',
    'rocketmqTopicChange',
    'rocketmqTopicRemove',
    'topicNearSet',
    'writeStopSet',
    'queueChangeBegin',
    'queueChangeAbort',
    'consumerGroupChange',
    'applicationApply',
    'applicationRemove',
  ])
    yield `bank-owner ${endpoint} change`;
  for (const endpoint of ['failover', 'switchover', 'groupAlign', 'groupChange', 'stopAdd'])
    yield `group-operator ${endpoint} change`;
}

test('no endpoint of a node shows or changes more than the role, the scope and the grants allow', async (t) => {
  const platform = await openPlatform(t);
  recordRequests(platform.node, platform.effects);
  const wrong: string[] = [];
  const reached = new Set<string>();
  for (const name of Object.keys(ENDPOINTS) as EndpointName[])
    for (const holder of HOLDERS) wrong.push(...(await tryEndpoint(platform, name, holder, reached)));
  const refusedWrongly = [...rightfulUses()].filter((use) => !reached.has(use));
  assert.deepEqual([...wrong, ...refusedWrongly, ...platform.bugs], []);
});

const receipts = [`${provenSessionId('0'.repeat(64))}.1.signature`];

/**
 * The mock brokers accept no request, so no operation of the gateway can succeed. Each request is therefore built to
 * fail after the access check, and the text `admitted` in the answer shows that the caller has passed that check.
 */
const AT_GATEWAY: Record<keyof typeof OPERATIONS, { readonly body: object; readonly admitted: string }> = {
  send: { body: { body: 'x' }, admitted: 'has the permission `read`' },
  receive: { body: { waitMs: 30_000 }, admitted: ADMITTED },
  acknowledge: { body: { receipts }, admitted: 'staleGeneration' },
  giveBack: { body: { receipts }, admitted: 'staleGeneration' },
  extend: { body: { receipts }, admitted: 'staleGeneration' },
};

/**
 * Whether a gateway of this cluster is expected to get a route for the topic. Only ordinary topics have routes here,
 * and only in their own cluster.
 */
const hasRoute = (cluster: string, subject: Subject): boolean =>
  cluster === homeOf(subject) && /^(owned|orphaned|open)-/.test(subject.name);

async function tryGateway(url: string, cluster: string, holder: Holder, subject: Subject): Promise<string[]> {
  const wrong: string[] = [];
  const mayJoin = manualSays('clientSession', holder) !== '';
  for (const name of Object.keys(OPERATIONS) as (keyof typeof OPERATIONS)[]) {
    const use = name === 'send' ? 'write' : name === 'receive' ? 'read' : null;
    // One topic is enough for the operations on receipts, because a receipt belongs to a consumer group whatever its
    // topic. It is also enough for the role `owner`, which a gateway treats like the role `client`.
    const needsAllTopics = use !== null && holder.role === 'client';
    if (!needsAllTopics && subject !== SUBJECTS[0]) continue;
    const group = groupIn(cluster, use === null ? 'bank' : (holder.team ?? 'unowned'));
    const path = OPERATIONS[name].path
      .replace(':topic', encodeURIComponent(subject.name))
      .replace(':consumerGroup', group);
    const { status, text } = await call('POST', url + path, holder, AT_GATEWAY[name].body);
    const isAdmitted = text.includes(AT_GATEWAY[name].admitted);
    const isRefused = !isAdmitted && [400, 403, 404].includes(status);
    const isRightful =
      mayJoin && (use === null ? ownsGroup(holder, `${cluster}/${group}`) : may(holder, use, subject.name));
    if (isRightful ? hasRoute(cluster, subject) && !isAdmitted : !isRefused)
      wrong.push(`${holder.name} in ${cluster}: ${path}: ${status} ${text}`);
  }
  return wrong;
}

test('no operation of a gateway admits more than the role, the scope and the grants allow', async (t) => {
  const { node, url: nodeUrl, effects } = await openPlatform(t);
  const stop = { untilWallMs: Number.MAX_SAFE_INTEGER, by: 'test', sinceIndex: 1 };
  for (const [key, topic] of node.store.topics) node.store.topics.set(key, { ...topic, writeStop: stop });
  for (const [name, places] of node.store.topicQueues)
    node.store.topicQueues.set(
      name,
      places.map((place) => ({ ...place, writeQueues: 0 })),
    );
  recordRequests(node, effects);
  const wrong: string[] = [];
  for (const cluster of CLUSTERS) {
    const gateway = new Gateway({
      clients: { nodes: [nodeUrl], cluster, idc: 'idc-a' },
      tls: null,
      advertised: '127.0.0.1:1',
      version: '0.0.0',
      audit: () => undefined,
      onEvent: () => undefined,
      onBug: assert.ifError,
    });
    const url = await gateway.listen('127.0.0.1', 0);
    try {
      for (const subject of SUBJECTS)
        for (const holder of HOLDERS) wrong.push(...(await tryGateway(url, cluster, holder, subject)));
    } finally {
      await gateway.stop();
    }
  }
  assert.deepEqual(wrong, []);
});
