/** After a command has changed topics of an application, prints the lines that keep the next apply from undoing that. */
import { topicLines } from '../../contract/application-text.ts';
import type { TopicAnswer } from '../../contract/topics.ts';
import { EXIT, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList } from '../terminal.ts';

type Owner = NonNullable<TopicAnswer['application']>;

async function ownerOf({ client, cluster }: Invocation, topic: string): Promise<Owner | undefined> {
  const declared = await client.call('topicGet', { parameters: { topic }, query: { cluster } });
  const answer = declared.ok ? declared : await client.call('rocketmqTopicGet', { parameters: { topic } });
  return answer.ok ? answer.value.application : undefined;
}

async function linesFor(
  { client }: Invocation,
  { cluster, name }: Owner,
  topics: readonly string[],
): Promise<string[]> {
  const answer = await client.call('applicationGet', {
    parameters: { application: name },
    query: { cluster },
  });
  const advice = `Change the file of application ${name} too, or its next apply undoes this change`;
  if (!answer.ok) return [`${advice}.`];
  const changed = answer.value.declaration.topics.filter((topic) => topics.includes(topic.name));
  return [`${advice}:`, '', ...topicLines(changed).map((line) => `  ${line}`)];
}

async function fileLines(invocation: Invocation, topics: readonly string[]): Promise<string[]> {
  const byOwner = new Map<string, { readonly owner: Owner; readonly topics: string[] }>();
  for (const topic of topics) {
    const owner = await ownerOf(invocation, topic);
    if (owner === undefined) continue;
    const key = `${owner.cluster}/${owner.name}`;
    byOwner.set(key, { owner, topics: [...(byOwner.get(key)?.topics ?? []), topic] });
  }
  const lines: string[] = [];
  for (const one of byOwner.values()) lines.push('', ...(await linesFor(invocation, one.owner, one.topics)));
  return lines;
}

/** Adds the lines to the outcome of a change that was made, or that goes on in the tier. */
export async function withFileLines(
  invocation: Invocation,
  topics: readonly string[],
  outcome: Outcome,
): Promise<Outcome> {
  if (outcome.exit !== EXIT.done && outcome.exit !== EXIT.outcomeUnknown) return outcome;
  const lines = await invocation.progress.during('asking for the owner', fileLines(invocation, topics));
  return lines.length === 0 ? outcome : { ...outcome, text: `${outcome.text}\n${lineList(lines)}` };
}
