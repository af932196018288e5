/**
 * One run: a tier with a node at each of three sites, clients that work all the time, and one fault after the other. It
 * ends when the time is over and the last fault is repaired, or with the first answer that cannot be explained.
 */
import { join } from 'node:path';
import { seededRandom } from '../../src/core/primitives/seeded-random.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround } from '../support/ground.ts';
import type { Machine } from '../support/machine.ts';
import { createSites, type Sites } from '../support/sites.ts';
import type { TierNode } from '../support/tier.ts';
import { Clients, GROUP, type OperationCounts } from './clients.ts';
import { Scene, schedule } from './faults.ts';
import { type Recorded, shortestUnexplained } from './history.ts';

const JUDGED_EVERY_MS = 1_000;
const STATUS_EVERY_MS = 100;

export type FaultTally = {
  times: number;
  /** Operations that succeeded from the fault on until every node was current again; the fewest of all times. */
  fewestSucceeded: number;
  longestWithoutChangeMs: number;
};

export type Report = {
  readonly operations: ReadonlyMap<string, OperationCounts>;
  readonly faults: ReadonlyMap<string, FaultTally>;
  /** The leader of each term that was seen. */
  readonly leaders: ReadonlyMap<number, string>;
  readonly longestWithoutChangeMs: number;
  /** The shortest part of the history that cannot be explained; null where all of it can. */
  readonly violation: readonly Recorded[] | null;
  /** Answers that no node may give, and nodes that do not come back. */
  readonly bugs: readonly string[];
  /** What was done to the nodes, in the time of the history. */
  readonly events: readonly string[];
};

export type TrialOptions = {
  readonly seed: number;
  readonly forMs: number;
  /** Names of faults; all where it is empty. */
  readonly only: readonly string[];
  readonly progress: (line: string) => void;
  /** Where nodes write what is no line of their log, such as the error that ended them. */
  readonly directory: string;
  /** Called where something is wrong, while the nodes' logs are still there. */
  readonly onFinding: (report: Report, nodes: readonly TierNode[]) => void;
};

class Trial {
  readonly #options: TrialOptions;
  readonly #ground: Ground;
  readonly #clients: Clients;
  readonly #scene: Scene;
  readonly #faults = new Map<string, FaultTally>();
  readonly #leaders = new Map<number, string>();
  readonly #events: string[] = [];
  readonly #bugs: string[] = [];
  #violation: readonly Recorded[] | null = null;
  #doing = 'nothing yet';
  #isOver = false;

  constructor(options: TrialOptions, ground: Ground, sites: Sites) {
    this.#options = options;
    this.#ground = ground;
    this.#clients = new Clients(ground.tier, seededRandom(options.seed + 1));
    this.#scene = new Scene(ground.tier, sites, this.#clients, seededRandom(options.seed + 2));
  }

  async run(): Promise<Report> {
    const watching = [this.#judge(), this.#watchLeaders()];
    try {
      await this.#tryFaults();
    } catch (error) {
      this.#bugs.push(`${this.#doing}: ${error instanceof Error ? error.message : String(error)}`);
      for (const node of this.#ground.tier.nodes)
        if (!node.isRunning()) this.#bugs.push(`${node.name} has ended, with code ${await node.stop()}`);
    } finally {
      this.#isOver = true;
      await Promise.all(watching);
      await this.#clients.stop();
    }
    this.#violation ??= this.#clients.judge();
    const longest = [...this.#faults.values()].map(({ longestWithoutChangeMs }) => longestWithoutChangeMs);
    const report: Report = {
      operations: this.#clients.counts,
      faults: this.#faults,
      leaders: this.#leaders,
      longestWithoutChangeMs: Math.max(0, ...longest),
      violation: this.#violation === null ? null : shortestUnexplained(this.#violation),
      bugs: [...this.#clients.bugs, ...this.#bugs],
      events: this.#events,
    };
    const isWrong = report.violation !== null || report.bugs.length > 0;
    if (isWrong) this.#options.onFinding(report, this.#ground.tier.nodes);
    return report;
  }

  async #tryFaults(): Promise<void> {
    await eventually('it is seen who leads', () => this.#leaders.size > 0);
    const random = seededRandom(this.#options.seed);
    let faults = schedule(random, this.#options.only);
    while (this.#violation === null && this.#clients.nowMs() < this.#options.forMs) {
      const [fault, ...later] = faults;
      if (fault === undefined) throw new Error('a schedule has at least one fault');
      faults = later.length === 0 ? schedule(random, this.#options.only) : later;
      const succeeded = this.#clients.succeeded;
      const roles = await this.#scene.roles();
      this.#note(`${fault.name}; ${roles.leader.name} leads`);
      await fault.run(this.#scene, roles);
      this.#note(`${fault.name}: repaired`);
      await this.#scene.isWhole();
      const past = this.#faults.get(fault.name);
      this.#faults.set(fault.name, {
        times: (past?.times ?? 0) + 1,
        fewestSucceeded: Math.min(
          past?.fewestSucceeded ?? Number.POSITIVE_INFINITY,
          this.#clients.succeeded - succeeded,
        ),
        longestWithoutChangeMs: Math.max(
          past?.longestWithoutChangeMs ?? 0,
          this.#clients.takeLongestWithoutChangeMs(),
        ),
      });
    }
  }

  #note(what: string): void {
    this.#doing = what;
    this.#events.push(`${(this.#clients.nowMs() / 1_000).toFixed(4).padStart(10)}  ${what}`);
  }

  async #judge(): Promise<void> {
    while (!this.#isOver && this.#violation === null) {
      await new Promise((done) => setTimeout(done, JUDGED_EVERY_MS));
      this.#violation = this.#clients.judge();
      this.#options.progress(`${this.#clients.succeeded} operations succeeded; ${this.#doing}`);
    }
  }

  /** Nodes that stand still or are gone do not answer; that is no reason to wait for them. */
  async #watchLeaders(): Promise<void> {
    const { tier } = this.#ground;
    const watch = async (node: TierNode): Promise<void> => {
      while (!this.#isOver) {
        const answer = await tier.call('GET', '/v1/status', undefined, node, 1_000).catch(() => null);
        const { leader, term } =
          (answer?.body as { node?: { leader?: string | null; term?: number } } | undefined)?.node ?? {};
        if (typeof leader === 'string' && term !== undefined) this.#leaders.set(term, leader);
        await new Promise((done) => setTimeout(done, STATUS_EVERY_MS));
      }
    };
    await Promise.all(tier.nodes.map(watch));
  }
}

export async function runTrial(options: TrialOptions): Promise<Report> {
  const sites = await createSites();
  let ground: Ground | null = null;
  try {
    const machineFor = (site: string, name: string) => sites.host(site, name);
    const nodeFor = async (site: string, name: string): Promise<Machine> => {
      const { address, command } = await sites.host(site, name);
      const errors = join(options.directory, `${name}.errors`);
      return { address, command: (line) => command(['sh', '-c', 'exec "$@" 2>>"$0"', errors, ...line]) };
    };
    ground = await prepareGround({
      layout: [{ group: GROUP, sites: ['idc-a'] }],
      policy: 'async',
      machineFor,
      tier: { machineFor: nodeFor },
      progress: options.progress,
    });
    return await new Trial(options, ground, sites).run();
  } finally {
    await ground?.close();
    await sites.close();
  }
}
