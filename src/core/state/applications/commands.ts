/** The commands that store and remove applications. Their topics and consumer groups are made by the ordinary commands. */

import { z } from 'zod';
import { APPLICATION_LIMITS, shownWebhook } from '../../primitives/applications.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { HistoryChange, MetadataState, MutableMetadata } from '../state.ts';
import { type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { differencesText, patched } from '../tier/patches.ts';
import { type Application, applicationSchema, namedGrantSchema } from './application.ts';
import { inheritApprovedGrants } from './approved-grants.ts';
import { updateOrphans } from './orphan-rules.ts';
import { ownershipOf } from './ownership.ts';
import { breakerSchema, flowRuleSchema } from './service.ts';
import { checkService } from './service-checks.ts';

const authorShape = { by: textSchema, wallMs: wallMsSchema };
type Author = { readonly by: string; readonly wallMs: number };

function record(
  store: MutableMetadata,
  { by, wallMs }: Author,
  change: HistoryChange['change'],
  detail: string,
): void {
  addChange(store, { scope: { kind: 'all' }, change, by, detail, wallMs });
}

export function requireApplication(state: MetadataState, cluster: string, name: string): Result<Application> {
  const application = state.applications.get(`${cluster}/${name}`);
  if (application !== undefined) return accepted(application);
  const why = `Cluster ${cluster} has no application ${name}; \`pollux application list\` shows all.`;
  return refused('unknownApplication', why, { field: 'application' });
}

/** A topic or a consumer group has at most one application. */
function checkClaims(
  state: MetadataState,
  { cluster, name, topics, consumerGroups }: Application,
): Result<null> {
  const others = [...state.applications.values()].filter(
    (one) => one.cluster === cluster && one.name !== name,
  );
  const { ofTopic, ofConsumerGroup } = ownershipOf(others);
  const lists = [
    ['Topic', 'topics', topics, ofTopic],
    ['Consumer group', 'consumerGroups', consumerGroups, ofConsumerGroup],
  ] as const;
  for (const [noun, list, claimed, ownerOf] of lists) {
    for (const [position, claim] of claimed.entries()) {
      const field = `${list}.${position}.name`;
      const other = ownerOf(cluster, claim.name)?.application;
      if (other !== undefined) {
        const why = `${noun} ${claim.name} belongs to application ${other.name} of ${other.owner} (${other.contact}).`;
        return refused('duplicateName', why, { field });
      }
      if (claimed.findIndex((one) => one.name === claim.name) < position)
        return refused('duplicateName', `${noun} ${claim.name} is listed twice.`, { field });
    }
  }
  return accepted(null);
}

function checkCounts(state: MetadataState, application: Application): Result<null> {
  const { applications, topicsPerApplication, consumerGroupsPerApplication } = APPLICATION_LIMITS;
  const { cluster, name, topics, consumerGroups } = application;
  if (!state.applications.has(`${cluster}/${name}`) && state.applications.size >= applications)
    return refused('limitReached', `The tier holds ${applications} applications already.`);
  if (topics.length <= topicsPerApplication && consumerGroups.length <= consumerGroupsPerApplication)
    return accepted(null);
  const why = `An application has at most ${topicsPerApplication} topics and ${consumerGroupsPerApplication} consumer groups, including those that it keeps.`;
  return refused('limitReached', why);
}

const boundsByName = (owned: Application['topics']) =>
  Object.fromEntries(
    owned.flatMap(({ name, bounds, limits = {}, grants = {}, approvedGrants = {} }) => [
      [name, 'owned'],
      [`${name}.bounds`, bounds],
      [`${name}.limits`, limits],
      [`${name}.grants`, grants],
      [`${name}.approvedGrants`, approvedGrants],
    ]),
  );

const forHistory = ({ appliedWallMs: _at, webhook: _url, topics, consumerGroups, ...head }: Application) => ({
  ...head,
  topics: boundsByName(topics),
  consumerGroups: boundsByName(consumerGroups),
});

/** The history is readable without a token, so it never has the whole URL of the webhook. */
function changeText(former: Application, application: Application): string {
  const from = shownWebhook(former.webhook ?? 'unset');
  const to = shownWebhook(application.webhook ?? 'unset');
  const webhook = former.webhook === application.webhook ? '' : `webhook ${from} -> ${to}`;
  return [differencesText(forHistory(former), forHistory(application)), webhook].filter(Boolean).join('; ');
}

function creationText({ owner, class: serviceClass, topics, consumerGroups }: Application): string {
  const names = (owned: Application['topics']): string => owned.map(({ name }) => name).join(', ') || 'none';
  return `owner ${owner}; class ${serviceClass}; topics ${names(topics)}; consumer groups ${names(consumerGroups)}`;
}

/** Creates or replaces an application. It may claim names that do not exist yet, so that nobody else can take them. */
const setSchema = z.strictObject({
  type: z.literal('application.set'),
  application: applicationSchema,
  /**
   * Given by the apply of a file. The rule takes the approved grants from the stored application, so an approval that is
   * committed between the plan and this command is kept too.
   */
  keepApprovedGrants: z.strictObject({ except: z.array(namedGrantSchema) }).optional(),
  ...authorShape,
});

function set(store: MutableMetadata, command: Omit<Replicated<typeof setSchema>, 'type'>): Result<null> {
  const { application: given, keepApprovedGrants } = command;
  const key = `${given.cluster}/${given.name}`;
  const former = store.applications.get(key);
  const application = keepApprovedGrants
    ? inheritApprovedGrants(given, former, keepApprovedGrants.except)
    : given;
  for (const check of [checkCounts, checkClaims, checkService]) {
    const checked = check(store, application);
    if (!checked.ok) return checked;
  }
  store.applications.set(key, application);
  updateOrphans(store, former, application);
  const what = former ? changeText(former, application) : creationText(application);
  if (what !== '') record(store, command, former ? 'applicationSet' : 'applicationAdded', `${key}: ${what}`);
  return accepted(null);
}

/** Changes the rules of some resources of a service. Null removes a rule. */
const setRulesSchema = applicationSchema.pick({ cluster: true, name: true }).extend({
  type: z.literal('application.setRules'),
  flowRules: z.record(textSchema, flowRuleSchema.nullable()),
  breakers: z.record(textSchema, breakerSchema.nullable()),
  ...authorShape,
});

function setRules(store: MutableMetadata, command: Replicated<typeof setRulesSchema>): Result<null> {
  const found = requireApplication(store, command.cluster, command.name);
  if (!found.ok) return found;
  const { service } = found.value;
  const flowRules = patched(service?.flowRules ?? {}, command.flowRules);
  const breakers = patched(service?.breakers ?? {}, command.breakers);
  return set(store, {
    ...command,
    application: { ...found.value, service: { ...service, flowRules, breakers } },
  });
}

/** Its topics and consumer groups stay, without an application. The topics keep their grants. */
const removeSchema = applicationSchema
  .pick({ cluster: true, name: true })
  .extend({ type: z.literal('application.remove'), ...authorShape });

function remove(store: MutableMetadata, command: Replicated<typeof removeSchema>): Result<null> {
  const { cluster, name } = command;
  const found = requireApplication(store, cluster, name);
  if (!found.ok) return found;
  store.applications.delete(`${cluster}/${name}`);
  updateOrphans(store, found.value, undefined);
  record(store, command, 'applicationRemoved', `${cluster}/${name}`);
  return accepted(null);
}

const setPolicySchema = z.strictObject({
  type: z.literal('application.setPolicy'),
  requiresApplication: z.boolean(),
  requiresApproval: z.literal(true).optional(),
  ...authorShape,
});

function setPolicy(store: MutableMetadata, command: Replicated<typeof setPolicySchema>): Result<null> {
  const { requiresApplication, requiresApproval = false } = command;
  if (requiresApplication === store.requiresApplication && requiresApproval === store.requiresApproval)
    return accepted(null);
  store.requiresApplication = requiresApplication;
  store.requiresApproval = requiresApproval;
  const verdict = requiresApplication ? 'refused' : 'allowed';
  record(
    store,
    command,
    'applicationPolicySet',
    `new topics and consumer groups without an application are ${verdict}${requiresApproval ? "; an owner's new topic needs approval" : ''}`,
  );
  return accepted(null);
}

const enforceGrantsSchema = z.strictObject({
  type: z.literal('application.enforceGrants'),
  isEnforced: z.boolean(),
  ...authorShape,
});

function enforceGrants(
  store: MutableMetadata,
  command: Replicated<typeof enforceGrantsSchema>,
): Result<null> {
  const { isEnforced } = command;
  if (isEnforced !== store.enforcesGrants)
    record(store, command, 'applicationPolicySet', `grants are ${isEnforced ? '' : 'not '}enforced`);
  store.enforcesGrants = isEnforced;
  return accepted(null);
}

export const APPLICATION_COMMANDS = [
  // A route contains its topic's rate limit and writers.
  commandRule(setSchema, set, 'routes'),
  commandRule(setRulesSchema, setRules, 'nothing'),
  commandRule(removeSchema, remove, 'routes'),
  commandRule(setPolicySchema, setPolicy, 'nothing'),
  commandRule(enforceGrantsSchema, enforceGrants, 'routes'),
] as const;
