/** A tier of a former release under traffic, whose nodes are replaced one by one on the same data directories. */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { UpgradeAnswer } from '../../src/contract/upgrade.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import type { AdminClient } from '../../src/sdk/admin-client.ts';
import type { Producer } from '../../src/sdk/producer.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, type GroundServer, prepareGround } from '../support/ground.ts';
import { LOOPBACK } from '../support/machine.ts';
import { type Ended, runPollux } from '../support/pollux-process.ts';
import { readBack } from '../support/read-back.ts';
import { PATIENT_CONSENSUS, type TierNode } from '../support/tier.ts';
import { startWriteLoad, type WriteLoad } from '../support/write-load.ts';
import { withEntry } from './former-build.ts';

export const GROUP = 'orders-a';
/** Further acknowledged writes that each writer has to get after each step. */
const ENOUGH_WRITES = 10;
/** So few that every node writes snapshots which the other release reads. */
const ENTRIES_BEFORE_SNAPSHOT = 100;

type Changes = {
  /** Names of topics and keys whose change was answered as committed. */
  readonly topics: string[];
  readonly keys: string[];
  stop(): Promise<void>;
};

/** One change of the tier's own state after the other, by whichever node answers. */
function startChanges(admin: AdminClient): Changes {
  const topics: string[] = [];
  const keys: string[] = [];
  let goesOn = true;
  const loop = (async () => {
    for (let number = 0; goesOn; number += 1) {
      const key = `key-${number}`;
      const set = await admin.call('keyValueSet', { body: { key, value: `value ${number}` } });
      if (set.ok) keys.push(key);
      const name = `topic-${number}`;
      const queues = [{ group: GROUP, readQueues: 1, writeQueues: 1 }];
      const added = await admin.call('topicAdd', { body: { name, queues } });
      if (added.ok) topics.push(name);
      await new Promise((turn) => setTimeout(turn, 20));
    }
  })();
  return {
    topics,
    keys,
    stop: async () => {
      goesOn = false;
      await loop;
    },
  };
}

export class UpgradedTier {
  readonly ground: Ground;
  /** The program that each node starts next. */
  readonly programs: Map<string, string>;
  #traffic: { readonly loads: readonly WriteLoad[]; readonly changes: Changes } | null = null;

  private constructor(ground: Ground, programs: Map<string, string>) {
    this.ground = ground;
    this.programs = programs;
  }

  /** All nodes run `formerEntry`, and manage one group with two servers in idc-a and one in idc-b. */
  static async start(formerEntry: string): Promise<UpgradedTier> {
    const programs = new Map<string, string>();
    const machineFor = async (_site: string, name: string) =>
      withEntry(LOOPBACK, () => programs.get(name) ?? formerEntry);
    const consensus = { ...PATIENT_CONSENSUS, entriesBeforeSnapshot: ENTRIES_BEFORE_SNAPSHOT };
    const ground = await prepareGround({
      layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
      tier: { machineFor, configuration: { consensus } },
    });
    return new UpgradedTier(ground, programs);
  }

  get nodes(): Ground['tier']['nodes'] {
    return this.ground.tier.nodes;
  }

  get servers(): readonly GroundServer[] {
    return this.ground.groups[0]?.servers ?? [];
  }

  /** Messages from producers of each given class in both IDCs, and changes of the replicated state by `admin`. */
  async startTraffic(producers: readonly (typeof Producer)[], admin = this.ground.admin): Promise<void> {
    const loads = producers.map((one) => startWriteLoad(this.ground.tier.urls, one));
    this.#traffic = { loads, changes: startChanges(admin) };
    await this.allWriteOn();
  }

  async #stopTraffic(): Promise<void> {
    await this.#traffic?.changes.stop();
    for (const load of this.#traffic?.loads ?? []) await load.stop();
    this.#traffic = null;
  }

  async close(): Promise<void> {
    await this.#stopTraffic();
    await this.ground.close();
  }

