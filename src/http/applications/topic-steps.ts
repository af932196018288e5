/** Plans the commands that make one topic as its application declares it, on Streams or on RocketMQ. */

import { z } from 'zod';
import type { ApplicationChange, PlacedTopic } from '../../contract/applications.ts';
import { newTopicNameSchema, rocketmqAttributesSchema } from '../../contract/rocketmq-topics.ts';
import { topicDeclarationSchema } from '../../contract/topics.ts';
import { checkTopicKind } from '../../core/broker-config/unprotected.ts';
import { TOPIC_USES } from '../../core/primitives/applications.ts';
import { KINDS, refuseOperation, whyNot } from '../../core/primitives/broker-kinds.ts';
import { groupName, keyParts, topicName } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { groupsOf, isSameLayout, layoutText, type QueueCounts } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { TopicGrants } from '../../core/state/applications/application.ts';
import { accessOfName } from '../../core/state/applications/topic-access.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import { findTopic } from '../../core/state/queries.ts';
import { EVERY_TOPIC } from '../../core/state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { patched, patchTo } from '../../core/state/tier/patches.ts';
import { retentionOf } from '../../core/state/tier/topics.ts';
import { findTopicView, kindOfGroup } from '../../core/state/topic-view.ts';
import { reachText } from '../../reports/message-life.ts';
import { remarksOnChange, remarksOnRocketmq } from '../change-plans/remarks.ts';
import { keyOf, parsePart, withFieldNamed } from '../endpoint.ts';
import { brokerSetsOf } from '../endpoints/rocketmq-groups.ts';
import { type DeclaredTopicSettings, topicDeclaration } from './declarations.ts';
import { withdrawalWarning } from './grant-checks.ts';
import { type ApplyStep, actionOf, differences, differs, type Planning } from './steps.ts';

type TopicRecord = DeclaredTopicSettings['record'];

/** All that differs between the two records of a topic. */
const RULES = {
  topic: {
    schema: z.object({ name: topicDeclarationSchema.shape.name, near: topicDeclarationSchema.shape.near }),
    fixed: ['permission', 'order', 'near', 'attributes'],
    kindOf: kindOfGroup,
    inheritedNear: () => undefined,
    check: () => accepted(null),
    commands: topicCommands,
    setsOf: () => [],
  },
  rocketmqTopic: {
    schema: z.object({ name: newTopicNameSchema, attributes: rocketmqAttributesSchema.optional() }),
    fixed: ['order', 'attributes'],
    kindOf: () => 'rocketmq' as const,
    inheritedNear: ({ topicNears }: MetadataState, name: string) =>
      topicNears.get(name) ?? topicNears.get(EVERY_TOPIC),
    check: checkOnSets,
    commands: rocketmqTopicCommands,
    setsOf: groupsOf<string>,
  },
} as const;

const layoutOf = ({ queues }: PlacedTopic): QueueCounts[] =>
  Object.entries(queues).map(([group, counts]) => ({
    group,
    ...(typeof counts === 'number' ? { readQueues: counts, writeQueues: counts } : counts),
  }));

/** The record of a topic follows from the names of the broker groups or broker sets. */
function recordOf({ state, cluster }: Planning, layout: readonly QueueCounts[]): Result<TopicRecord> {
  const sets = brokerSetsOf(state, cluster);
  // A topic on an external cluster is declared and moved as one on broker groups is.
  const isGroup = (name: string): boolean =>
    [state.groups, state.externalClusters].some((all) => all.has(keyOf({ cluster }, name)));
  const names = groupsOf(layout);
  if (names.every(isGroup)) return accepted('topic');
  if (names.every((name) => sets.includes(name))) return accepted('rocketmqTopic');
  const unknown = names.find((name) => !isGroup(name) && !sets.includes(name));
  if (unknown === undefined)
    return refused('invalidRequest', 'A topic is either on Redis Streams or on RocketMQ.', {
      field: 'queues',
    });
  const home = state.namedSets.get(groupName(unknown))?.cluster;
  const why =
    home === undefined
      ? `Cluster ${cluster} has no broker group or broker set ${unknown}; \`pollux status\` shows all.`
      : `Broker set ${unknown} is in cluster ${home}, not in ${cluster}. Write \`cluster: ${home}\` into the application's file.`;
  return refused('unknownGroup', why, { field: `queues.${unknown}` });
}

