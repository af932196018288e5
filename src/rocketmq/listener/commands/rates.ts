/**
 * The request by which pollux's Java jars (`sdk/java`) ask for their shares of rate limits. The body has a line `NAME` for each
 * topic or group in use, followed by ` RATE HELD-BACK SHARE` once a rate was measured. The answer has a line `NAME SHARE IS-LIMIT`
 * for each share.
 *
 * A client's header names the `client` and the `kind`: `topic` or `consumerGroup`. It also has the client's `group`, and
 * its totals of `calls` and `slowCalls`. A broker's header has only its address, as `broker`. Its body also has
 * a line `refused TOPIC HOST MESSAGES ONE-WAY LAST-MS-AGO` with the totals of each producer that it has refused lately.
 */
import type { JavaCaller, RateRequest, RefusedSends } from '../../../core/leader/session-requests.ts';
import { detached } from '../../../core/primitives/bounded-text.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { limitedTopicsOn } from '../../../core/state/rocketmq/kind-queries.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import { type RateShare, type RateUse, REPORT_LIMITS } from '../../../core/streams/session-messages.ts';
import { REQUEST, RESPONSE } from '../../wire/codes.ts';
import { failure, type RemotingAnswer, successBody } from '../answer.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import { textIn } from '../names.ts';

const LINE = /^(\S{1,255})(?: (\d{1,9}(?:\.\d{1,9})?) (true|false) (\d{1,9}(?:\.\d{1,9})?))?$/;
const REFUSED_LINE = /^refused (\S{1,255}) (\S{1,255}) (\d{1,15}) (\d{1,15}) (\d{1,9})$/gm;
/** The hook's name for the hosts that it does not count separately. */
const OTHER_HOSTS = '*';
const MOST_REFUSED_LINES = 256;
/** The leader knows a broker's hook by this prefix and its address. A client with such an id would replace the hook's report. */
const HOOK_PREFIX = 'broker ';
const GROUP = /^[\w%|-]{1,255}$/;
const TOTAL = /^\d{1,15}$/;
const MOST_BODY_BYTES = 256 * 1024;
/** The leader keeps this many of a producer's topics, by which the weekly report finds its owner. */
const REPORTED_TOPICS = 8;

type Uses = Pick<RateRequest, 'names' | 'rates'>;
type Shares = Promise<Result<readonly RateShare[]>>;

function usesIn(body: Buffer): Uses {
  const [names, rates]: [string[], RateUse[]] = [[], []];
  const lines = body.toString('utf8', 0, MOST_BODY_BYTES).split('\n', REPORT_LIMITS.topics);
  for (const [, matched, rate, isHeldBack, own] of lines.map((line) => LINE.exec(line) ?? [])) {
    if (matched === undefined) continue;
    const name = detached(matched);
    names.push(name);
    if (rate !== undefined)
      rates.push({ name, perSecond: Number(rate), isHeldBack: isHeldBack === 'true', share: Number(own) });
  }
  return { names, rates };
}

/** A broker can refuse only the `limited` topics of its set, so lines about others are dropped. */
function refusedSendsIn(body: Buffer, limited: ReturnType<typeof limitedTopicsOn>): RefusedSends[] {
  const reports: RefusedSends[] = [];
  const lines = body.toString('utf8', 0, MOST_BODY_BYTES).matchAll(REFUSED_LINE);
  for (const [, topic = '', host = '', messages, oneWay, lastMsAgo] of lines) {
    const cluster = limited.get(topic)?.cluster;
    if (cluster === undefined) continue;
    reports.push({
      cluster,
      topic: detached(topic),
      host: host === OTHER_HOSTS ? null : detached(host),
      messages: Number(messages),
      oneWay: Number(oneWay),
      lastMsAgo: Number(lastMsAgo),
    });
    if (reports.length === MOST_REFUSED_LINES) break;
  }
  return reports;
}

async function askLeader({ listener }: RemotingCall, request: Omit<RateRequest, 'type'>): Shares {
  const reply = await listener.nodeApi.submit({ type: 'rateShares', ...request });
  return reply.ok ? accepted(reply.value.kind === 'rateShares' ? reply.value.shares : []) : reply;
}

