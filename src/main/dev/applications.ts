/**
 * Applies the files of applications to the local tier. Their topics are placed on the local Redis groups,
 * whichever brokers the files name. In a tier without Redis, the topics stay as they are declared.
 */
import { type Environment, readApplicationFile } from '../../cli/applications/file.ts';
import { isChange, subjectOf } from '../../cli/applications/plan-text.ts';
import { failureText } from '../../cli/outcome.ts';
import type { ApplicationDeclaration } from '../../contract/applications.ts';
import { must } from '../../core/primitives/assert.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { type LocalTier, WEBHOOK_HOSTS } from './local-tier.ts';

type Topic = ApplicationDeclaration['topics'][number];

/**
 * Reads an application's file. If it has environments, the one named `dev` is used, or else the first. The
 * `nodes` of that environment are never contacted.
 */
export async function readDeclaration(file: string): Promise<Result<Environment>> {
  const all = await readApplicationFile(file).catch((error) => refused('invalidRequest', messageOf(error)));
  return all.ok
    ? accepted(all.value.find(({ name }) => name === 'dev') ?? must(all.value[0], 'a file has a declaration'))
    : all;
}

/**
 * Adapts a topic to the two local Redis groups. It keeps the total number of queues, and drops the settings
 * that Redis Streams do not support.
 */
function localTopic(
  { queues, attributes: _attributes, near, limits, ...topic }: Topic,
  groups: readonly [string, string],
): Topic {
  const count =
    typeof queues === 'number'
      ? queues
      : sum(Object.values(queues).map((one) => (typeof one === 'number' ? one : one.readQueues)));
  const isLocal = typeof queues !== 'number' && Object.keys(queues).every((name) => groups.includes(name));
  const halves = {
    [groups[0]]: Math.ceil(count / 2),
    ...(count > 1 && { [groups[1]]: Math.floor(count / 2) }),
  };
  return {
    ...topic,
    queues: isLocal ? queues : halves,
    ...(near === 'strict' && { near }),
    ...(limits && { limits: { ...limits, stopWritesForMs: undefined } }),
  };
}

/**
 * Returns the error message of a failed request to add a topic or consumer group. Returns null if it was
 * added or already exists.
 */
export function whyNotAdded(answer: AdminAnswer<unknown>): string | null {
  if (answer.ok) return null;
  const { failure } = answer;
  return failure.kind === 'refused' && failure.refusal.code === 'duplicateName' ? null : failureText(failure);
}

/** Creates the other teams' topics that a file reads or writes, because the developer will want to send to them. */
async function addForeignTopics(
  { admin, settings: { groups, cluster } }: LocalTier,
  declaration: Environment['declaration'],
  others: readonly Environment[],
): Promise<Result<null>> {
  if (groups === null) return accepted(null);
  const declared = others.flatMap((one) => one.declaration.topics);
  const read = declaration.consumerGroups.flatMap((group) => group.topics ?? []);
  for (const name of new Set([...read, ...(declaration.writesTo ?? [])])) {
    if (declaration.topics.some((topic) => topic.name === name)) continue;
    const found = await admin.call('topicGet', { parameters: { topic: name }, query: { cluster } });
    if (found.ok) continue;
    const topic = localTopic(
      declared.find((one) => one.name === name) ?? { name, queues: groups.length },
      groups,
    );
    const queues = Object.entries(topic.queues).map(([group, one]) => ({
      group,
      ...(typeof one === 'number' ? { readQueues: one, writeQueues: one } : one),
    }));
    const { order, permission, near } = topic;
    const body = { name, queues, order, permission, ...(near === 'strict' && { near }) };
    const why = whyNotAdded(await admin.call('topicAdd', { query: { cluster }, body }));
    if (why !== null)
      return refused(
        'invalidRequest',
        `${declaration.name} uses the topic ${name}, which cannot be created: ${why}`,
      );
  }
  return accepted(null);
}

const isLocalWebhook = (webhook: unknown): boolean =>
  typeof webhook === 'string' && URL.canParse(webhook) && WEBHOOK_HOSTS.includes(new URL(webhook).hostname);

/**
 * Applies one declaration, and returns a line that describes the changes. `others` holds the declarations of
 * all files, because this application may use a topic that another file declares.
 */
export async function applyLocally(
  tier: LocalTier,
  { declaration, placeOf }: Environment,
  others: readonly Environment[],
): Promise<Result<string>> {
  const { admin, settings } = tier;
  const { groups, cluster } = settings;
  const { webhook, topics, ...rest } = declaration;
  const added = await addForeignTopics(tier, declaration, others);
  if (!added.ok) return added;
  const application = {
    ...rest,
    ...(isLocalWebhook(webhook) && { webhook }),
    topics: groups === null ? topics : topics.map((topic) => localTopic(topic, groups)),
  };
  const answer = await admin.call('applicationApply', { query: { cluster }, body: { application } });
  if (!answer.ok) {
    const { failure } = answer;
    return refused(
      'invalidRequest',
      failure.kind === 'refused'
        ? `${placeOf(failure.refusal.field ?? '') ?? declaration.name}: ${failure.refusal.message}`
        : failureText(failure),
    );
  }
  const changes = answer.value.changes.filter(isChange);
  const broken = changes.find(({ refusal }) => refusal !== undefined);
  if (broken?.refusal !== undefined)
    return refused(broken.refusal.code, `${subjectOf(broken)}: ${broken.refusal.message}`);
  return accepted(
    changes.length === 0
      ? `${declaration.name} is as declared`
      : `applied ${changes.map(subjectOf).join(', ')}`,
  );
}