function wantedTopic(
  planning: Planning,
  topic: PlacedTopic,
  record: TopicRecord,
  held: DeclaredTopicSettings | null,
): DeclaredTopicSettings {
  const { name, labels = {}, retention, permission, order, near, attributes } = topic;
  const inherited = RULES[record].inheritedNear(planning.state, name);
  const fresh = {
    permission: 'readWrite',
    order: false,
    near: inherited ?? 'prefer',
    attributes: {},
  } as const;
  const traits = patched<DeclaredTopicSettings['traits']>(held?.traits ?? fresh, {
    permission,
    order,
    near,
    attributes,
  });
  return { record, name, layout: layoutOf(topic), owner: planning.owner, labels, retention, traits };
}

function checkOnSets(
  { state, cluster }: Planning,
  { name, retention, traits }: DeclaredTopicSettings,
  held: DeclaredTopicSettings | null,
): Result<null> {
  if (retention !== undefined)
    return refused('invalidRequest', 'RocketMQ brokers have one retention for all their topics.', {
      field: 'retention',
    });
  // The owner of such a topic that exists must still be able to apply the file, in order to leave the topic.
  if (held === null) return checkTopicKind(name, traits.attributes);
  const sets = brokerSetsOf(state, cluster);
  const foreign = groupsOf(held.layout).find((set) => !sets.includes(set));
  if (foreign === undefined) return accepted(null);
  const why = `RocketMQ topic ${name} has queues on ${foreign}, which is not in cluster ${cluster}. A topic's name is the same in all RocketMQ clusters of a tier.`;
  return refused('duplicateName', why, { field: 'name' });
}

/**
 * A topic behind RocketMQ's proxies is declared in one cluster, but its route has only the name. Its brokers register it some
 * time after the declaration, so the registrations cannot tell yet that the name is taken.
 */
function checkRouteIsFree(
  { state, cluster }: Planning,
  { record, name, layout }: DeclaredTopicSettings,
): Result<null> {
  const setBehind = (group: string) => state.externalClusters.get(keyOf({ cluster }, group))?.brokerSet ?? [];
  const sets: readonly string[] = record === 'topic' ? groupsOf(layout).flatMap(setBehind) : groupsOf(layout);
  if (sets.length === 0) return accepted(null);
  for (const { key, brokerSet } of state.externalClusters.values()) {
    if (brokerSet === undefined || sets.includes(brokerSet)) continue;
    const namesake = state.topics.get(`${keyParts(key).cluster}/${name}`);
    if (!namesake?.queues.some(({ group }) => group === key)) continue;
    const why = `Cluster ${namesake.cluster} has the topic ${name} on broker set ${brokerSet}. RocketMQ topics of one name share their route in all clusters of a tier.`;
    return refused('duplicateName', why, { field: 'name' });
  }
  return accepted(null);
}

function checkTopic(
  planning: Planning,
  wanted: DeclaredTopicSettings,
  held: DeclaredTopicSettings | null,
): Result<null> {
  const { record, name, layout, traits } = wanted;
  const isNewLayout = held === null || !isSameLayout(held.layout, layout);
  if (isNewLayout && layout.some(({ readQueues, writeQueues }) => readQueues < writeQueues))
    return refused('invalidRequest', `${name} needs at least as many read queues as write queues.`, {
      field: 'queues',
    });
  if (held !== null && held.record !== record)
    return refused(
      'invalidRequest',
      `Topic ${name} already exists, and has its queues elsewhere. Give a new topic another name. The existing one can move to RocketMQ only behind its proxies. Declare them with \`pollux external-cluster set --broker-set\`, and name that cluster.`,
      {
        field: 'queues',
      },
    );
  const checked = RULES[record].check(planning, wanted, held);
  if (!checked.ok) return checked;
  if (held === null) return checkRouteIsFree(planning, wanted);
  const field = RULES[record].fixed.find((one) =>
    differs({ [one]: held.traits[one] }, { [one]: traits[one] }),
  );
  if (field === undefined) return accepted(null);
  const why = `Topic ${name} has ${field} ${JSON.stringify(held.traits[field])}, which cannot be changed. Keep that, or declare a new topic.`;
  return refused('invalidRequest', why, { field });
}