  /** Resolves once every writer has had further writes acknowledged. */
  async allWriteOn(): Promise<void> {
    assert.ok(this.#traffic);
    const { loads, changes } = this.#traffic;
    const counts = (): readonly number[] => [
      ...loads.flatMap(({ idcs }) => idcs.map(({ acknowledged }) => acknowledged.size)),
      changes.keys.length,
      changes.topics.length,
    ];
    const from = counts();
    await eventually(`${ENOUGH_WRITES} more acknowledged writes of every writer`, () => {
      const gained = counts().map((count, at) => count - (from[at] ?? 0));
      assert.ok(Math.min(...gained) >= ENOUGH_WRITES, `the writers have gained ${gained.join(', ')}`);
      return true;
    });
  }

  async isReady(node: TierNode): Promise<boolean> {
    return (await this.ground.tier.call('GET', '/readyz', undefined, node)).status === 200;
  }

  async replace(node: TierNode, program: string, end: 'stop' | 'kill' = 'stop'): Promise<void> {
    await node[end]();
    this.programs.set(node.name, program);
    await node.start();
    await eventually(`${node.name} is current again`, () => this.isReady(node));
    await this.allWriteOn();
  }

  async upgradeSeenBy(node: TierNode): Promise<UpgradeAnswer> {
    const { status, body } = await this.ground.tier.call('GET', '/v1/upgrade', undefined, node);
    assert.equal(status, 200, JSON.stringify(body));
    return body as UpgradeAnswer;
  }

  /** Runs `pollux tier upgrade finish` twice, and waits until every node uses this build's feature level. */
  async finishUpgrade(...options: readonly string[]): Promise<void> {
    await eventually('the first node is connected to all others', async () =>
      (await this.upgradeSeenBy(this.nodes[0])).members.every(({ connected }) => connected),
    );
    const finished = await this.pollux('tier', 'upgrade', 'finish', ...options);
    assert.equal(finished.code, 0, finished.stderr);
    await this.untilLevel(FEATURE_LEVEL);
    assert.equal((await this.upgradeSeenBy(this.nodes[0])).finished, true);
    assert.equal((await this.pollux('tier', 'upgrade', 'finish')).code, 0, 'said twice');
  }

  async untilLevel(level: number): Promise<void> {
    for (const node of this.nodes)
      await eventually(
        `${node.name} uses feature level ${level}`,
        async () => (await this.upgradeSeenBy(node)).featureLevel === level,
      );
  }

  async master(): Promise<GroundServer> {
    const { master } = await this.ground.group(GROUP);
    const server = this.servers.find(({ id }) => id === master?.replica);
    assert.ok(server);
    return server;
  }

  async untilReplaced(master: GroundServer): Promise<void> {
    await eventually('another server is the master', async () => {
      const group = await this.ground.group(GROUP);
      return group.phase.kind === 'active' && group.master?.replica !== master.id;
    });
  }

  /** Kills the master, and starts it again once its successor takes writes. */
  async loseMaster(): Promise<void> {
    const master = await this.master();
    await master.redis.kill();
    await this.untilReplaced(master);
    await this.allWriteOn();
    await master.redis.start();
  }

  /** A command line of this build, sent to the first node. */
  pollux(...line: readonly string[]): Promise<Ended> {
    return runPollux(line, { POLLUX_NODES: this.nodes[0].httpUrl, POLLUX_TOKEN: this.ground.tier.token });
  }

  /** Ends the traffic. Returns the ids of the acknowledged messages. */
  async assertNothingLost(): Promise<readonly string[]> {
    assert.ok(this.#traffic);
    const { loads, changes } = this.#traffic;
    await this.#stopTraffic();
    const kept = await readBack(this.ground);
    const acknowledged = loads.flatMap((load) => load.acknowledged());
    assert.deepEqual(
      acknowledged.filter((id) => !kept.has(id)),
      [],
      `of ${acknowledged.length} writes`,
    );
    const { tier } = this.ground;
    const held = async (node: TierNode): Promise<unknown> => {
      const pages = ['key-values?limit=10000', 'topics', 'groups', 'history', 'changes', 'consumer-groups'];
      const answers = pages.map(async (page) => {
        const { status, body } = await tier.call('GET', `/v1/${page}`, undefined, node);
        assert.equal(status, 200, page);
        // A node that took a snapshot lists by name, another one in the order in which things were declared.
        const [list] = Object.values(body as Record<string, readonly unknown[]>);
        return [page, list?.map((entry) => JSON.stringify(entry)).sort()];
      });
      return Object.fromEntries(await Promise.all(answers));
    };
    let states: readonly unknown[] = [];
    await eventually('all nodes hold the same', async () => {
      states = await Promise.all(tier.nodes.map(held));
      return states.every((state) => isDeepStrictEqual(state, states[0]));
    }).catch((error: unknown) => {
      assert.deepEqual(states.slice(1), [states[0], states[0]], String(error));
    });
    const whole = JSON.stringify(states[0]);
    const missing = [...changes.keys, ...changes.topics].filter((name) => !whole.includes(`\\"${name}\\"`));
    assert.deepEqual(missing, [], `of ${changes.keys.length} keys and ${changes.topics.length} topics`);
    return acknowledged;
  }
}
