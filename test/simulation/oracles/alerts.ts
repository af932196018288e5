/**
 * Compares what the tier tells its operator with what the clients got: the four rules of "The promise" in
 * docs/concepts/watching.md. It only reads, so it changes no history.
 */
import type { Alert } from '../../../src/core/alerts/board.ts';
import { judgeHealth } from '../../../src/core/node/tier-health.ts';
import type { GroupKey } from '../../../src/core/primitives/identifiers.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import type { World } from '../world/world.ts';
import type { Oracle } from './oracle.ts';

const LOOK_EVERY_MS = 250;
/** An outage that lasts 10 s has to raise an alert within another 10 s. */
const ALERTED_WITHIN_MS = 20_000;
/** When the cause of an outage changes, one alert may clear this long before the next is raised. */
const BETWEEN_ALERTS_MS = 5_000;
/** A tier without a leader for longer than an election has no majority, and promises nothing. */
const ELECTION_MS = 2_000;
const CLEARED_WITHIN_MS = 10_000;
/** A new leader keeps some alerts of its predecessor for 15 s, to check them. */
const ALL_CLEARED_WITHIN_MS = 20_000;
/** A group counts as serving its clients while at most this time passes between two acknowledged writes. */
const SERVED_GAP_MS = 2_000;
const DRILL_ALERTED_WITHIN_MS = 35_000;
const ONE_PAGE_WITHIN_MS = { ofGroup: 3_000, ofIdc: 12_000 } as const;

/** What a profile knows of its clients and brokers. */
export type Truth = {
  readonly world: () => World;
  /** How many writes of the group were acknowledged so far. */
  readonly acknowledged: (group: GroupKey) => number;
  /** Whether some client tries to write, and no fault of its own network keeps it from the master or from the routes. */
  readonly hasClient: (group: BrokerGroup) => boolean;
  /** Whether a fault hides a running server from the leader, or falsifies its reports. The tier then cannot tell. */
  readonly isObscured: (group: BrokerGroup, leader: SimulatedNode) => boolean;
  /** Whether the process of one of the group's slaves has ended. Only profiles with Redis servers tell. */
  readonly hasDeadSlave?: (group: BrokerGroup) => boolean;
};

const isCritical = ({ severity }: Alert): boolean => severity === 'critical';
const isPage = (alert: Alert): boolean => isCritical(alert) && alert.causedBy === undefined;
const namesCommand = ({ message }: Alert): boolean =>
  /pollux (group|automation|idc|drill|server) /.test(message);

const listed = (alerts: readonly Alert[]): string =>
  alerts.map(({ id, message }) => `${id}: ${message}`).join(' | ') || 'no alert';

/** The first line of `pollux status` at this node, without the node's own alerts. */
function healthAt(node: SimulatedNode) {
  const loop = node.loop();
  const now = node.clock.now();
  const nodeApi = {
    state: () => loop.state(),
    isCurrent: () => loop.isCurrent(now),
    alerts: () => loop.alerts(),
    nodeHealth: () => loop.nodeHealth(now),
  };
  return finish(judgeHealth(nodeApi, loop.serverHealth(now), []));
}

export class AlertOracle implements Oracle {
  readonly counts = { outagesAlerted: 0, stallsAlerted: 0, lostIdcsPaged: 0 };
  /** A profile sets this while the loss of that IDC is the only failure. */
  lostIdc: string | null = null;
  readonly #truth: Truth;
  /** For each named condition, the time since which every check has found it true. */
  readonly #since = new Map<string, number>();
  readonly #lastSeen = new Map<string, unknown>();
  #lookedMs = 0;

  constructor(truth: Truth) {
    this.#truth = truth;
  }

