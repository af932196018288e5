/** Applications with default settings (`java/DefaultClients.java`), each with a topic of its own on all sets. */
import assert from 'node:assert/strict';
import { z } from 'zod';
import { eventually } from '../../../../support/eventually.ts';
import { Agent, DEFAULT_REBALANCE } from '../../agent.ts';
import { CLIENT_IDC, CLUSTER, type RocketmqGround, type Settings } from '../../ground.ts';
import { VERSIONS } from '../../jars.ts';
import type { Findings } from '../../row.ts';

const QUEUES = 2;
const SHOWN_FAULTS = 4;
const reportSchema = z.object({
  acknowledged: z.int(),
  faults: z.array(z.string()),
  longestMs: z.record(z.string(), z.number()),
});

export type ApplicationPlan = {
  readonly version: keyof typeof VERSIONS;
  readonly kinds: readonly string[];
  readonly styles: readonly ('push' | 'orderly' | 'pop')[];
};
type Application = ApplicationPlan & { readonly agent: Agent; readonly topic: string };

async function prepareTopic(ground: RocketmqGround, { topic, styles }: Application): Promise<void> {
  const admin = ground.agents[CLIENT_IDC];
  const where = ['-n', ground.nameServers, '-c', CLUSTER, '-t', topic];
  assert.match(await admin.mqadmin('updateTopic', ...where, '-r', `${QUEUES}`, '-w', `${QUEUES}`), /success/);
  if (styles.includes('pop'))
    await admin.mqadmin('setConsumeMode', ...where, '-g', `${topic}-pop`, '-m', 'POP');
  for (const { name, address } of ground.brokers)
    await eventually(`${name} has ${topic}`, () => admin.ask('hasTopic', address, topic));
}

export class Applications {
  readonly #all: Application[] = [];

  async start(
    ground: RocketmqGround,
    plans: readonly ApplicationPlan[],
    properties: Settings = {},
  ): Promise<void> {
    for (const plan of plans) {
      const topic = `of-${plan.version}`;
      const host = await ground.sites.host(CLIENT_IDC, topic);
      const agent = await Agent.start(host, {
        ...ground,
        version: VERSIONS[plan.version],
        zone: '',
        properties: { ...DEFAULT_REBALANCE, 'agent.address': host.address, ...properties },
      });
      this.#all.push({ ...plan, agent, topic });
    }
    await Promise.all(
      this.#all.map(async (application) => {
        const { agent, topic, styles, kinds } = application;
        await prepareTopic(ground, application);
        await agent.ask('defaults', 'open', topic);
        await eventually(
          `${topic} has its route`,
          async () => (await agent.ask('defaults', 'queues')) === QUEUES * ground.sets.length,
        );
        await agent.ask('defaults', 'join', styles.join());
        await agent.ask('defaults', 'produce', kinds.join());
      }),
    );
    await this.#awaitConsumers();
    // A JVM's first sends may time out while it loads its classes.
    await Promise.all(this.#all.map(({ agent }) => agent.ask('defaults', 'report')));
  }

  /** Waits until every group handles messages about as soon as they are sent. */
  async #awaitConsumers(): Promise<void> {
    for (const { agent, topic, styles } of this.#all)
      await eventually(`the groups of ${topic} keep up`, async () => {
        const { acknowledged, longestMs } = reportSchema.parse(await agent.ask('defaults', 'report'));
        return (
          acknowledged > 50 && styles.every((style) => (longestMs[style] ?? Number.POSITIVE_INFINITY) < 1_000)
        );
      });
  }

  /** Adds what the applications have noticed since the last call. */
  async judge(step: string, findings: Findings): Promise<void> {
    for (const { agent, version } of this.#all) {
      const { faults, longestMs } = reportSchema.parse(await agent.ask('defaults', 'report'));
      const times = Object.entries(longestMs).map(([name, ms]) => `${name} ${ms} ms`);
      findings.progress(`${step}: ${VERSIONS[version]} waited at most: ${times.sort().join(', ')}`);
      const shown = faults.slice(0, SHOWN_FAULTS).join('; ');
      findings.expect(
        faults.length === 0,
        `${step}: ${VERSIONS[version]} has ${faults.length} faults: ${shown}`,
      );
    }
  }

  /** Stops the producers, and waits until every group has handled every acknowledged message. */
  async finish(findings: Findings): Promise<void> {
    await Promise.all(this.#all.map(({ agent }) => agent.ask('defaults', 'stop')));
    for (const { agent, version } of this.#all) {
      await eventually(`the groups of ${VERSIONS[version]} have all messages`, async () => {
        const missing = z.array(z.string()).parse(await agent.ask('defaults', 'missing'));
        if (missing.length > 0) throw new Error(missing.join(', '));
        return true;
      });
    }
    await this.judge('the end', findings);
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map(({ agent }) => agent.end()));
  }
}
