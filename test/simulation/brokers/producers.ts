/**
 * Clients that write. Producers do what the SDK does: they read the terms from a node, which may be behind, and never
 * go back to older ones. They call a write acknowledged when enough replicas confirmed it on the connection that took
 * it. Naive writers write to any server that lets them, and are promised nothing.
 */

import { must } from '../../../src/core/primitives/assert.ts';
import type { GroupKey, SiteName } from '../../../src/core/primitives/identifiers.ts';
import type { SeededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { masterOfCurrentEpoch, writeTermsOf } from '../../../src/core/routing/route.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import { ModelClient } from '../redis/model-connections.ts';
import { ErrorReply } from '../redis/reply.ts';
import type { BrokerTier, TierGroup } from './broker-tier.ts';
import type { ServerRecords } from './server-records.ts';

/** What a producer knows: where to write, as whom, and how many have to confirm. */
type Terms = {
  readonly index: number;
  readonly address: string;
  readonly version: number;
  readonly waitCount: number;
  readonly promises: boolean;
};

/**
 * `hasty` producers give up after the plan's short timeouts. The other two kinds have the timeouts of an application, and
 * either keep their connection or open one for each write.
 */
type Kind = 'hasty' | 'connected' | 'connecting';

/** The producers of one kind at one site. */
type Clients = { readonly site: SiteName; readonly kind: Kind; acknowledged: number };

const GRACE_MS = 400;
const APPLICATION_TIMEOUT_MS = 4_000;
const IMPORT = { value: 'x'.repeat(2_000), everyMs: 250 } as const;
/** A producer looks at its route again by itself after about so many writes. */
const WRITES_PER_LOOK = 12;

export function termsFrom(state: MetadataState, key: GroupKey, index: number): Terms | null {
  const group = state.groups.get(key);
  if (group === undefined) return null;
  const terms = writeTermsOf(group);
  const master = masterOfCurrentEpoch(group);
  if (terms === null || master === null) return null;
  return {
    index,
    address: master.endpoints.client,
    version: terms.syncSetVersion,
    waitCount: terms.waitCount,
    promises: terms.policy !== 'async',
  };
}

const isRefusedByFence = (reply: unknown): boolean =>
  reply instanceof ErrorReply && reply.message.startsWith('NOREPLICAS');

export class Producers {
  readonly #tier: BrokerTier;
  readonly #records: ServerRecords;
  readonly #random: SeededRandom;
  readonly #clients = new Map<GroupKey, Clients[]>();
  #nextWrite = 1;
  #isStopped = false;
  /** How many writes of each group were acknowledged so far, with or without a promise. */
  readonly acknowledged = new Map<GroupKey, number>();

  constructor(tier: BrokerTier, records: ServerRecords) {
    this.#tier = tier;
    this.#records = records;
    this.#random = tier.world.streams('producers');
  }

  start(): void {
    const { plan, groups } = this.#tier;
    for (const group of groups) {
      const sites = [...new Set(group.declaration.replicas.map(({ site }) => site))];
      const site = (): SiteName => must(sites[this.#random.integer(0, sites.length)], 'a site');
      for (let producer = 0; producer < plan.producers; producer += 1) this.#produce(group, site(), 'hasty');
      for (let writer = 0; writer < plan.naiveWriters; writer += 1) this.#scribble(group, site());
    }
  }

  /** Starts both kinds of application in every IDC of every group. */
  startApplications(): void {
    for (const group of this.#tier.groups)
      for (const site of new Set(group.declaration.replicas.map((replica) => replica.site)))
        for (const kind of ['connected', 'connecting'] as const) this.#produce(group, site, kind);
  }

  /** Writes large values from beside the master and waits for no slave, so that a narrow line fills up. */
  startImport(group: TierGroup): void {
    const { world, ground } = this.#tier;
    if (world.isHealed) return;
    world.at(IMPORT.everyMs, () => this.startImport(group));
    const master = group.servers.find(({ process, isLent }) => process?.link.master === null && !isLent);
    if (master === undefined) return;
    const command = ['SET', `naive-${this.#nextWrite}`, IMPORT.value];
    this.#nextWrite += 1;
    const client = new ModelClient(ground, master, master.place, 'clients', (refusal) => {
      if (refusal === null) client.send([command], GRACE_MS, () => client.close());
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The running producers of the group, by site and kind. */
  clientsOf(key: GroupKey): readonly Clients[] {
    return this.#isStopped ? [] : (this.#clients.get(key) ?? []);
  }

  #enrol(key: GroupKey, site: SiteName, kind: Kind): Clients {
    const known = this.clientsOf(key).find((one) => one.site === site && one.kind === kind);
    if (known !== undefined) return known;
    const clients = { site, kind, acknowledged: 0 };
    this.#clients.set(key, [...this.clientsOf(key), clients]);
    return clients;
  }

  #later(action: () => void): void {
    this.#tier.world.at(this.#random.next() * this.#tier.plan.thinkMs, () => {
      if (!this.#isStopped) action();
    });
  }

  /**
   * Asks some node. If that one cannot be reached, a hasty producer keeps its old terms, and an application asks the next
   * node, as real clients do. Otherwise a run of bad luck would look like an outage.
   */
  #look({ key }: TierGroup, site: SiteName, kind: Kind, known: Terms | null): Terms | null {
    const { nodes, network } = this.#tier.world;
    const first = this.#random.integer(0, nodes.length);
    const asked = [...nodes, ...nodes].slice(first, first + (kind === 'hasty' ? 1 : nodes.length));
    const node = asked.find((one) => one.isRunning && !one.isPaused && network.joins(site, one.name));
    if (node === undefined) return known;
    const index = node.loop().routesRevision();
    return known !== null && index < known.index
      ? known
      : (termsFrom(node.loop().state(), key, index) ?? known);
  }

  #produce(group: TierGroup, site: SiteName, kind: Kind): void {
    const clients = this.#enrol(group.key, site, kind);
    const graceMs = kind === 'hasty' ? GRACE_MS : APPLICATION_TIMEOUT_MS;
    let terms: Terms | null = null;
    let client: ModelClient | null = null;
    let used: Terms | null = null;
    const leave = (): void => {
      client?.close();
      client = null;
    };
    const next = (): void => this.#later(work);
    const work = (): void => {
      if (terms === null || client === null || this.#random.integer(0, WRITES_PER_LOOK) === 0)
        terms = this.#look(group, site, kind, terms);
      if (terms === null) {
        next();
        return;
      }
      if (client !== null && (used?.address !== terms.address || used.version !== terms.version)) leave();
      if (client?.isOpen() === true) write(client, terms);
      else open(terms);
    };
    const open = (wanted: Terms): void => {
      const server = must(this.#tier.servers.get(wanted.address), wanted.address);
      let isOver = false;
      const failed = (): void => {
        if (isOver) return;
        isOver = true;
        leave();
        next();
      };
      this.#tier.ground.after(graceMs, failed);
      const fresh = new ModelClient(this.#tier.ground, server, site, 'clients', (refusal) => {
        if (refusal !== null) {
          failed();
          return;
        }
        fresh.send([['AUTH', `w-${wanted.version}`, 'any']], graceMs, (answer) => {
          if (isOver) return;
          if (!answer.ok || answer.value[0] !== 'OK') {
            failed();
            return;
          }
          isOver = true;
          write(fresh, wanted);
        });
      });
      client = fresh;
      used = wanted;
    };
    const write = (on: ModelClient, { version, waitCount, promises, address }: Terms): void => {
      const id = `${group.plan.name}-${this.#nextWrite}`;
      this.#nextWrite += 1;
      const waitMs =
        kind === 'hasty'
          ? Math.round(5 + this.#random.next() * this.#tier.plan.waitMs)
          : APPLICATION_TIMEOUT_MS;
      const commands = [
        ['SET', id, id],
        ['WAIT', String(waitCount), String(waitMs)],
      ];
      on.send(commands, waitMs + GRACE_MS, (answer) => {
        const [written, count] = answer.ok ? answer.value : [null, null];
        if (written === 'OK' && typeof count === 'number' && count >= waitCount) {
          this.acknowledged.set(group.key, (this.acknowledged.get(group.key) ?? 0) + 1);
          this.#tier.world.count('acknowledged');
          clients.acknowledged += 1;
          if (kind === 'connecting') leave();
          if (promises) {
            const atMs = this.#tier.world.nowMs;
            this.#records.acknowledge(group.key, { id, version, waitCount, server: address, atMs });
          }
        } else {
          this.#tier.world.count('notAcknowledged');
          leave();
        }
        next();
      });
    };
    next();
  }

  /** Writes on any server of the group, whatever its role. */
  #scribble(group: TierGroup, site: SiteName): void {
    const { servers } = group;
    const work = (): void => {
      const server = must(servers[this.#random.integer(0, servers.length)], 'a server');
      let isOver = false;
      const over = (): void => {
        if (isOver) return;
        isOver = true;
        client.close();
        this.#later(work);
      };
      const client = new ModelClient(this.#tier.ground, server, site, 'clients', (refusal) => {
        if (refusal !== null) {
          over();
          return;
        }
        const id = `naive-${this.#nextWrite}`;
        this.#nextWrite += 1;
        client.send([['SET', id, id]], GRACE_MS, (answer) => {
          if (answer.ok && isRefusedByFence(answer.value[0])) this.#tier.world.count('naiveWriteRefused');
          over();
        });
      });
      this.#tier.ground.after(GRACE_MS, over);
    };
    this.#later(work);
  }
}
