/**
 * What is done to the nodes while clients work. A fault lasts until the others take changes again, and then for a time
 * that the seed decides; it is repaired, and the next one waits until every node is current.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { SeededRandom } from '../../src/core/primitives/seeded-random.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/ports.ts';
import type { Sites } from '../support/sites.ts';
import type { Tier, TierNode } from '../support/tier.ts';
import type { Clients } from './clients.ts';

const SHORTEST_HOLD_MS = 300;
const LONGEST_HOLD_MS = 2_500;
/** As many changes show that the tier goes on, and not only that a former leader had some under way. */
const CHANGES_AWAITED = 20;
const ASK_WITHIN_MS = 2_000;
const LOSS_PERCENT = 30;

const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

type Roles = { readonly leader: TierNode; readonly followers: readonly [TierNode, TierNode] };

export class Scene {
  readonly sites: Sites;
  readonly #tier: Tier;
  readonly #clients: Clients;
  readonly #random: SeededRandom;

  constructor(tier: Tier, sites: Sites, clients: Clients, random: SeededRandom) {
    this.#tier = tier;
    this.sites = sites;
    this.#clients = clients;
    this.#random = random;
  }

  get nodes(): readonly TierNode[] {
    return this.#tier.nodes;
  }

  /** The first of the followers is any of the two. */
  async roles(): Promise<Roles> {
    const leader = await this.#tier.leader();
    const others = this.nodes.filter(({ name }) => name !== leader.name);
    const [one, other] = this.#random.next() < 0.5 ? others : others.toReversed();
    if (one === undefined || other === undefined) throw new Error('a tier has three nodes');
    return { leader, followers: [one, other] };
  }

  async holds(): Promise<void> {
    await pause(this.#random.integer(SHORTEST_HOLD_MS, LONGEST_HOLD_MS));
  }

  async goesOn(): Promise<void> {
    await this.#changesAreMade('while the fault lasts');
    await this.holds();
  }

  async #changesAreMade(when: string): Promise<void> {
    const wanted = this.#clients.changes + CHANGES_AWAITED;
    await eventually(`changes are made ${when}`, () => this.#clients.changes >= wanted);
  }

  /** Without any client at work, who begin again right after. */
  quietly(act: () => Promise<void>): Promise<void> {
    return this.#clients.quietly(act);
  }

  /**
   * Replaces the node by one with an empty disk. The other two are the whole configuration in between. The new node gets
   * another peer port, because the tier replaces no running node at its own address.
   */
  async replace(node: TierNode, askedAt: TierNode): Promise<void> {
    const formerPeer: string = parse(readFileSync(node.configFile, 'utf8')).listen.peer;
    const peer = formerPeer.replace(/\d+$/, String(await freePort()));
    await eventually(`${node.name} is replaced`, async () => {
      const { status } = await this.#tier.call('POST', `/v1/members/${node.name}/replace`, { peer }, askedAt);
      return status < 300;
    });
    await eventually(`${node.name} exits`, () => !node.isRunning());
    await this.goesOn();
    rmSync(node.dataDirectory, { recursive: true });
    for (const { configFile } of this.nodes)
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replaceAll(formerPeer, peer));
    await node.start();
  }

  async isWhole(): Promise<void> {
    for (const node of this.nodes)
      await eventually(`${node.name} is current`, async () => {
        const answer = await this.#tier.call('GET', '/readyz', undefined, node, ASK_WITHIN_MS);
        return answer.status === 200;
      });
    await this.#changesAreMade('after the fault');
  }
}

export type Fault = {
  readonly name: string;
  run(scene: Scene, roles: Roles): Promise<void>;
};

const names = (nodes: readonly TierNode[]): readonly string[] => nodes.map(({ name }) => name);

async function pausedWhile(node: TierNode, scene: Scene): Promise<void> {
  node.signal('SIGSTOP');
  try {
    await scene.goesOn();
  } finally {
    node.signal('SIGCONT');
  }
}