  stepped(node: SimulatedNode): void {
    const world = this.#truth.world;
    if (!node.leads || world().nowMs - this.#lookedMs < LOOK_EVERY_MS) return;
    if (world().leader() !== node || !node.loop().isCurrent(node.clock.now())) return;
    if (world().nowMs - this.#lookedMs > ELECTION_MS) this.#since.clear();
    this.#lookedMs = world().nowMs;
    const alerts = node.loop().alerts();
    for (const group of node.loop().state().groups.values()) {
      const own = alerts.filter(({ subject }) => subject.group === group.key);
      const unservedMs = this.#unchangedMs(`writes ${group.key}`, this.#truth.acknowledged(group.key));
      this.#judgeOutage(node, group, own, unservedMs);
      this.#judgeFailover(group, own);
      this.#judgeCause(node, group, own, unservedMs);
      this.#judgePagesOfGroup(group, own);
    }
    this.#judgeDrill(node, alerts);
    this.#judgeLostIdc(alerts);
  }

  /** Checks that the alerts clear once all faults are over and every group is healthy (rule 3). */
  async demandAllClear(): Promise<void> {
    const world = this.#truth.world();
    const left = (): Alert[] =>
      world.nodes.flatMap((node) => (node.isRunning ? node.loop().alerts().filter(isCritical) : []));
    const isClear = await world.runUntil(() => left().length === 0, ALL_CLEARED_WITHIN_MS);
    demand(isClear, 'a critical alert clears after its cause has gone', () => listed(left()));
  }

  /** For how long the condition has held. */
  #heldMs(name: string, holds: boolean): number {
    if (!holds || !this.#since.has(name)) this.#since.set(name, this.#lookedMs);
    return this.#lookedMs - (this.#since.get(name) ?? this.#lookedMs);
  }

  #unchangedMs(name: string, value: unknown): number {
    const isUnchanged = this.#lastSeen.get(name) === value;
    this.#lastSeen.set(name, value);
    return this.#heldMs(name, isUnchanged);
  }

  /** Checks that every node with an up-to-date state reports a lasting outage (rule 1). */
  #judgeOutage(leader: SimulatedNode, group: BrokerGroup, own: readonly Alert[], unservedMs: number): void {
    const outageMs = Math.min(unservedMs, this.#heldMs(`client ${group.key}`, this.#truth.hasClient(group)));
    for (const node of this.#truth.world().nodes) {
      const isAsked =
        outageMs > 0 && node.isRunning && !node.isPaused && node.loop().isCurrent(node.clock.now());
      const isSilent =
        isAsked &&
        !node
          .loop()
          .alerts()
          .some((alert) => isCritical(alert) && alert.subject.group === group.key);
      const silentMs = this.#heldMs(`silent ${node.name} ${group.key}`, isSilent);
      demand(
        outageMs < ALERTED_WITHIN_MS || silentMs < BETWEEN_ALERTS_MS,
        'a critical alert names a group that takes no writes',
        () => `${node.name} has none after ${Math.round(outageMs)} ms for ${group.key}; ${listed(own)}`,
      );
    }
    if (outageMs < ALERTED_WITHIN_MS || !own.some(isCritical)) return;
    this.counts.outagesAlerted = 1;
    const { level, reasons } = healthAt(leader);
    demand(level === 'critical', 'the status is critical during an outage', () => `${level}: ${reasons}`);
  }

  /** Checks that a stalled failover or move raises an alert (rule 2). */
  #judgeFailover({ key, phase }: BrokerGroup, own: readonly Alert[]): void {
    const underWayMs = this.#heldMs(`under way ${key}`, phase.kind !== 'active');
    const unadvisedMs = this.#heldMs(`unadvised ${key}`, !own.filter(isCritical).some(namesCommand));
    demand(
      underWayMs < ALERTED_WITHIN_MS || unadvisedMs < BETWEEN_ALERTS_MS,
      'a change of master ends, or an alert names a way out',
      () => `${key} is ${phase.kind} after ${Math.round(underWayMs)} ms; ${listed(own)}`,
    );
  }

  /** Checks that a stalled evacuation or return raises an alert (rule 2). */
  #judgeDrill(leader: SimulatedNode, alerts: readonly Alert[]): void {
    const { drills, reports } = leader.loop().state();
    const drill = drills.at(-1);
    const isPaused = drill?.counts.moving === 0 && reports.at(-1)?.pauses.at(-1)?.endedWallMs === null;
    const stalledMs = this.#unchangedMs('drill', JSON.stringify([drill?.id, drill?.counts, isPaused]));
    if (drill?.outcome !== 'running' || isPaused || stalledMs < DRILL_ALERTED_WITHIN_MS + drill.healthyMs)
      return;
    this.counts.stallsAlerted = 1;
    demand(
      alerts.some((alert) => alert.name === 'procedureStalled' && namesCommand(alert)),
      'an evacuation or a return ends, or an alert names a way out',
      () =>
        `the ${drill.kind} of ${drill.idc} is unchanged after ${Math.round(stalledMs)} ms; ${listed(alerts)}`,
    );
  }

  /**
   * Checks that no alert outlasts its cause (rule 3). Every critical alert about a whole group claims that the group
   * takes no writes.
   */
  #judgeCause(leader: SimulatedNode, group: BrokerGroup, own: readonly Alert[], unservedMs: number): void {
    const isServing = unservedMs < SERVED_GAP_MS && !this.#truth.isObscured(group, leader);
    const servingMs = this.#heldMs(`serving ${group.key}`, isServing);
    // An outage may have begun since the last acknowledgement.
    const claims = own.filter((alert) => isCritical(alert) && alert.subject.kind === 'group');
    const claimedMs = this.#heldMs(`claimed ${group.key}`, claims.length > 0);
    demand(
      servingMs < CLEARED_WITHIN_MS || claimedMs < 2 * SERVED_GAP_MS,
      'a critical alert has a cause',
      () => `${group.key} has taken writes for ${Math.round(servingMs)} ms; ${listed(claims)}`,
    );
  }

  /** Checks that the outage of one group pages the operator only once (rule 4). */
  #judgePagesOfGroup(group: BrokerGroup, own: readonly Alert[]): void {
    const pages = own.filter((alert) => isPage(alert) && alert.subject.kind === 'group');
    const isPaged = (name: string): boolean => pages.some((alert) => alert.name === name);
    // A dead slave and a frozen master are independent failures, and the operator has to hear of both.
    const areTwoFailures = isPaged('shortage') && isPaged('masterBusy') && this.#truth.hasDeadSlave?.(group);
    const repeatedMs = this.#heldMs(`pages ${group.key}`, pages.length > (areTwoFailures ? 2 : 1));
    demand(repeatedMs < ONE_PAGE_WITHIN_MS.ofGroup, 'one outage is one page', () => listed(pages));
  }

  /** Checks that the loss of an IDC pages the operator only once (rule 4). */
  #judgeLostIdc(alerts: readonly Alert[]): void {
    const pages = alerts.filter(isPage);
    const isOnePage = pages.length === 1 && pages[0]?.id === `idcLost/idc/${this.lostIdc}`;
    const wrongMs = this.#heldMs('pages of the IDC', !isOnePage);
    if (this.#heldMs('lost IDC', this.lostIdc !== null) < ONE_PAGE_WITHIN_MS.ofIdc) return;
    this.counts.lostIdcsPaged = 1;
    demand(wrongMs < ONE_PAGE_WITHIN_MS.ofGroup, 'a lost IDC is one page', () => listed(pages));
  }
}
