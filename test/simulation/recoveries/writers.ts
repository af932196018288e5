/** A producer beside each node in an IDC. It asks only that node, so every tier that names a master gets writes. */
import { must } from '../../../src/core/primitives/assert.ts';
import type { GroupKey } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerTier } from '../brokers/broker-tier.ts';
import { termsFrom } from '../brokers/producers.ts';
import { ModelClient } from '../redis/model-connections.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';

const WRITE_EVERY_MS = 400;
const WAIT_MS = 200;

export class Writers {
  readonly acknowledged: { readonly id: string; readonly tierId: string | null }[] = [];
  readonly #tier: BrokerTier;
  readonly #key: GroupKey;
  #writes = 0;

  constructor(tier: BrokerTier, key: GroupKey) {
    this.#tier = tier;
    this.#key = key;
  }

  keepWriting(): void {
    const { world } = this.#tier;
    for (const node of world.nodes) if (node.isRunning && node.site !== 'witness') this.#writeBeside(node);
    world.at(WRITE_EVERY_MS, () => this.keepWriting());
  }

  #writeBeside(node: SimulatedNode): void {
    const state = node.loop().state();
    const terms = termsFrom(state, this.#key, 0);
    if (terms === null || !node.loop().isCurrent(node.clock.now())) return;
    this.#writes += 1;
    const write = { id: `write-${this.#writes}`, tierId: state.tierId };
    const commands = [
      ['AUTH', `w-${terms.version}`, 'any'],
      ['SET', write.id, write.id],
      ['WAIT', String(terms.waitCount), String(WAIT_MS)],
    ];
    const { ground, servers } = this.#tier;
    const server = must(servers.get(terms.address), terms.address);
    const client = new ModelClient(ground, server, node.site, 'clients', (refusal) => {
      if (refusal !== null) return;
      client.send(commands, WRITE_EVERY_MS, (answer) => {
        const [login, written, copies] = answer.ok ? answer.value : [];
        if (login === 'OK' && written === 'OK' && Number(copies) >= terms.waitCount)
          this.acknowledged.push(write);
      });
    });
    ground.after(WRITE_EVERY_MS, () => client.close());
  }
}
