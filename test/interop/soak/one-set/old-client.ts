/** A process with a producer and a push consumer of RocketMQ 4.9, both with default settings. At most one runs at a time. */
import { repeatOn } from '../../../support/repeat-on.ts';
import { COLD_CLIENT } from '../../conditions.ts';
import { Agent, DEFAULT_REBALANCE } from '../../rocketmq/agent.ts';
import type { Idc, RocketmqGround } from '../../rocketmq/ground.ts';
import { VERSIONS } from '../../rocketmq/jars.ts';
import { OLD_CLIENT_GROUP, oldClientHostIn } from './layout.ts';

export class OldClient {
  readonly #ground: RocketmqGround;
  readonly #onRecords: (records: unknown) => void;
  #agent: Agent | null = null;
  #starts = 0;
  #isQuiet = false;
  #lastStep: Promise<unknown> = Promise.resolve();

  constructor(ground: RocketmqGround, onRecords: (records: unknown) => void) {
    this.#ground = ground;
    this.#onRecords = onRecords;
  }

  /** The steps take turns, so that a crash loses no records that are on their way. */
  #inTurn(step: () => Promise<void>): Promise<void> {
    const done = this.#lastStep.then(step);
    this.#lastStep = done.catch(() => undefined);
    return done;
  }

  async #tellTraffic(): Promise<void> {
    await this.#agent?.ask('soak', 'traffic', this.#isQuiet ? 'quiet' : 'steady');
  }

  start(idc: Idc, seed: number): Promise<void> {
    const { sites, jars, directory, nameServers } = this.#ground;
    return this.#inTurn(async () => {
      this.#starts += 1;
      const agent = await Agent.start(sites.known(oldClientHostIn(idc)), {
        jars,
        version: VERSIONS.naming,
        nameServers,
        directory,
        zone: idc,
        properties: {
          ...DEFAULT_REBALANCE,
          'soak.keepsDefaults': true,
          'soak.sender': `old${this.#starts}-`,
        },
      });
      this.#agent = agent;
      const { name, topic, style, start } = OLD_CLIENT_GROUP;
      await repeatOn([COLD_CLIENT], () => agent.ask('soak', 'join', name, topic, style, start));
      await agent.ask('soak', 'produce', seed);
      await this.#tellTraffic();
    });
  }

  setQuiet(isQuiet: boolean): Promise<void> {
    this.#isQuiet = isQuiet;
    return this.#inTurn(() => this.#tellTraffic());
  }

  collect(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#agent !== null) this.#onRecords(await this.#agent.ask('soak', 'records'));
    });
  }

  crash(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#agent !== null) this.#onRecords(await this.#agent.ask('soak', 'lastRecords'));
      await this.end();
    });
  }

  async end(): Promise<void> {
    await this.#agent?.end();
    this.#agent = null;
  }
}