async function cutWhile(
  scene: Scene,
  from: readonly TierNode[],
  to: readonly TierNode[],
  options: { readonly oneWay?: boolean; readonly lossPercent?: number } = {},
): Promise<void> {
  const cut = await scene.sites.cut(names(from), names(to), options);
  await scene.goesOn();
  await cut.heal();
}

export const FAULTS: readonly Fault[] = [
  {
    // Its followers have all that it has, so it hands over at once. It does not hear that another one leads.
    name: 'leader hands over, deaf',
    run: async (scene, { leader, followers }) => {
      let stopped: Promise<unknown> = Promise.resolve();
      await scene.quietly(async () => {
        await scene.sites.cut(names(followers), leader.name, { oneWay: true });
        stopped = leader.stop();
      });
      await scene.goesOn();
      await stopped;
      await scene.sites.heal();
      await leader.start();
    },
  },
  {
    name: 'leader cut off',
    run: (scene, { leader, followers }) => cutWhile(scene, [leader], followers),
  },
  {
    name: 'leader killed',
    run: async (scene, { leader }) => {
      await leader.kill();
      await scene.goesOn();
      await leader.start();
    },
  },
  { name: 'leader paused', run: (scene, { leader }) => pausedWhile(leader, scene) },
  {
    name: 'follower cut off',
    run: (scene, { leader, followers: [one, other] }) => cutWhile(scene, [one], [leader, other]),
  },
  {
    name: 'leader stopped',
    run: async (scene, { leader }) => {
      await leader.stop();
      await scene.goesOn();
      await leader.start();
    },
  },
  {
    name: 'leader sends nothing',
    run: (scene, { leader, followers }) => cutWhile(scene, [leader], followers, { oneWay: true }),
  },
  {
    name: 'leader hears nothing',
    run: (scene, { leader, followers }) => cutWhile(scene, followers, [leader], { oneWay: true }),
  },
  {
    name: 'all killed',
    run: async (scene) => {
      await Promise.all(scene.nodes.map((node) => node.kill()));
      await Promise.all(scene.nodes.map((node) => node.start()));
    },
  },
  {
    name: 'leader cut from one',
    run: (scene, { leader, followers: [one] }) => cutWhile(scene, [leader], [one]),
  },
  {
    name: 'follower killed',
    run: async (scene, { followers: [one] }) => {
      await one.kill();
      await scene.goesOn();
      await one.start();
    },
  },
  { name: 'follower paused', run: (scene, { followers: [one] }) => pausedWhile(one, scene) },
  {
    name: 'leader cut off and paused',
    run: async (scene, { leader, followers }) => {
      const cut = await scene.sites.cut(leader.name, names(followers));
      await pausedWhile(leader, scene);
      // It wakes up alone, and nobody tells it that another one leads.
      await scene.holds();
      await cut.heal();
    },
  },
  {
    name: 'leader killed, one cut off',
    run: async (scene, { leader, followers: [one, other] }) => {
      const cut = await scene.sites.cut(one.name, other.name);
      await leader.kill();
      await scene.holds();
      await cut.heal();
      await scene.goesOn();
      await leader.start();
    },
  },
  { name: 'leader replaced', run: (scene, { leader, followers: [one] }) => scene.replace(leader, one) },
  { name: 'follower replaced', run: (scene, { leader, followers: [one] }) => scene.replace(one, leader) },
  {
    name: 'packets lost',
    run: (scene, { leader, followers: [one, other] }) =>
      cutWhile(scene, [leader, one], [one, other], { lossPercent: LOSS_PERCENT }),
  },
];

/**
 * Every fault once; the seed decides the order of all but the first, with which a run of any length has a change of leaders,
 * and two nodes that both answer as if they led.
 */
export function schedule(random: SeededRandom, only: readonly string[]): readonly Fault[] {
  const [first, ...others] = FAULTS.filter(({ name }) => only.length === 0 || only.includes(name));
  const later = others
    .map((fault) => ({ fault, place: random.next() }))
    .sort((one, other) => one.place - other.place)
    .map(({ fault }) => fault);
  return first === undefined ? later : [first, ...later];
}
