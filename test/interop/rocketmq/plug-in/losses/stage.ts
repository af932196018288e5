/** A set, as a rule of two brokers, with the plug-in, on which rows follow each other. Each row has topics of its own. */
import { type BrokerSetDetail, brokerSetDetailSchema } from '../../../../../src/contract/broker-sets.ts';
import { must } from '../../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../../support/eventually.ts';
import { repeatOn } from '../../../../support/repeat-on.ts';
import type { Cut } from '../../../../support/sites.ts';
import { COLD_CLIENT, NO_ROUTE_YET } from '../../../conditions.ts';
import type { Agent } from '../../agent.ts';
import { type Broker, REPLICATION_PORT } from '../../broker.ts';
import {
  CLIENT_IDC,
  type GroundPlan,
  type RocketmqGround,
  type SetPlan,
  type Settings,
} from '../../ground.ts';
import { pollux, polluxOf } from '../../near/ground.ts';
import { FOR_QUICK_CLIENTS, WITHOUT_PROBES } from '../../pollux-tier.ts';
import type { Findings, Row } from '../../row.ts';
import { Handler, type HandlerPlan } from './handler.ts';
import { type Batch, createTopic, reportOf, send } from './requests.ts';

/** Every broker has a topic with the name of its set. */
export const SET = 'set-a';
export const LOG_FILE_BYTES = 1_048_576;
/** The master reports a missing slave before the client's own timeout of 3 s. */
export const SLAVE_TIMEOUT_MS = 2_000;
/** The brokers' last level of delay. A message's first four retries use earlier ones. */
export const LONG_DELAY = { level: 7, seconds: 5 } as const;

const SET_SETTINGS: Settings = {
  mappedFileSizeCommitLog: LOG_FILE_BYTES,
  slaveTimeout: SLAVE_TIMEOUT_MS,
  messageDelayLevel: `1s 1s 1s 1s 1s 1s ${LONG_DELAY.seconds}s`,
};

/** What POP consumers and open transactions need to be served within seconds. */
export const QUICK_REDELIVERY: Settings = {
  timerWheelEnable: true,
  defaultMessageRequestMode: 'POP',
  reviveQueueNum: 1,
  transactionCheckInterval: 1_000,
};

/** `settingsOf` gets the broker's position in the set. The first master has the position 0. */
export const setPlan = (
  settingsOf: (position: number) => Settings,
  differences: Partial<Pick<SetPlan, 'version' | 'release' | 'idcs' | 'formerJar'>> = {},
): GroundPlan => ({
  sets: [
    {
      name: SET,
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      ...differences,
      hasPlugIn: true,
      settings: (position) => ({ ...SET_SETTINGS, ...settingsOf(position) }),
    },
  ],
  configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES },
  // A new master serves a client's group, and checks its transactions, only after that client's heartbeat.
  client: { properties: { 'agent.heartbeatMs': 1_000 } },
});

export class Stage {
  readonly ground: RocketmqGround;
  readonly findings: Findings;
  readonly agent: Agent;
  /** The master at the row's beginning. */
  readonly first: Broker;
  /** The slave at the row's beginning. */
  readonly second: Broker;
  readonly #closings: (() => Promise<unknown>)[] = [];

  constructor(ground: RocketmqGround, findings: Findings, master: Broker) {
    this.ground = ground;
    this.findings = findings;
    this.agent = ground.agents[CLIENT_IDC];
    this.first = master;
    this.second = must(
      ground.brokers.find((broker) => broker !== master),
      'the set has two brokers',
    );
  }

  /** Tells the slave too, so that no row has to wait for its copy of the topic. */
  async createTopic(topic: string): Promise<void> {
    for (const broker of [this.first, this.second]) await createTopic(broker, topic);
  }

  async startHandler(plan: HandlerPlan): Promise<Handler> {
    const name = `${plan.topic}-${this.#closings.length}`;
    const handler = new Handler(this.agent, this.findings, name, plan.topic);
    await handler.start(plan);
    this.#closings.push(() => handler.close());
    return handler;
  }

  /** Sends the batch as transactions that stay open until the agent gets `transactions decide NAME`. */
  async openTransactions({ name, topic, count }: Batch): Promise<void> {
    await repeatOn([COLD_CLIENT, NO_ROUTE_YET], () =>
      this.agent.ask('transactions', 'open', name, topic, count),
    );
    this.#closings.push(() => this.agent.ask('transactions', 'close', name));
  }

