/** Applications: list, show, plan, apply and remove; what has no application; and whether one is required. */

import type { ApplicationSummary, PlanRequest } from '../../contract/applications.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { isLimitedByScope, permits } from '../../core/access/roles.ts';
import type { Alert } from '../../core/alerts/board.ts';
import { shownWebhook } from '../../core/primitives/applications.ts';
import { consumerGroupName, keyParts } from '../../core/primitives/identifiers.ts';
import { compareText } from '../../core/primitives/lists.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import { approvedGrantsOf } from '../../core/state/applications/approved-grants.ts';
import { requireApplication } from '../../core/state/applications/commands.ts';
import type { Owned } from '../../core/state/applications/ownership.ts';
import { accessOfName } from '../../core/state/applications/topic-access.ts';
import { findConsumerGroup } from '../../core/state/queries.ts';
import type { Inventory } from '../../governance/topics/inventory.ts';
import { inSlices } from '../../platform/turns.ts';
import { appliedOutcome, commitSteps, confirmSteps } from '../applications/apply.ts';
import { type CheckedPlan, checkedPlan } from '../applications/checked-plan.ts';
import { refuseWithoutConsent } from '../applications/consents.ts';
import {
  consumerGroupDeclaration,
  heldTopic,
  isFilled,
  topicDeclaration,
} from '../applications/declarations.ts';
import { callerField, requestFor, type WaitingRequest } from '../applications/stored-request.ts';
import { unownedOf, withUsers } from '../applications/unowned.ts';
import { type Caller, type HttpListenerPorts, propose, serve, serveBody } from '../endpoint.ts';
import { checkFields, checkScope } from '../scopes.ts';
import { seesClients } from './details.ts';
import { brokerSetsOf } from './rocketmq-groups.ts';
import { listClients } from './sessions.ts';
import { inCluster } from './topics.ts';

const WORST_FIRST = ['critical', 'warning', 'unknown', 'healthy'] as const;

function summariser({ nodeApi }: HttpListenerPorts): (application: Application) => ApplicationSummary {
  const raised = new Map<string, Alert[]>();
  for (const alert of nodeApi.alerts()) {
    const key = alert.subject.application;
    if (key !== undefined && alert.severity !== 'notice')
      raised.set(key, [...(raised.get(key) ?? []), alert]);
  }
  const whenQuiet = nodeApi.isCurrent() ? 'healthy' : 'unknown';
  return ({
    topics,
    consumerGroups,
    bounds: _bounds,
    webhook: _webhook,
    service: _service,
    writesTo: _writesTo,
    ...head
  }) => {
    const alerts = raised.get(`${head.cluster}/${head.name}`) ?? [];
    const isCritical = alerts.some(({ severity }) => severity === 'critical');
    return {
      ...head,
      topicCount: topics.length,
      consumerGroupCount: consumerGroups.length,
      health: isCritical ? 'critical' : alerts.length > 0 ? 'warning' : whenQuiet,
      alerts: [...new Set(alerts.map(({ name }) => name))].sort(),
    };
  };
}

export const applicationList = serve(ENDPOINTS.applicationList, ({ query, ports }) => {
  const { applications, requiresApplication, requiresApproval } = ports.nodeApi.state();
  const listed = [...applications.values()]
    .filter(inCluster(query.cluster))
    .filter((one) => (query.owner ?? one.owner) === one.owner)
    .filter((one) => (query.businessLine ?? one.businessLine) === one.businessLine)
    .map(summariser(ports))
    .sort(
      (one, other) =>
        WORST_FIRST.indexOf(one.health) - WORST_FIRST.indexOf(other.health) ||
        compareText(one.name, other.name),
    );
  return accepted({
    applications: listed,
    requiresApplication,
    ...(requiresApproval && { requiresApproval }),
  });
});

const ownSettings = ({ bounds, limits, grants }: Omit<Owned, 'application'>) => ({
  ...(isFilled(bounds) && { bounds }),
  ...(isFilled(limits) && { limits }),
  ...(isFilled(grants) && { grants }),
});

export const applicationGet = serve(ENDPOINTS.applicationGet, ({ parameters, query, caller, ports }) => {
  const state = ports.nodeApi.state();
  const found = requireApplication(state, query.cluster, parameters.application);
  if (!found.ok) return found;
  const { cluster, appliedWallMs: _, bounds, topics, consumerGroups, ...head } = found.value;
  const sets = brokerSetsOf(state, cluster);
  const mayOwn = caller !== null && permits(caller.grant, 'own', `${cluster}/${head.name}`);
  const declaration = {
    ...head,
    ...(head.webhook !== undefined && !mayOwn && { webhook: shownWebhook(head.webhook) }),
    ...ownSettings({ bounds }),
    topics: topics.flatMap((owned) => {
      const topic = heldTopic(state, cluster, sets, owned.name);
      return topic === null ? [] : { ...topicDeclaration(topic), ...ownSettings(owned) };
    }),
    consumerGroups: consumerGroups.flatMap((owned) => {
      const group = findConsumerGroup(state, cluster, consumerGroupName(owned.name));
      return group === null ? [] : { ...consumerGroupDeclaration(group), ...ownSettings(owned) };
    }),
  };
  const approvedGrants = approvedGrantsOf(found.value);
  return accepted({
    ...summariser(ports)(found.value),
    declaration,
    ...(approvedGrants.length > 0 && { approvedGrants }),
  });
});

