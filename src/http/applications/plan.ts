/** Compares an application's declaration with the state, and validates every command before the first is proposed. */
import type {
  ApplicationChange,
  ApplicationDeclaration,
  ApplicationRequest,
} from '../../contract/applications.ts';
import { laneOf, shownWebhook } from '../../core/primitives/applications.ts';
import { clusterName, consumerGroupName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import {
  approvedGrantsOf,
  inheritApprovedGrants,
  isSameGrant,
} from '../../core/state/applications/approved-grants.ts';
import { checkRulesAct } from '../../core/state/applications/service-checks.ts';
import { checkBrokerNames } from '../../core/state/broker-names/collisions.ts';
import type { Occupant } from '../../core/state/broker-names/occupants.ts';
import { findTopicView, refuseUnknownTopic } from '../../core/state/topic-view.ts';
import { consumerGroupStep } from './consumer-group-steps.ts';
import { droppedSteps } from './dropped-steps.ts';
import { checkWithdrawals, withdrawalWarning } from './grant-checks.ts';
import { placed, placementNotes } from './placement.ts';
import { type ApplyStep, differences, located, type Planning } from './steps.ts';
import { retentionNotes, topicStep } from './topic-steps.ts';
import { DryRun, type PlanBaseline } from './trial.ts';

/** What the plan compares of the application itself. */
const settingsOf = (application: Application) => ({
  owner: application.owner,
  contact: application.contact,
  businessLine: application.businessLine,
  class: application.class,
  webhook: application.webhook,
  bounds: application.bounds,
  writesTo: application.writesTo,
  approvedGrants: Object.fromEntries(application.topics.map((topic) => [topic.name, topic.approvedGrants])),
  // An empty section is a change too: it lets hosts register, so that their calls are watched.
  service: application.service && 'declared',
  ...application.service,
});

/** What is dropped stays owned until its own removal is committed, so a failure leaves nothing without an owner. */
function applicationStep(
  planning: Planning,
  { application: declaration, remove }: ApplicationRequest,
  dropped: readonly ApplyStep[],
): ApplyStep {
  const { state, cluster, former, author } = planning;
  const { name, topics: _topics, consumerGroups: _groups, bounds = {}, ...head } = declaration;
  const owned = (list: 'topics' | 'consumerGroups', kind: ApplicationChange['kind']) => [
    ...declaration[list].map((one) => ({
      name: one.name,
      bounds: one.bounds ?? {},
      ...(one.limits && { limits: one.limits }),
      ...('grants' in one && one.grants && { grants: one.grants }),
    })),
    ...(former?.[list] ?? []).filter((one) =>
      dropped.some(({ change }) => change.kind === kind && change.name === one.name),
    ),
  ];
  const application: Application = {
    cluster,
    name: consumerGroupName(name),
    ...head,
    bounds,
    appliedWallMs: author.wallMs,
    topics: owned('topics', 'topic'),
    consumerGroups: owned('consumerGroups', 'consumerGroup'),
  };
  const withdrawn = remove.grants ?? [];
  const stored = inheritApprovedGrants(application, former, withdrawn);
  const fields = differences(former ? settingsOf(former) : {}, settingsOf(stored)).map((one) =>
    // A plan needs no token, and often ends up in the log of a pipeline.
    one.field === 'webhook'
      ? { ...one, from: one.from && shownWebhook(one.from), to: one.to && shownWebhook(one.to) }
      : one,
  );
  const notes = approvedGrantsOf(former)
    .filter((grant) => state.enforcesGrants && withdrawn.some((one) => isSameGrant(one, grant)))
    .map((grant) => withdrawalWarning(grant.use, `${grant.application} in ${grant.topic}`));
  return {
    change: { kind: 'application', name, action: former ? 'update' : 'create', fields, notes },
    commands: [
      { type: 'application.set', application, keepApprovedGrants: { except: withdrawn }, ...author },
    ],
    sets: [],
  };
}

/** A step with the path of its declaration in the request. */
type LocatedStep = readonly [path: string, step: ApplyStep];

function tryAll(baseline: PlanBaseline, steps: readonly LocatedStep[]): Result<null> {
  const trial = new DryRun(baseline);
  for (const [path, { commands }] of steps) {
    for (const command of commands) {
      const tried = trial.run(command);
      if (!tried.ok) return located(tried, path);
    }
  }
  return accepted(null);
}

/** The path of the declaration that brings the occupant. Another application's subscription comes with its topic. */
function pathOf({ topics, consumerGroups }: ApplicationDeclaration, occupant: Occupant): string {
  const group = consumerGroups.findIndex(({ name }) => 'group' in occupant && name === occupant.group);
  if (group >= 0) return `application.consumerGroups.${group}`;
  const topic = topics.findIndex(({ name }) => 'topic' in occupant && name === occupant.topic);
  return topic >= 0 ? `application.topics.${topic}` : 'application';
}

/** Each removal would look through all applications, which cannot refuse it. So the trial leaves them out. */
const tryRemovals = ({ state, usedBytes }: PlanBaseline, dropped: readonly ApplyStep[]): Result<null> =>
  tryAll(
    { state: { ...state, applications: new Map() }, usedBytes },
    dropped.map((step) => ['remove', step]),
  );

/** Plans the topics. A topic is warned about when it gets its place, or when its application changes its class. */
function topicSteps(planning: Planning, application: ApplicationDeclaration): Result<ApplyStep>[] {
  const { state, cluster, former } = planning;
  const notesOf = placementNotes(state, cluster, application);
  const isReclassed = former?.class !== application.class || former.businessLine !== application.businessLine;
  return application.topics.map((declared) => {
    const topic = placed(state, cluster, application, declared);
    const step = topic.ok ? topicStep(planning, topic.value) : topic;
    if (!topic.ok || !step.ok) return step;
    const { change } = step.value;
    const isPlaced = change.action !== 'update' || change.fields.some(({ field }) => field === 'queues');
    const notes = [...change.notes, ...(isPlaced || isReclassed ? notesOf(topic.value) : [])];
    // Other queues on Streams change nothing about the retention, but a return from an external cluster does.
    const isNewHere = change.action !== 'update' || change.closesOn !== undefined;
    const hasNewReach = isNewHere || change.fields.some(({ field }) => field.startsWith('retention.'));
    if (hasNewReach && laneOf(application.class) === 'stable')
      notes.push(...retentionNotes(planning, topic.value));
    return accepted({ ...step.value, change: { ...change, notes } });
  });
}

export const isChange = ({ change }: ApplyStep): boolean =>
  change.action !== 'update' || change.fields.length + change.notes.length > 0;

/** The steps in their order. If anything is to be created or changed, the first step stores the application. */
export function planApplication(
  baseline: PlanBaseline,
  cluster: string,
  request: ApplicationRequest,
  author: Planning['author'],
): Result<ApplyStep[]> {
  const { state } = baseline;
  const { application } = request;
  const withdrawable = checkWithdrawals(request);
  if (!withdrawable.ok) return withdrawable;
  const former = state.applications.get(`${cluster}/${application.name}`);
  const planning = { state, cluster: clusterName(cluster), owner: application.owner, former, author };
  const ownTopics = application.topics.map(({ name }) => name);
  const ruled = checkRulesAct(application.service);
  if (!ruled.ok) return located(ruled, 'application.service');
  const unknown = application.writesTo?.find(
    (topic) => !ownTopics.includes(topic) && findTopicView(state, cluster, topic) === null,
  );
  if (unknown !== undefined) return located(refuseUnknownTopic(cluster, unknown), 'application.writesTo');
  const planned = [
    ...topicSteps(planning, application).map((step, at) => [`topics.${at}`, step] as const),
    ...application.consumerGroups.map(
      (one, at) => [`consumerGroups.${at}`, consumerGroupStep(planning, one, ownTopics)] as const,
    ),
  ];
  const declared: LocatedStep[] = [];
  for (const [path, step] of planned) {
    if (!step.ok) return located(step, `application.${path}`);
    if (isChange(step.value)) declared.push([`application.${path}`, step.value]);
  }
  const dropped = droppedSteps(planning, request);
  if (!dropped.ok) return dropped;
  const removable = tryRemovals(baseline, dropped.value);
  if (!removable.ok) return removable;
  const head = applicationStep(planning, request, dropped.value);
  if (declared.length === 0 && !isChange(head)) return dropped;
  const steps = [['application', head] as const, ...declared];
  const tried = tryAll(baseline, steps);
  if (!tried.ok) return tried;
  const commands = steps.flatMap(([, step]) => step.commands);
  const named = checkBrokerNames(state, commands, (occupant) => pathOf(application, occupant));
  return named.ok ? accepted([...steps.map(([, step]) => step), ...dropped.value]) : named;
}
