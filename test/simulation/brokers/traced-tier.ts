/**
 * A simulated tier with the default timeouts and fixed distances, which records all work of its nodes. Disks and
 * processors take almost no time here, so a duration is a sum of timeouts and of round trips between sites.
 */
import { must } from '../../../src/core/primitives/assert.ts';
import { decodeCommand } from '../../../src/core/state/command-codec.ts';
import { acknowledgingCount, activeSyncSet } from '../../../src/core/state/queries.ts';
import type { Oracle } from '../oracles/oracle.ts';
import { Life } from '../profiles/failover.ts';
import type { FailoverPlan } from '../profiles/failover-plan.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { FAIR_WEATHER } from '../world/network.ts';
import type { TierGroup } from './broker-tier.ts';

type Layout = {
  readonly groups: number;
  /** The sites of each group's servers, the master's first. */
  readonly sites: readonly string[];
  readonly leaderSite: string;
  /** The round trip between any two sites. */
  readonly roundTripMs: number;
};

export type Work = {
  readonly atMs: number;
  readonly node: string;
  readonly kind: 'commit' | 'connection' | 'command' | 'log' | 'event';
  /** The type of a commit or event, a Redis command in full, a log line's event, or the address that is dialled. */
  readonly name: string;
  /** The site of the server, for a connection or a command. */
  readonly site: string | null;
};

/** After this time without a change, the groups are steady and the leader has checked each server. */
const SETTLED_MS = 5_000;
const LONGEST_OUTAGE_MS = 10_000;
const WITHIN_SITE_MS = 0.01;

export const planOf = ({ groups, sites }: Pick<Layout, 'groups' | 'sites'>): FailoverPlan => ({
  seed: 1,
  timing: {
    electionTimeoutMs: 500,
    heartbeatIntervalMs: 50,
    clockDriftRatio: 0.1,
    requestTimeoutMs: 10_000,
    probeIntervalMs: 100,
    entriesBeforeSnapshot: 100_000,
    isWitnessLast: true,
    limits: {},
  },
  tickIntervalMs: 25,
  weather: { ...FAIR_WEATHER, delayMs: 0 },
  brokers: {
    groups: Array.from({ length: groups }, (_, nth) => ({
      name: `orders-${nth}`,
      servers: sites.map((site, at) => ({ id: `orders-${nth}-${at + 1}`, site })),
      policy: 'cross-idc',
      onShortage: 'degrade',
      detectionMs: 1_000,
      persistence: 'none',
      beginning: 'running',
      cooldownMs: 0,
      timeFenceSeconds: 3,
    })),
    transferMs: 20,
    loadMs: 5,
    backlogBytes: 1_048_576,
    lateShare: 0,
    lateMs: 0,
    witnessReaches: true,
    probeIntervalMs: 100,
    producers: 0,
    naiveWriters: 0,
    thinkMs: 10,
    waitMs: 600,
  },
  faultsMs: 0,
  faults: [],
});

export class TracedTier {
  readonly life: Life;
  #work: Work[] = [];

  private constructor(layout: Layout) {
    const recorder: Oracle = {
      decided: (node, { kind, data }) => {
        if (kind !== 'empty') this.#record(node.name, 'commit', decodeCommand(data).type);
      },
      published: (node, { type }) => this.#record(node.name, 'event', type),
    };
    this.life = new Life(planOf(layout), (line) => this.#recordLogLine(line), [recorder]);
    for (const server of this.life.tier.servers.values()) this.#tap(server);
  }

  static async start(layout: Layout): Promise<TracedTier> {
    const traced = new TracedTier(layout);
    const { world } = traced.life;
    await traced.life.adoptAll();
    if (world.leader()?.site !== layout.leaderSite) world.leader()?.input('operator', { kind: 'handOver' });
    traced.#setDistance(layout.roundTripMs / 2);
    await world.run(SETTLED_MS);
    return traced;
  }

  /** Runs `fault`, and returns all work from then until every group can acknowledge writes in a new epoch. */
  async workAfter(fault: () => void): Promise<readonly Work[]> {
    const { world, tier, committed } = this.life;
    const oldEpochs = tier.groups.map(({ key }) => committed.of(key)?.now.epoch ?? 0);
    this.#work = [];
    fault();
    const isOver = () => tier.groups.every((group, at) => this.#takesWrites(group, oldEpochs[at] ?? 0));
    if (await world.runUntil(isOver, LONGEST_OUTAGE_MS)) return this.#work;
    throw new Error(tier.groups.map((group) => this.life.describe(group)).join('\n'));
  }

  /** Lets this much time pass, and returns its work. */
  async workWithin(forMs: number): Promise<readonly Work[]> {
    this.#work = [];
    await this.life.world.run(forMs);
    return this.#work;
  }

  #takesWrites({ key, byReplica }: TierGroup, oldEpoch: number): boolean {
    const group = must(this.life.committed.of(key), 'the group is declared').now;
    const syncSet = activeSyncSet(group);
    if (group.phase.kind !== 'active' || group.epoch <= oldEpoch || syncSet === null) return false;
    const linked = syncSet.members.filter(
      ({ replica }) => byReplica.get(replica)?.process?.link.state === 'connected',
    );
    return linked.length >= acknowledgingCount(syncSet);
  }

  #setDistance(oneWayMs: number): void {
    const { world, tier } = this.life;
    const names = world.nodes.map(({ name }) => name);
    world.network.slow(names, names, oneWayMs);
    for (const node of world.nodes) node.writer.writeMs = 0;
    const siteOf = (place: string): string => world.nodes.find(({ name }) => name === place)?.site ?? place;
    tier.network.delayMs = ({ from, to }) => (siteOf(from) === siteOf(to) ? WITHIN_SITE_MS : oneWayMs);
  }

  #tap(server: ModelServer): void {
    const dial = server.dial.bind(server);
    server.dial = (from, traffic, opened) => {
      const end = dial(from, traffic, opened);
      if (traffic !== 'steering') return end;
      this.#record(from, 'connection', server.address, server.place);
      const send = end.send.bind(end);
      end.send = (commands) => {
        for (const command of commands) this.#record(from, 'command', command.join(' '), server.place);
        send(commands);
      };
      return end;
    };
  }

  #recordLogLine(line: string): void {
    const [, node, event] = /(pollux-\w) (?:logs |(?=control action))([^:]+)/.exec(line) ?? [];
    if (node !== undefined && event !== undefined) this.#record(node, 'log', event);
  }

  #record(node: string, kind: Work['kind'], name: string, site: string | null = null): void {
    this.#work.push({ atMs: this.life.world.nowMs, node, kind, name, site });
  }
}
