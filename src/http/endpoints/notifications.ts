/** Silences of owners' alerts, and the secrets of webhooks. */
import { randomUUID } from 'node:crypto';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { SilenceAnswer } from '../../contract/notifications.ts';
import { ALERTS } from '../../core/alerts/catalogue.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { Silence } from '../../core/state/applications/notifications.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { isForOwners, ownerOfAlerts } from '../../governance/paging/alert-owners.ts';
import { type HttpListenerPorts, propose, readBarrier, serve, serveBody } from '../endpoint.ts';
import { applicationParts } from './alerts.ts';

const silenceAnswer = (silence: Silence): SilenceAnswer => ({
  ...silence,
  ...applicationParts(silence.application),
});

/** Reads after a barrier, because the application may have just been applied through another node. */
async function currentApplication(ports: HttpListenerPorts, key: string): Promise<Result<Application>> {
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const application = ports.nodeApi.state().applications.get(key);
  return application === undefined
    ? refused(
        'unknownApplication',
        `No application ${key} is declared; \`pollux application list\` shows all.`,
        {
          field: 'application',
        },
      )
    : accepted(application);
}

/** Refuses a silence that can cover no alert, because its owner would take a mistyped name for silenced. */
function checkScope(
  state: MetadataState,
  { cluster, name, topics, consumerGroups }: Application,
  { alert, topic, consumerGroup }: Pick<Silence, 'alert' | 'topic' | 'consumerGroup'>,
): Result<null> {
  if (alert !== undefined && !isForOwners(alert)) {
    const expected = Object.keys(ALERTS).filter(isForOwners).join(' | ');
    return refused('invalidRequest', `Owners get no alert named ${alert}.`, { field: 'alert', expected });
  }
  if (consumerGroup !== undefined && !consumerGroups.some((one) => one.name === consumerGroup)) {
    const why = `Application ${cluster}/${name} has no consumer group ${consumerGroup}.`;
    return refused('unknownConsumerGroup', why, { field: 'consumerGroup' });
  }
  // An application's consumer groups may read the topics of others.
  const isKnown = (one: string): boolean =>
    topics.some((own) => own.name === one) ||
    state.topics.has(`${cluster}/${one}`) ||
    state.topicQueues.has(one);
  return topic === undefined || isKnown(topic)
    ? accepted(null)
    : refused('unknownTopic', `Cluster ${cluster} has no topic ${topic}.`, { field: 'topic' });
}

export const silenceList = serve(ENDPOINTS.silenceList, ({ query, ports: { nodeApi, clock } }) => {
  const { wallMs } = clock.now();
  const silences = [...nodeApi.state().silences.values()]
    .map(silenceAnswer)
    .filter(({ cluster }) => cluster === (query.cluster ?? cluster))
    .filter((one) => one.untilWallMs > wallMs && one.application === (query.application ?? one.application));
  return accepted({ silences: silences.sort((one, other) => one.untilWallMs - other.untilWallMs) });
});

export const silenceAdd = serveBody(
  ENDPOINTS.silenceAdd,
  async ({ query, body: { forMs, ...body }, by, ports }) => {
    const { nodeApi, clock } = ports;
    const application = `${query.cluster}/${body.application}`;
    const found = await currentApplication(ports, application);
    const checked = found.ok ? checkScope(nodeApi.state(), found.value, body) : found;
    if (!checked.ok) return checked;
    const { wallMs } = clock.now();
    const id = randomUUID().slice(0, 8);
    const silence = { ...body, id, application, by, sinceWallMs: wallMs, untilWallMs: wallMs + forMs };
    const committed = await propose(ports, { type: 'silence.add', silence }, 'silence');
    if (!committed.ok) return committed;
    const { applications } = nodeApi.state();
    const ownerOf = ownerOfAlerts({ applications, silences: new Map([[id, silence]]) }, wallMs);
    const alerts = nodeApi.alerts().flatMap((alert) => (ownerOf(alert)?.silence ? alert.id : []));
    return accepted({ ...committed.value, silence: silenceAnswer(silence), alerts });
  },
);

export const silenceRemove = serve(ENDPOINTS.silenceRemove, ({ parameters: { id }, by, ports }) =>
  propose(ports, { type: 'silence.remove', id, by, wallMs: ports.clock.now().wallMs }),
);

export const webhookSecret = serve(ENDPOINTS.webhookSecret, async ({ parameters, query, ports }) => {
  const application = `${query.cluster}/${parameters.application}`;
  const found = await currentApplication(ports, application);
  const secret = found.ok ? await ports.governance.view('webhookSecret', { application }) : found;
  return secret.ok ? accepted({ secret: secret.value }) : secret;
});

export const webhookTest = serveBody(ENDPOINTS.webhookTest, async ({ query, body, by, ports }) => {
  const found =
    body.application === undefined
      ? accepted(null)
      : await currentApplication(ports, `${query.cluster}/${body.application}`);
  const tested = found.ok
    ? await ports.governance.view('webhookTest', { application: found.value, by })
    : found;
  return tested.ok ? tested.value : tested;
});
