/** Finds, tails, sends and cancels messages. The governance worker reads the brokers. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { principalOf } from '../../core/access/roles.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { PermittedTopic } from '../../core/state/applications/grants.ts';
import { rateLimitsOf } from '../../core/state/applications/ownership.ts';
import type { DetailViews } from '../../governance/topics/details.ts';
import type { MessageViews } from '../../governance/topics/messages/views.ts';
import type { ViewQuery } from '../../governance/worker/governance-port.ts';
import { contentsShown } from '../audit.ts';
import { type HttpListenerPorts, serveBody } from '../endpoint.ts';

/** Messages do not pass through the witness site. */
function checkInIdc({ nodeApi }: HttpListenerPorts): Result<null> {
  const { node, site } = nodeApi.status();
  return nodeApi.state().sites.get(site)?.kind === 'witness'
    ? refused(
        'witnessNode',
        `${node} is the witness, which neither reads nor sends messages. Ask a node in an IDC.`,
      )
    : accepted(null);
}

type BrokerViews = MessageViews & DetailViews;
type Answer<Name extends keyof BrokerViews> = Awaited<ReturnType<BrokerViews[Name]>>;

/** Asks the worker for something that reads no message's contents, which the witness can do too. */
export async function askBrokers<Name extends keyof BrokerViews>(
  ports: HttpListenerPorts,
  name: Name,
  query: ViewQuery<Name>,
): Promise<Answer<Name>> {
  const answer = await ports.governance.view(name, query);
  // Each of these answers is a result itself.
  return (answer.ok ? answer.value : answer) as Answer<Name>;
}

export async function askForMessages<Name extends keyof BrokerViews>(
  ports: HttpListenerPorts,
  name: Name,
  query: ViewQuery<Name>,
): Promise<Answer<Name> | Result<never>> {
  const inIdc = checkInIdc(ports);
  return inIdc.ok ? askBrokers(ports, name, query) : inIdc;
}

export const messageSearch = serveBody(ENDPOINTS.messageSearch, async ({ query, body, caller, ports }) => {
  if ((body.fromWallMs ?? 0) > (body.untilWallMs ?? Number.POSITIVE_INFINITY))
    return refused('invalidRequest', 'The range ends before it begins.', { field: 'untilWallMs' });
  if (body.inBodies && body.text === undefined)
    return refused('invalidRequest', 'A search in bodies needs a text to look for.', { field: 'text' });
  const page = await askForMessages(ports, 'messageSearch', {
    ...query,
    ...body,
    reader: principalOf(caller?.grant, 'own'),
  });
  if (!page.ok) return page;
  return { ...page, audited: contentsShown(page.value.messages.filter(({ content }) => content !== null)) };
});

export const messageResend = serveBody(
  ENDPOINTS.messageResend,
  ({ parameters, query, body, topic, ports }) =>
    topic.ok
      ? askForMessages(ports, 'messageResend', {
          ...query,
          ...parameters,
          ...body,
          places: topic.value.places,
        })
      : topic,
);

export const messageCancel = serveBody(ENDPOINTS.messageCancel, ({ topic: permitted, body, ports }) => {
  if (!permitted.ok) return permitted;
  const { name: topic, places, change } = permitted.value;
  // A move to another kind of broker copies no delayed message. It waits for them, so cancelling helps it on.
  if (change !== null && change.procedure !== 'move')
    return refused(
      'busy',
      `The queues of ${topic} are being changed, which copies delayed messages. Cancel the message when that is over.`,
    );
  return askForMessages(ports, 'messageCancel', { topic, places, ...body });
});

/** Returns the topic's rate limit, unless a node may not write to the topic now. */
function limitOfWritable({ name, access, writeStop, traits, change }: PermittedTopic): Result<number | null> {
  if (writeStop !== undefined || traits.permission === 'read')
    return refused(
      'notPermitted',
      `Topic ${name} takes no messages, because ${writeStop ? `${writeStop.by} has stopped its writes` : 'it has the permission `read`'}.`,
    );
  if (change !== null)
    return refused(
      'busy',
      `The queues of ${name} are being changed. Until that is over, send with the SDK or a gateway.`,
    );
  return accepted(access.kind === 'owned' ? (rateLimitsOf(access.application).get(name) ?? null) : null);
}

export const messageSend = serveBody(ENDPOINTS.messageSend, ({ topic: permitted, body, by, ports }) => {
  if (!permitted.ok) return permitted;
  const limit = limitOfWritable(permitted.value);
  if (!limit.ok) return limit;
  const { name: topic, places } = permitted.value;
  return askForMessages(ports, 'messageSend', { topic, places, ...body, by, limitPerSecond: limit.value });
});

export const messageReplay = serveBody(
  ENDPOINTS.messageReplay,
  ({ parameters, query, topic, body, by, ports }) => {
    if (!topic.ok) return topic;
    const limit = limitOfWritable(topic.value);
    if (!limit.ok) return limit;
    const { places } = topic.value;
    const order = { ...query, ...parameters, ...body, places, by, limitPerSecond: limit.value };
    return askForMessages(ports, 'messageReplay', order);
  },
);

export const messageTail = serveBody(ENDPOINTS.messageTail, async ({ topic, body, ports }) => {
  if (!topic.ok) return topic;
  const { name, places } = topic.value;
  const page = await askForMessages(ports, 'messageTail', { topic: name, places, ...body });
  return page.ok && page.value.messages.length > 0
    ? { ...page, audited: { outcome: 'done' as const } }
    : page;
});