const settingsOf = ({ owner, labels, retention }: DeclaredTopicSettings) => ({ owner, labels, retention });

const queuesOf = (cluster: string, { layout }: DeclaredTopicSettings) =>
  layout.map((one) => ({ ...one, group: keyOf({ cluster }, one.group) }));

function topicCommands(
  { cluster, author }: Planning,
  wanted: DeclaredTopicSettings,
  held: DeclaredTopicSettings | null,
): ApplyCommand[] {
  const { owner, labels, retention, traits } = wanted;
  const named = { cluster, name: topicName(wanted.name) };
  const queues = queuesOf(cluster, wanted);
  if (held === null) {
    const near = traits.near === 'strict' ? 'strict' : 'prefer';
    const topic = { ...named, ...traits, near, queues, owner, labels, source: 'declared' } as const;
    return [{ type: 'topic.add', topic: { ...topic, ...(retention && { retention }) } }];
  }
  const commands: ApplyCommand[] = [];
  if (differs(settingsOf(held), settingsOf(wanted))) {
    const patches = { labels: patchTo(labels, held.labels), retention: patchTo(retention, held.retention) };
    commands.push({ type: 'topic.set', ...named, owner, ...patches, ...author });
  }
  if (!isSameLayout(held.layout, wanted.layout))
    commands.push({ type: 'queueChange.begin', ...named, to: queues, ...author });
  return commands;
}

function rocketmqTopicCommands(
  { author }: Planning,
  wanted: DeclaredTopicSettings,
  held: DeclaredTopicSettings | null,
): ApplyCommand[] {
  const { name, owner, labels } = wanted;
  const { near, ...traits } = wanted.traits;
  const { permission } = traits;
  const to = wanted.layout.map((one) => ({ ...one, group: groupName(one.group) }));
  if (held === null) {
    const queues = to.map(({ group: set, ...counts }) => ({ set, ...counts }));
    return [
      { type: 'rocketmqTopic.add', topic: { name, queues, ...traits, owner, labels }, near, ...author },
    ];
  }
  const commands: ApplyCommand[] = [];
  if (differs(settingsOf(held), settingsOf(wanted)) || permission !== held.traits.permission) {
    const settings = { permission, owner, labels: patchTo(labels, held.labels) };
    commands.push({ type: 'rocketmqTopic.set', name, ...settings, ...author });
  }
  if (near !== held.traits.near) commands.push({ type: 'naming.setTopicNear', topic: name, near, ...author });
  if (!isSameLayout(held.layout, to))
    commands.push({ type: 'rocketmqQueueChange.begin', name, to, ...author });
  return commands;
}

const shown = (topic: DeclaredTopicSettings) => ({
  queues: layoutText(topic.layout.toSorted(byText(({ group }) => group))),
  ...topic.traits,
  ...settingsOf(topic),
});

/** What the plan says about a topic that gets other queues. */
function remarksOnQueues(
  { state, cluster }: Planning,
  wanted: DeclaredTopicSettings,
  held: DeclaredTopicSettings,
): Pick<ApplicationChange, 'notes' | 'closesOn'> {
  const topic = findTopic(state, cluster, topicName(wanted.name));
  const { notes, warnings, closesOn } =
    topic === null
      ? remarksOnRocketmq(state, wanted.name, held.layout, wanted.layout)
      : remarksOnChange(state, topic, queuesOf(cluster, wanted), false);
  return { notes: [...notes, ...warnings.map((text) => `Warning: ${text}`)], ...(closesOn && { closesOn }) };
}

