/** Runs cases side by side, each on a Kafka topic of its own. */
import assert from 'node:assert/strict';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import type { Check } from '../../governance/results.ts';
import { checked, type KafkaGround, PLACES } from '../ground.ts';
import { clientOf } from './reader.ts';

export const keys = (count: number): string[] => Array.from({ length: count }, (_, at) => `key-${at}`);

/** Returns the test helpers for one topic and the consumer group of the same name. */
export function stageOf(ground: KafkaGround, topic: string) {
  const { admin } = ground.redis;
  const flows = async () => taken(await admin.call('flowList', { query: { topic } }), 'the flows');
  const alerts = async () => taken(await admin.call('alertList', { query: {} }), 'the alerts').alerts;
  const alert = async (wanted: string) =>
    (await alerts()).find(({ name, message }) => name === wanted && message.includes(`opic ${topic}`));
  const flowIs = (what: string, pattern: RegExp) =>
    eventually(what, async () => {
      const [{ backlog, causeText } = assert.fail('no flow')] = (await flows()).flows;
      assert.match(`${backlog} ${causeText}`, pattern);
      return true;
    });
  return {
    ground,
    admin,
    topic,
    alert,
    flowIs,
    where: clientOf(ground),
    java: (verb: string, ...rest: (string | number)[]) => ground.kafka.java(verb, topic, ...rest),
    reposition: (verb: 'Rewind' | 'Skip', to: 'earliest' | 'now' | { wallMs: number }, plan = false) =>
      admin.call(`consumerGroup${verb}`, { parameters: { consumerGroup: topic }, body: { to, plan } }),
    /** Applies an application of the class S4, which has no bounds. */
    async declare(name: string, sections: object): Promise<void> {
      const application = {
        name,
        owner: `team-kafka-${name}`,
        contact: `${name}@example.com`,
        class: 'S4' as const,
        ...sections,
      };
      taken(await admin.call('applicationApply', { body: { application } }), `the apply of ${name}`);
    },
    async ownerHears(name: string, pattern: RegExp): Promise<void> {
      await eventually(`the alert ${name}`, async () => (await alert(name)) !== undefined);
      assert.match(JSON.stringify(await alert(name)), pattern);
      assert.match(JSON.stringify(await alert(name)), /team-kafka-/);
    },
    async find(body: { text?: string; fromWallMs?: number; untilWallMs?: number }) {
      const pages = [];
      for (let cursor: string | null | undefined; cursor !== null; cursor = pages.at(-1)?.next ?? null) {
        const asked = { ...body, topic, limit: 2, ...(cursor && { cursor }) };
        pages.push(taken(await admin.call('messageSearch', { query: {}, body: asked }), 'the search'));
      }
      assert.deepEqual(
        pages.flatMap(({ problems }) => problems),
        [],
      );
      const messages = pages.flatMap((page) => page.messages);
      return {
        messages,
        keys: messages.map(({ content }) => content?.key),
        notes: pages.flatMap(({ notes }) => notes).join(' '),
      };
    },
  };
}
export type Stage = ReturnType<typeof stageOf>;

/**
 * Test cases, by the name of the topic that each uses. An entry has the case's title, the topic's number of queues, and
 * the function to run.
 */
export type Cases = Readonly<Record<string, readonly [string, number, (stage: Stage) => Promise<void>]>>;

export const tryCases =
  (all: Cases) =>
  async (ground: KafkaGround): Promise<Check[]> => {
    const cases = Object.entries(all);
    await ground.apply(`kafka-${cases[0]?.[0]}`, {
      topics: Object.fromEntries(
        cases.map(([name, [, queues]]) => [name, { queues: { [PLACES.kafka]: queues } }]),
      ),
      consumerGroups: Object.fromEntries(
        cases.map(([name]) => [name, { topics: [name], retry: { maxAttempts: 1 } }]),
      ),
    });
    const stages = cases.map(([topic, [what, , work]]) => ({ what, work, stage: stageOf(ground, topic) }));
    for (const { stage } of stages) await stage.flowIs('the topic is sampled', /^0 /);
    return Promise.all(stages.map(({ what, work, stage }) => checked(`Kafka: ${what}`, () => work(stage))));
  };
