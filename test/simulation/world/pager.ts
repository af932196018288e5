/**
 * The operators' webhook and its receiver. Production's rules decide what each node queues and calls. This file stands in
 * for the governance worker, which runs those rules once a second, and for HTTP.
 */

import { type Alert, AlertBoard } from '../../../src/core/alerts/board.ts';
import { causeOf, lostIdcsIn } from '../../../src/core/alerts/consequences.ts';
import { nodeFindings } from '../../../src/core/node/node-health.ts';
import type { NodeLoop } from '../../../src/core/node/node-loop.ts';
import type { Notice } from '../../../src/core/state/applications/notifications.ts';
import type { Command } from '../../../src/core/state/command.ts';
import {
  NoticeWatch,
  nextCalls,
  OPERATORS,
  type WebhookCall,
} from '../../../src/governance/paging/notices.ts';
import type { PageRecord } from '../../../src/governance/paging/own-pages.ts';
import { StandbyPager } from '../../../src/governance/paging/standby-pager.ts';
import type { SimulatedNode } from './simulated-node.ts';
import type { World } from './world.ts';

const TICK_MS = 1_000;

/** What one process of a node keeps in memory. */
type Worker = {
  readonly standby: StandbyPager;
  readonly nodeAlerts: AlertBoard;
  watched: { readonly term: number; readonly watch: NoticeWatch } | null;
};

function nodeAlertsOf(node: SimulatedNode, { nodeAlerts }: Worker): Alert[] {
  const now = node.clock.now();
  const view = node.loop().nodeHealth(now);
  nodeAlerts.attribute((alert) => {
    const silent = view.nodes.find((one) => one.node === alert.subject.node && one.state === 'silent');
    return silent && causeOf(alert, lostIdcsIn(node.loop().alerts()).get(silent.site) ?? null);
  });
  const findings = nodeFindings(view, () => null).map(({ name, message, ...about }) => ({
    name,
    message,
    subject: { kind: 'node', node: about.node } as const,
  }));
  nodeAlerts.setAll(() => true, findings, now);
  return nodeAlerts.list();
}

const propose = (node: SimulatedNode, command: Command, then: () => void = () => undefined): boolean =>
  node.request({ type: 'propose', command }, then);

export class Pager {
  /** The critical incidents that the receiver has open, by the id of their alert. */
  readonly open = new Map<string, Notice>();
  /** The ids of all critical incidents so far. */
  readonly everOpened = new Set<string>();
  /** The sites from which no call reaches the receiver. */
  readonly sitesWithoutWay = new Set<string>();
  readonly #world: World;
  /** What each node has in its file of pages. */
  readonly #records = new Map<string, PageRecord>();
  readonly #workers = new WeakMap<NodeLoop, Worker>();

  constructor(world: World) {
    this.#world = world;
    const random = world.streams('pager');
    for (const node of world.nodes) world.at(random.next() * TICK_MS, () => this.#tick(node));
  }

  #tick(node: SimulatedNode): void {
    this.#world.at(TICK_MS, () => this.#tick(node));
    if (!node.isRunning || node.isPaused) return;
    const loop = node.loop();
    const worker = this.#workers.get(loop) ?? {
      standby: new StandbyPager(this.#records.get(node.name) ?? null),
      nodeAlerts: new AlertBoard(() => undefined),
      watched: null,
    };
    this.#workers.set(loop, worker);
    const now = node.clock.now();
    const { leader, lastIndex } = node.status();
    const view = {
      state: loop.state(),
      leader,
      lastIndex,
      isCurrent: loop.isCurrent(now),
      meetsPredecessor: loop.meetsPredecessor(now),
      nodes: loop.nodeHealth(now),
      alerts: loop.alerts(),
      nodeAlerts: nodeAlertsOf(node, worker),
      gapMs: 0,
      isChat: false,
    };
    this.#call(node, worker, worker.standby.calls(view, now));
    this.#records.set(node.name, worker.standby.record());
    if (node.leads && view.isCurrent) this.#lead(node, worker, [...view.alerts, ...view.nodeAlerts]);
  }

  #lead(node: SimulatedNode, worker: Worker, alerts: readonly Alert[]): void {
    const now = node.clock.now();
    const { term } = node.status();
    if (worker.watched?.term !== term) worker.watched = { term, watch: new NoticeWatch(now, true) };
    const { crowded: _never, ...changes } = worker.watched.watch.compare(node.loop().state(), alerts, now);
    const callQueued = (): void => {
      if (!node.leads) return;
      this.#call(node, worker, nextCalls(node.loop().state(), now.wallMs, () => alerts).get(OPERATORS) ?? []);
    };
    if (Object.values(changes).every(({ length }) => length === 0)) callQueued();
    else
      propose(node, { type: 'notice.queue', ...changes, wallMs: Math.round(now.wallMs) }, () =>
        this.#world.at(0, callQueued),
      );
  }

  #call(node: SimulatedNode, { standby }: Worker, calls: readonly WebhookCall[]): void {
    const site = this.#world.standings.find((one) => one.node === node.name)?.site ?? '';
    if (calls.length === 0 || this.sitesWithoutWay.has(site)) return;
    const now = node.clock.now();
    const isCurrent = node.loop().isCurrent(now);
    standby.delivered(calls, node.loop().state(), now);
    for (const { event, notice } of calls) {
      if (isCurrent) propose(node, { type: 'notice.delivered', id: notice.id, event });
      if (notice.severity !== 'critical') continue;
      this.#world.note(`${node.name} pages: ${event} ${notice.alertId}: ${notice.message}`);
      this.#world.count(node.leads ? 'pagesOfLeader' : 'pagesOfOthers');
      if (event === 'raised') this.everOpened.add(notice.alertId);
      if (event === 'raised') this.open.set(notice.alertId, notice);
      else this.open.delete(notice.alertId);
    }
  }
}