function checkStopRule(
  { state, cluster }: Planning,
  { record, layout }: DeclaredTopicSettings,
  limits: PlacedTopic['limits'],
): Result<null> {
  if (limits?.stopWritesForMs === undefined) return accepted(null);
  const field = 'limits.stopWritesForMs';
  if (limits.perSecond === undefined)
    return refused('invalidRequest', 'stopWritesFor needs perSecond.', { field });
  const kind = RULES[record].kindOf(state, keyOf({ cluster }, layout[0]?.group ?? ''));
  return whyNot(kind, 'stopOverLimit') === null
    ? accepted(null)
    : withFieldNamed(refuseOperation(kind, 'stopOverLimit'), 'topic', field);
}

/** Who may use a topic that is about to be adopted. */
function grantsWithoutOwner({ state, cluster }: Planning, name: string): TopicGrants | undefined {
  const access = accessOfName(state, cluster, name);
  if (access?.kind === 'neverOwned') return { read: 'all', write: 'all' };
  return access?.kind === 'orphaned' ? access.grants : undefined;
}

/** The end of a grant stops another team's programs, so the plan warns of each one. */
const withdrawals = (before: TopicGrants = {}, after: TopicGrants = {}): string[] =>
  TOPIC_USES.flatMap((use) => {
    const from = before[use] ?? [];
    const to = after[use] ?? [];
    if (to === 'all') return [];
    const losers =
      from === 'all' ? ['applications without a grant'] : from.filter((name) => !to.includes(name));
    return losers.length === 0 ? [] : withdrawalWarning(use, losers.join(', '));
  });

/** An owner should learn how far back a topic reaches before the day on which a message is missed. */
export function retentionNotes(planning: Planning, topic: PlacedTopic): string[] {
  const layout = layoutOf(topic);
  const record = recordOf(planning, layout);
  if (!record.ok) return [];
  const kind = RULES[record.value].kindOf(planning.state, keyOf(planning, layout[0]?.group ?? ''));
  return KINDS[kind].trimsAcknowledged ? [reachText(retentionOf(topic))] : [];
}

export function topicStep(planning: Planning, topic: PlacedTopic): Result<ApplyStep> {
  const { state, cluster, former } = planning;
  const { name } = topic;
  const found = recordOf(planning, layoutOf(topic));
  if (!found.ok) return found;
  const record = found.value;
  const parsed = parsePart<z.ZodType>('body', RULES[record].schema, topic);
  if (!parsed.ok) return parsed;
  const existing = findTopicView(state, cluster, name);
  // A topic on broker groups may have the name of a RocketMQ topic.
  const held = existing?.record === 'rocketmqTopic' && record === 'topic' ? null : existing;
  const wanted = wantedTopic(planning, topic, record, held);
  const checked = checkTopic(planning, wanted, held);
  if (!checked.ok) return checked;
  const owned = former?.topics.find((one) => one.name === name);
  const { bounds, limits, grants } = topic;
  const ruled = checkStopRule(planning, wanted, limits);
  if (!ruled.ok) return ruled;
  const after = { ...shown(wanted), bounds, limits, grants };
  const fields =
    held === null
      ? differences({ name }, { ...topicDeclaration(wanted), queues: after.queues, bounds, limits, grants })
      : differences(
          { ...shown(held), bounds: owned?.bounds, limits: owned?.limits, grants: owned?.grants },
          after,
        );
  const remarks =
    held === null || isSameLayout(held.layout, wanted.layout)
      ? { notes: [] }
      : remarksOnQueues(planning, wanted, held);
  const notes = [
    ...remarks.notes,
    ...(state.enforcesGrants && held !== null
      ? withdrawals(owned ? owned.grants : grantsWithoutOwner(planning, name), grants)
      : []),
  ];
  return accepted({
    change: {
      kind: 'topic',
      name,
      action: actionOf(held !== null, owned !== undefined),
      fields,
      ...remarks,
      notes,
    },
    commands: RULES[record].commands(planning, wanted, held),
    sets: RULES[record].setsOf((held ?? wanted).layout),
  });
}