/** Undefined for a malformed header, and for a client whose topics are on no broker. */
function clientOf(
  { listener, request }: RemotingCall,
  isProducer: boolean,
  { names }: Uses,
): JavaCaller | undefined {
  const { topicQueues, namedSets } = listener.nodeApi.state();
  const [group = '', calls = '', slowCalls = ''] = ['group', 'calls', 'slowCalls'].map((name) =>
    textIn(request.fields, name),
  );
  const topics = isProducer ? names.filter((name) => topicQueues.has(name)).slice(0, REPORTED_TOPICS) : [];
  const [place] = topicQueues.get(topics[0] ?? RETRY_PREFIX + group) ?? [];
  const cluster = place && namedSets.get(place.name)?.cluster;
  if (cluster === undefined || !GROUP.test(group) || !TOTAL.test(calls) || !TOTAL.test(slowCalls))
    return undefined;
  const role = isProducer ? 'producer' : 'consumer group';
  return { role, cluster, group, topics, calls: Number(calls), slowCalls: Number(slowCalls) };
}

async function sharesOfClient(call: RemotingCall, uses: Uses): Shares {
  const { fields } = call.request;
  const client = textIn(fields, 'client');
  const kind = textIn(fields, 'kind');
  if (
    (kind !== 'topic' && kind !== 'consumerGroup') ||
    client === '' ||
    client.startsWith(HOOK_PREFIX) ||
    client.length > LIMITS.opaqueCharacters
  )
    return refused('invalidRequest', 'expected a client, and the kind topic or consumerGroup');
  const { namedSets } = call.listener.nodeApi.state();
  const clusters = [...new Set([...namedSets.values()].map(({ cluster }) => cluster))].sort();
  const caller = clientOf(call, kind === 'topic', uses);
  return askLeader(call, { client, kind, clusters, ...uses, ...(caller && { caller }) });
}

/**
 * A broker gets a share of every limited topic of its set, so that it limits from the first send on, also as a new master. Only the
 * topics that a master reports as in use take from the shares of others. For any other topic, a broker gets at least an equal share.
 */
async function sharesOfBroker(call: RemotingCall, address: string, { names, rates }: Uses): Shares {
  const { gate, nodeApi } = call.listener;
  // The broker drops each limit that the answer lacks.
  if (!(await gate.whenCurrent()))
    return refused('noLeader', 'this node cannot confirm that its state is current');
  const set = nodeApi.state().registrations.get(address)?.name;
  if (set === undefined) return refused('unknownBrokerSet', 'no broker is registered at that address');
  const limited = limitedTopicsOn(nodeApi.state(), set);
  const divided = await askLeader(call, {
    client: HOOK_PREFIX + address,
    kind: 'topic',
    clusters: [...new Set([...limited.values()].map(({ cluster }) => cluster))],
    names: names.filter((name) => limited.has(name)),
    rates,
    caller: { role: 'broker', address, refusedSends: refusedSendsIn(call.request.body, limited) },
  });
  if (!divided.ok) return divided;
  const ofSet = new Map(divided.value.map(({ name, perSecond }) => [name, perSecond]));
  const inUse = new Set(names);
  return accepted(
    [...limited].map(([name, { equalShare }]) => {
      const share = ofSet.get(name) ?? equalShare;
      return { name, perSecond: inUse.has(name) ? share : Math.max(share, equalShare), isLimit: true };
    }),
  );
}

async function share(call: RemotingCall): Promise<RemotingAnswer> {
  const { request } = call;
  const broker = textIn(request.fields, 'broker');
  const uses = usesIn(request.body);
  const shares = await (broker === '' ? sharesOfClient(call, uses) : sharesOfBroker(call, broker, uses));
  if (!shares.ok) return failure(RESPONSE.systemError, shares.refusal.message);
  return successBody(
    Buffer.from(
      shares.value.map(({ name, perSecond, isLimit }) => `${name} ${perSecond} ${isLimit}`).join('\n'),
    ),
  );
}

export const shareRates: ListenerCommand = { code: REQUEST.shareRates, run: share };