type PlanCall = {
  readonly query: { readonly cluster: string };
  readonly body: PlanRequest;
  readonly caller: Caller | null;
  readonly by: string;
  readonly ports: HttpListenerPorts;
};

/** Before grants are enforced, an owner of all applications may adopt. */
function isOwner({ caller, ports }: PlanCall): boolean {
  const { enforcesGrants, requiresApproval } = ports.nodeApi.state();
  return (
    caller?.grant.role === 'owner' &&
    (enforcesGrants || requiresApproval || isLimitedByScope(caller.grant, 'own'))
  );
}

/** `waiting` is the request that the apply leaves, if it needs somebody's consent. */
type Planned = { readonly plan: CheckedPlan; readonly waiting: WaitingRequest | null };

/** All checks of a plan and of an apply, with the rights of the apply. A reader, who can apply nothing, gets an operator's plan. */
async function planOf(call: PlanCall): Promise<Result<Planned>> {
  const { query, caller, by, ports } = call;
  const { after: _after, ...body } = call.body;
  if (caller !== null) {
    const ofApply = { parameters: {}, query, body };
    const scoped = checkScope('applicationApply', 'own', caller, ofApply, ports.nodeApi.state());
    const permitted = scoped.ok ? checkFields('applicationApply', 'own', caller, ofApply) : scoped;
    if (!permitted.ok) return permitted;
  }
  const author = { by, isOwner: isOwner(call) };
  const checked = await checkedPlan(ports, query.cluster, call.body, author);
  if (!checked.ok) return checked;
  const plan = checked.value;
  if (plan.consents.length === 0) return accepted({ plan, waiting: null });
  if (body.request === undefined) return refuseWithoutConsent(plan.consents);
  const waiting = requestFor(ports, query.cluster, body, author, plan);
  return waiting.ok ? accepted({ plan, waiting: waiting.value }) : waiting;
}

const planAnswer = ({ query, body }: PlanCall, { changes, warnings, approvedGrants }: CheckedPlan) => ({
  cluster: query.cluster,
  application: body.application.name,
  isPlan: true,
  changes,
  ...(warnings.length > 0 && { warnings }),
  ...(approvedGrants.length > 0 && { approvedGrants }),
});

export const applicationPlan = serveBody(ENDPOINTS.applicationPlan, async (call) => {
  const planned = await planOf(call);
  if (!planned.ok) return planned;
  const { plan, waiting } = planned.value;
  const { tierId } = call.ports.nodeApi.state();
  return accepted({
    ...planAnswer(call, plan),
    ...(waiting !== null && { request: { id: null, consents: waiting.request.consents } }),
    ...(tierId !== null && { tierId }),
  });
});

export const applicationApply = serveBody(ENDPOINTS.applicationApply, async (call) => {
  const { query, body, ports } = call;
  const planned = await planOf(call);
  if (!planned.ok) return planned;
  const { plan, waiting } = planned.value;
  if (waiting === null) {
    const failure = await commitSteps(ports, plan.steps);
    const changes = await confirmSteps(ports, query.cluster, body, plan.steps, failure);
    return appliedOutcome({ ...planAnswer(call, plan), isPlan: false, changes });
  }
  const { request, isNew } = waiting;
  if (isNew) {
    const committed = await propose(ports, { type: 'request.add', request, ...callerField(call) });
    if (!committed.ok) return committed;
  }
  const value = { ...planAnswer(call, plan), request: { id: request.id, consents: request.consents } };
  return { ok: true, value, audited: { outcome: 'done', reason: `left as request ${request.id}` } };
});

export const unownedList = serve(ENDPOINTS.unownedList, async ({ query, caller, ports }) => {
  const state = ports.nodeApi.state();
  const members = [
    ...state.groups.values(),
    ...state.namedSets.values(),
    ...state.consumerGroups.values(),
    ...[...state.externalClusters.keys()].map(keyParts),
  ];
  const clusters = new Set(members.filter(inCluster(query.cluster)).map(({ cluster }) => cluster));
  const inventoryOf = async (cluster: string): Promise<[string, Inventory]> => {
    const seen = await ports.governance.view('inventory', { cluster });
    return [
      cluster,
      seen.ok ? seen.value : { consumerGroups: [], undeclaredTopics: [], problems: [seen.refusal.message] },
    ];
  };
  const inventories = new Map(await Promise.all([...clusters].map(inventoryOf)));
  const problems = [...new Set([...inventories.values()].flatMap((one) => one.problems))];
  const found = await inSlices(unownedOf(state, inventories));
  const sessions = ports.nodeApi.isCurrent() ? await listClients(ports, query) : null;
  const clients = sessions?.ok ? sessions.value.clients : [];
  const seesStockWriters = (cluster: string, topic: string): boolean =>
    seesClients(ports, caller, accessOfName(ports.nodeApi.state(), cluster, topic));
  return accepted({ ...withUsers(found, inventories, clients, seesStockWriters), problems });
});

export const applicationPolicySet = serveBody(ENDPOINTS.applicationPolicySet, ({ body, by, ports }) =>
  propose(ports, { type: 'application.setPolicy', ...body, by, wallMs: ports.clock.now().wallMs }),
);
