/**
 * Compares the tier's alerts, and what the operators' pager got, with what the clients got: the four rules of
 * "The promise" in docs/concepts/watching.md. It only reads, so it changes no history.
 */
import type { Alert } from '../../../src/core/alerts/board.ts';
import { judgeHealth } from '../../../src/core/node/tier-health.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import type { Notice } from '../../../src/core/state/applications/notifications.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { Pager } from '../world/pager.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import type { World } from '../world/world.ts';
import type { Oracle } from './oracle.ts';

const LOOK_EVERY_MS = 250;
/** An outage that lasts 10 s has to raise an alert within another 10 s. */
const ALERTED_WITHIN_MS = 20_000;
/** The pager has it within another 10 s, even if the leader cannot call. */
export const PAGED_WITHIN_MS = 30_000;
/** A follower leaves the call that resolves a page to the leader for up to 24 s. */
const RESOLVED_WITHIN_MS = 45_000;
/** When the cause of an outage changes, one alert may clear this long before the next is raised. */
const BETWEEN_ALERTS_MS = 5_000;
const BETWEEN_PAGES_MS = BETWEEN_ALERTS_MS + PAGED_WITHIN_MS - ALERTED_WITHIN_MS;
/** A tier without a leader for longer than an election has no majority, and promises nothing. */
const ELECTION_MS = 2_000;
const CLEARED_WITHIN_MS = 10_000;
/** A new leader keeps some alerts of its predecessor for 15 s, to check them. */
const ALL_CLEARED_WITHIN_MS = 20_000;
/** A group counts as serving its clients while at most this time passes between two acknowledged writes. */
const SERVED_GAP_MS = 2_000;
const DRILL_ALERTED_WITHIN_MS = 35_000;
const ONE_PAGE_WITHIN_MS = { ofGroup: 3_000, ofIdc: 12_000 } as const;

/** Clients that are judged together. Their outage does not end because others can write. */
type Clients = {
  readonly name: string;
  /** How many of their writes were acknowledged so far. */
  readonly acknowledged: number;
  /** Whether they try to write, and no fault of their own network keeps them from the master or from the routes. */
  readonly hasWay: boolean;
  /** The line between the IDCs is not the clients' own network. An alert about that line reports their outage too. */
  readonly isBeyondCutLine?: boolean;
};

type Outage = { readonly clients: string; readonly forMs: number; readonly isBeyondCutLine: boolean };

/** What a profile knows of its clients and brokers. */
export type Truth = {
  readonly world: () => World;
  readonly clientsOf: (group: BrokerGroup) => readonly Clients[];
  /** Whether a fault hides a running server from the leader, or falsifies its reports. The tier then cannot tell. */
  readonly isObscured: (group: BrokerGroup, leader: SimulatedNode) => boolean;
  /** Whether the process of one of the group's slaves has ended. Only profiles with Redis servers tell. */
  readonly hasDeadSlave?: (group: BrokerGroup) => boolean;
};

const isCritical = ({ severity }: Alert): boolean => severity === 'critical';
const isPage = (alert: Alert): boolean => isCritical(alert) && alert.causedBy === undefined;
const namesCommand = ({ message }: Alert): boolean =>
  /pollux (group|automation|idc|drill|server) /.test(message);

const reports = ({ name, subject }: Alert | Notice, group: string, outage: Outage): boolean =>
  subject.group === group || (outage.isBeyondCutLine && name === 'idcsPartitioned');

/** The groups that the page about a lost IDC names as stopped. */
const stoppedGroupsIn = (message: string): string[] =>
  /Taking no writes: ([^.]*)\./.exec(message)?.[1]?.split(/,? /) ?? [];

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
  readonly counts = { outagesAlerted: 0, outagesPaged: 0, stallsAlerted: 0, lostIdcsPaged: 0 };
  /** A profile sets this while the loss of that IDC is the only failure. */
  lostIdc: string | null = null;
  /** Set in runs whose faults last until a page is due. */
  pager: Pager | null = null;
  readonly #truth: Truth;
  /** For each named condition, the time since which every check has found it true. */
  readonly #since = new Map<string, number>();
  readonly #lastSeen = new Map<string, unknown>();
  /** When the pager last had an open incident about these clients' outage. */
  readonly #pagedMs = new Map<string, number>();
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
      const { outages, unservedMs } = this.#serviceOf(group);
      for (const outage of outages) {
        this.#judgeOutage(node, group, own, outage);
        this.#judgePage(group, own, outage);
      }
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
    const isResolved = await world.runUntil(() => this.#openPages().length === 0, RESOLVED_WITHIN_MS);
    demand(isResolved, 'a page is resolved after its cause has gone', () => this.#pagesText());
  }

  #openPages() {
    return [...(this.pager?.open.values() ?? [])];
  }

  #pagesText(): string {
    const pages = this.#openPages().map(({ alertId, message }) => `${alertId}: ${message}`);
    return `the pager has ${pages.join(' | ') || 'nothing'}`;
  }

  /** The outage of each of the group's clients, and the longest time since any of them got an acknowledgement. */
  #serviceOf(group: BrokerGroup): { readonly outages: readonly Outage[]; readonly unservedMs: number } {
    const outages: Outage[] = [];
    const gapsMs: number[] = [];
    for (const { name, acknowledged, hasWay, isBeyondCutLine = false } of this.#truth.clientsOf(group)) {
      const clients = `${name} of ${group.key}`;
      const gapMs = this.#unchangedMs(`writes ${clients}`, acknowledged);
      const forMs = Math.min(gapMs, this.#heldMs(`way ${clients}`, hasWay || isBeyondCutLine));
      outages.push({ clients, forMs, isBeyondCutLine });
      if (hasWay) gapsMs.push(gapMs);
    }
    return { outages, unservedMs: gapsMs.length === 0 ? Infinity : Math.max(...gapsMs) };
  }

  /** Checks that the pager has an open incident which says that the group takes no writes (rule 1). */
  #judgePage({ key }: BrokerGroup, own: readonly Alert[], outage: Outage): void {
    if (this.pager === null) return;
    const isPaged = this.#openPages().some(
      (page) => reports(page, key, outage) || stoppedGroupsIn(page.message).includes(key),
    );
    if (isPaged) this.#pagedMs.set(outage.clients, this.#lookedMs);
    if (outage.forMs < PAGED_WITHIN_MS) return;
    this.counts.outagesPaged = 1;
    demand(
      this.#lookedMs - (this.#pagedMs.get(outage.clients) ?? -Infinity) < BETWEEN_PAGES_MS,
      'the pager hears of a group that takes no writes',
      () =>
        `${outage.clients} fail for ${Math.round(outage.forMs)} ms, and ${this.#pagesText()}; the leader has ${listed(own)}`,
    );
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
  #judgeOutage(leader: SimulatedNode, group: BrokerGroup, own: readonly Alert[], outage: Outage): void {
    const outageMs = outage.forMs;
    for (const node of this.#truth.world().nodes) {
      const isAsked =
        outageMs > 0 && node.isRunning && !node.isPaused && node.loop().isCurrent(node.clock.now());
      const isSilent =
        isAsked &&
        !node
          .loop()
          .alerts()
          .some((alert) => isCritical(alert) && reports(alert, group.key, outage));
      const silentMs = this.#heldMs(`silent ${node.name} ${outage.clients}`, isSilent);
      demand(
        outageMs < ALERTED_WITHIN_MS || silentMs < BETWEEN_ALERTS_MS,
        'a critical alert names a group that takes no writes',
        () => `${node.name} has none after ${Math.round(outageMs)} ms for ${outage.clients}; ${listed(own)}`,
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