  async closeClients(): Promise<void> {
    await Promise.all(this.#closings.map((close) => close()));
  }

  async detail(): Promise<BrokerSetDetail> {
    const { body } = await polluxOf(this.ground).call('GET', `/v1/broker-sets/${SET}`);
    return brokerSetDetailSchema.parse(body);
  }

  /** Under `block`, a slave that the master cannot reach stays in the sync state set. */
  async onShortage(policy: 'block' | 'degrade'): Promise<void> {
    if ((await this.detail()).controlled?.onShortage === policy) return;
    await pollux(this.ground, 'broker-set', 'set', SET, '--on-shortage', policy);
  }

  stallReplication(): Promise<Cut> {
    return this.ground.sites.cut(this.first.name, this.second.name, { port: REPLICATION_PORT });
  }

  /** Cuts the first master off from its slave and from the nodes. The clients still reach it. */
  isolateFirst(): Promise<Cut> {
    const others = [this.second, ...this.ground.tier.nodes].map(({ name }) => name);
    return this.ground.sites.cut(this.first.name, others);
  }

  async awaitMembers(count: number): Promise<void> {
    await eventually(
      `the sync state set has ${count} members`,
      async () => (await this.ground.state(SET)).inSync.length === count,
    );
  }

  async awaitAlert(name: string, isRaised: boolean): Promise<void> {
    let names: (string | undefined)[] = [];
    await eventually(name, async () => {
      names = (await this.detail()).alerts.map((alert) => alert.name);
      return names.includes(name) === isRaised;
    }).catch(() => {
      const state = isRaised ? 'is not raised' : 'is not cleared';
      this.findings.wrong.push(`the alert ${name} ${state}; the set has the alerts [${names.join(', ')}]`);
    });
  }

  async awaitElected(broker: Broker): Promise<void> {
    await eventually(
      `${broker.name} is the master`,
      async () => (await this.ground.master(SET)) === broker && (await reportOf(broker)).isMaster,
    );
    this.findings.progress(`${broker.name} is the master`);
  }

  /** Waits until the nodes have replaced the first master, and returns its successor once that takes writes. */
  async awaitSuccessor(): Promise<Broker> {
    const successor = await eventually('the nodes have replaced the first master', async () => {
      const master = await this.ground.master(SET);
      return master === this.first ? null : master;
    });
    await this.awaitElected(successor);
    await this.awaitWrites(successor);
    return successor;
  }

  async awaitWrites(master: Broker): Promise<void> {
    await eventually(`${master.name} takes writes`, async () => {
      await send(master, { topic: SET, name: 'trial', count: 1 });
      return true;
    });
  }

  /** Kills the first master, and returns once its successor takes writes. */
  async failOver(): Promise<void> {
    await this.first.kill();
    await this.ground.sites.heal();
    await this.awaitElected(this.second);
    await this.onShortage('degrade');
    await this.awaitWrites(this.second);
  }

  async elect(broker: Broker, ...options: readonly string[]): Promise<void> {
    const id = must((await this.ground.state(SET)).ids.get(broker.address), 'each broker has an id');
    await pollux(this.ground, 'broker-set', 'elect', SET, '--to', String(id), ...options);
    await this.awaitElected(broker);
  }

  /** Ends all cuts, starts the brokers that are down, and waits until both are in the sync state set. */
  async repair(): Promise<void> {
    await this.ground.repair();
    await this.ground.whole();
  }
}

export type StagedRow = Pick<Row, 'name' | 'what'> & { readonly run: (stage: Stage) => Promise<void> };

/** Each row begins with a whole set under `degrade`, whatever the previous row has left, so one failure hides no other. */
export const rowsOn = (planner: NonNullable<Row['ground']>, rows: readonly StagedRow[]): Row[] =>
  rows.map(({ name, what, run }) => ({
    name,
    what,
    at: 'pollux',
    ground: planner,
    run: async (ground, findings) => {
      await ground.repair();
      await ground.whole();
      const stage = new Stage(ground, findings, await ground.master(SET));
      await stage.onShortage('degrade');
      await run(stage).finally(() => stage.closeClients());
    },
  }));
