/**
 * An operator who adds, removes, replaces and readdresses nodes at random, at any node and without waiting for answers.
 * A new machine is installed some time after its change is decided. Until then a replaced process runs on, and a removed
 * one is never stopped.
 */
import { must } from '../../../src/core/primitives/assert.ts';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { MemberOrder } from '../../../src/core/state/tier/member-plan.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import type { World } from '../world/world.ts';
import { Dice, ELECTION_TIMEOUT_MS } from './dice.ts';

const LOOK_EVERY_MS = 20;

/** Whether the machine is a spare one, or took part before its name was given anew. */
const isFormer = ({ admittedIndex }: SimulatedNode, sinceIndex: number): boolean =>
  admittedIndex !== null && admittedIndex < sinceIndex;

export class MemberOperator {
  readonly #world: World;
  readonly #dice: Dice;
  #port = 1;

  constructor(world: World) {
    this.#world = world;
    this.#dice = new Dice(world.streams('operator of members'));
    this.#installMachines();
  }

  /** The machines of the decided members. */
  members(): SimulatedNode[] {
    return this.#world.judge.members.at().map(({ name }) => this.#world.node(name));
  }

  /** Whether every member votes, and knows that all others do. */
  isSettled(): boolean {
    const index = this.#world.judge.decided.at(-1)?.index ?? 0;
    return (
      this.#world.judge.members.at().every(({ isLearner }) => !isLearner) &&
      this.members().every(
        (node) => node.isRunning && node.status().appliedIndex === index && node.status().lastIndex === index,
      )
    );
  }

  /** Asks for a random change every `thinkMs` at most, until the world is healed. */
  changeAtRandom(thinkMs: number): void {
    this.#world.at(this.#dice.between(0, thinkMs), () => {
      if (this.#world.isHealed) return;
      const { name } = this.#anyNode();
      const isMember = this.members().some((node) => node.name === name);
      this.ask(
        isMember ? this.#dice.pick(['remove', 'remove', 'replace', 'replace', 'update'] as const) : 'add',
        name,
      );
      this.changeAtRandom(thinkMs);
    });
  }

  ask(kind: MemberOrder['kind'], name: NodeName): void {
    const world = this.#world;
    const asked = (this.#dice.chance(0.5) ? world.leader() : null) ?? this.#anyNode();
    if (!asked.isRunning) return;
    const order = this.#order(kind, world.node(name));
    const terms = { configured: [], allowOneSite: true, planOnly: false, by: 'operator' };
    asked.request({ type: 'changeMembers', order, ...terms }, (reply) => {
      if (reply === null) return;
      world.note(`${kind} ${name}: ${reply.ok ? 'done' : reply.refusal.code}`);
      world.count(reply.ok ? `member.${kind}` : `member.${reply.refusal.code}`);
    });
  }

  #order(kind: MemberOrder['kind'], { name, site }: SimulatedNode): MemberOrder {
    this.#port += 1;
    const place = {
      name,
      httpUrl: `http://${name}:${this.#port}`,
      addresses: { peer: `${name}:${this.#port}` },
    };
    if (kind === 'add') return { kind, ...place, site, siteKind: site === 'witness' ? 'witness' : 'idc' };
    return kind === 'remove' ? { kind, name } : { kind, ...place };
  }

  #anyNode(): SimulatedNode {
    const { nodes } = this.#world;
    return must(nodes[this.#dice.random.integer(0, nodes.length)], 'a node is drawn');
  }

  #installMachines(): void {
    const world = this.#world;
    for (const { name, sinceIndex = 0 } of world.judge.members.at()) {
      const node = world.node(name);
      // A machine takes about one election timeout to be installed.
      if (!isFormer(node, sinceIndex) || !this.#dice.chance(LOOK_EVERY_MS / ELECTION_TIMEOUT_MS)) continue;
      node.loseDisk(false);
      node.start();
    }
    world.at(LOOK_EVERY_MS, () => this.#installMachines());
  }
}
