/**
 * Tracks which nodes are up. Every node computes this by itself, so it works without a leader or a majority. It informs
 * operators, and tells a leader which node is better connected. No verdict about a broker depends on it.
 */

import type { AlertFinding } from '../alerts/board.ts';
import { PEER_SILENT_MS } from '../detection/observer-reports.ts';
import type { Context } from '../leader/context.ts';
import type { NodeReport } from '../leader/messages.ts';
import { replacedText } from '../leader/replacement.ts';
import { commandLine } from '../primitives/command-line.ts';
import type { NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { WITHOUT_MAJORITY } from '../primitives/without-majority.ts';
import { majorityOf } from '../raft/quorum.ts';
import type { MetadataState } from '../state/state.ts';
import type { Successor } from '../state/tier/succession-state.ts';
import type { DiskPace } from './disk-pace.ts';
import { HandoverBackoff } from './handover-backoff.ts';

export type NodeHealth = {
  readonly node: NodeName;
  readonly site: SiteName;
  /**
   * `partlyCut`: the node cannot hear some other node that is up. `unknown`: this node has not listened long enough to
   * tell.
   */
  readonly state: 'up' | 'partlyCut' | 'silent' | 'unknown';
  /** Time since this node or one of its peers last heard from the node. Null if never. */
  readonly heardMsAgo: number | null;
  /** How many log entries the node is behind the most advanced one. */
  readonly lagEntries: number | null;
  readonly restartedMsAgo: number | null;
  /** The nodes that are up, but from which the node in this row receives nothing. */
  readonly unheard: readonly NodeName[];
  /** The node was added or replaced, and counts for no majority until it has caught up. */
  readonly isLearner: boolean;
  /** How long a write to its disk takes. Null unless the disk is slow. */
  readonly slowDiskMs: number | null;
};

export type NodesView = {
  readonly self: NodeName;
  readonly nodes: readonly NodeHealth[];
  /** For how long this node has known no leader. It is 0 while only a broken link hides the leader that its peers follow. */
  readonly leaderlessMs: number;
  /** Time since this node's loop last ran. A hanging disk stops the loop, while the listeners keep answering. */
  readonly stalledMs: number;
  /** Set if this node knows that its tier has been replaced. */
  readonly successor?: Successor;
};

/** Something about a node that needs an operator. `message` names the node, the cause and the next step. */
export type NodeFinding = {
  readonly node: NodeName;
  readonly name: Extract<AlertFinding, { subject: { kind: 'node' } }>['name'];
  readonly message: string;
};

/** After a longer gap between two ticks, this node may have missed messages. */
const LONGEST_TICK_GAP_MS = 700;
/**
 * A link between two nodes counts as broken after this much silence. It is longer than {@link PEER_SILENT_MS}, so that
 * a node which has just died is not taken for a broken link.
 */
const LINK_SILENT_MS = 2_000;
/** The time that nodes are given to reconnect to a returning node, to elect a leader, or to finish a write. */
const SETTLE_MS = 3_000;

type Received = { readonly report: NodeReport; readonly atMs: number; readonly entriesAhead: number };

export const msAgo = (atMs: number, now: Instant): number | null =>
  Number.isFinite(atMs) ? Math.max(0, Math.round(now.monotonicMs - atMs)) : null;

export class NodeWatch {
  readonly handoverBackoff = new HandoverBackoff();
  readonly #context: Context;
  readonly #restartedMs: number;
  readonly #disk: DiskPace;
  /** The newest report of each other node. This map and the next have at most one entry for each node. */
  readonly #received = new Map<NodeName, Received>();
  readonly #upSinceMs = new Map<NodeName, number>();
  #tickedMs = -Infinity;
  #listeningSinceMs = Infinity;
  /** The last tick at which this node had listened long enough to call a peer silent. */
  #judgedMs = -Infinity;
  #leaderKnownMs = -Infinity;

  /** `restartedMs`: when this process began; null at a node's first start. */
  constructor(context: Context, restartedMs: number | null, disk: DiskPace) {
    this.#context = context;
    this.#disk = disk;
    this.#restartedMs = restartedMs ?? -Infinity;
  }

  tick({ monotonicMs }: Instant): void {
    if (monotonicMs - this.#tickedMs > LONGEST_TICK_GAP_MS) {
      this.#listeningSinceMs = monotonicMs;
      this.#upSinceMs.clear();
    }
    this.#tickedMs = monotonicMs;
    if (monotonicMs - this.#listeningSinceMs >= PEER_SILENT_MS) this.#judgedMs = monotonicMs;
    if (this.#context.leadership.leader !== null) this.#leaderKnownMs = monotonicMs;
  }

  /**
   * How long this node has listened without a gap. Time in which it was stalled itself does not count as a peer's
   * silence.
   */
  listenedMs({ monotonicMs }: Instant): number {
    return monotonicMs - this.#tickedMs > LONGEST_TICK_GAP_MS ? 0 : monotonicMs - this.#listeningSinceMs;
  }

  /** Updates which nodes are up, and returns the report for the other nodes. */
  nextReport(now: Instant): NodeReport {
    const { voters } = this.#context.options;
    for (const known of [this.#upSinceMs, this.#received])
      for (const node of known.keys())
        if (!this.#nodes().some((one) => one.node === node)) known.delete(node);
    for (const { node } of voters) {
      if (!this.#isUp(node, now)) this.#upSinceMs.delete(node);
      else if (!this.#upSinceMs.has(node)) this.#upSinceMs.set(node, now.monotonicMs);
    }
    return this.#ownReport(now);
  }

  receive(from: NodeName, report: NodeReport, now: Instant): void {
    const entriesAhead = report.appliedIndex - this.#context.state().appliedIndex;
    this.#received.set(from, { report, atMs: now.monotonicMs, entriesAhead });
    this.handoverBackoff.receive(report.slowHandovers, now);
  }

  view(now: Instant): NodesView {
    const { self, voters } = this.#context.options;
    const fresh = new Map(
      [...this.#received].filter(([, { atMs }]) => now.monotonicMs - atMs < PEER_SILENT_MS),
    );
    fresh.set(self, { report: this.#ownReport(now), atMs: now.monotonicMs, entriesAhead: 0 });
    const mostAhead = Math.max(...[...fresh.values()].map(({ entriesAhead }) => entriesAhead));
    // A peer that was silent before this node stalled stays so, or its alert would come and go under load.
    const judgedMs = this.listenedMs(now) < PEER_SILENT_MS ? this.#judgedMs : now.monotonicMs;
    const nodes = this.#nodes().map(({ node, site }): NodeHealth => {
      const told = fresh.get(node);
      const unheard = told === undefined ? [] : this.#unheardBy(node, told.report, now);
      const notUp = judgedMs - this.#heardMs(node, now) >= PEER_SILENT_MS ? 'silent' : 'unknown';
      const up = unheard.length > 0 ? 'partlyCut' : 'up';
      return {
        node,
        site,
        state: this.#isUp(node, now) ? up : notUp,
        heardMsAgo: msAgo(this.#heardMs(node, now), now),
        lagEntries: told === undefined ? null : mostAhead - told.entriesAhead,
        restartedMsAgo:
          told === undefined ? null : msAgo(told.atMs - (told.report.restartedMsAgo ?? Infinity), now),
        unheard,
        isLearner: !voters.some((voter) => voter.node === node),
        slowDiskMs: told?.report.slowDiskMs ?? null,
      };
    });
    const leaderlessMs = Math.min(this.listenedMs(now), now.monotonicMs - this.#leaderKnownMs);
    // The tier works on, and `nodeLinkCut` names this node's problem.
    const isOnlyCutOff =
      nodes.some(({ node, state }) => node === self && state === 'partlyCut') &&
      [...fresh.values()].some(({ report }) => report.hasLeader);
    return {
      self,
      nodes,
      leaderlessMs: isOnlyCutOff ? 0 : leaderlessMs,
      stalledMs: msAgo(this.#tickedMs, now) ?? 0,
    };
  }

  #nodes(): Context['learners'] {
    return [...this.#context.options.voters, ...this.#context.learners];
  }

  #ownReport(now: Instant): NodeReport {
    const slowDiskMs = this.#disk.slowMs(now.monotonicMs);
    const slowHandovers = this.handoverBackoff.report(now);
    return {
      ...(slowDiskMs !== null && { slowDiskMs }),
      ...(slowHandovers !== undefined && { slowHandovers }),
      ...(this.#context.leadership.leader !== null && { hasLeader: true }),
      appliedIndex: this.#context.state().appliedIndex,
      restartedMsAgo: msAgo(this.#restartedMs, now),
      heard: [...this.#context.peerHeardMs].map(([node, atMs]) => ({ node, ageMs: msAgo(atMs, now) ?? 0 })),
    };
  }

  #heardMs(node: NodeName, now: Instant): number {
    if (node === this.#context.options.self) return now.monotonicMs;
    const byOthers = [...this.#received.values()].map(({ report, atMs }) => atMs - ageIn(report, node));
    return Math.max(this.#context.peerHeardMs.get(node) ?? -Infinity, ...byOthers);
  }

  #isUp(node: NodeName, now: Instant): boolean {
    return now.monotonicMs - this.#heardMs(node, now) < PEER_SILENT_MS;
  }

  #unheardBy(listener: NodeName, report: NodeReport, now: Instant): NodeName[] {
    const settled = [...this.#upSinceMs]
      .filter(([node, sinceMs]) => now.monotonicMs - sinceMs >= SETTLE_MS && this.#isUp(node, now))
      .map(([node]) => node);
    if (!settled.includes(listener)) return [];
    return settled.filter((node) => node !== listener && ageIn(report, node) >= LINK_SILENT_MS);
  }
}

const ageIn = ({ heard }: NodeReport, node: NodeName): number =>
  heard.find((one) => one.node === node)?.ageMs ?? Infinity;

/** Advice for a silent node. `problem` is why this node has no connection to it, or null if it has one. */
function silenceAdvice(problem: string | null): string {
  if (problem?.includes('ECONNREFUSED')) return 'Its host refuses connections to its peer port: start it';
  const seen = problem === null ? 'Nothing arrives on its connection' : `Connecting to it fails (${problem})`;
  return `${seen}. Check its process, its log, its disk and the network`;
}

/** This node's own problem, if any. `spare` is how many more nodes may fail before the majority is lost. */
function ownFinding({ self: node, nodes, leaderlessMs, stalledMs }: NodesView, spare: number): NodeFinding[] {
  if (stalledMs >= SETTLE_MS) {
    const message = `Node ${node} is stalled, so its answers are out of date. Check its disk and its host, and ask another node`;
    return [{ node, name: 'nodeStalled', message }];
  }
  if (spare < 0) {
    const silent = nodes
      .filter(({ state, isLearner }) => state === 'silent' && !isLearner)
      .map((one) => one.node);
    const message = `Node ${node} hears no majority. Ask ${silent.join(' or ')}: if they run, only this node is cut off. Otherwise start them with their data directories. ${WITHOUT_MAJORITY}`;
    return [{ node, name: 'noMajority', message }];
  }
  if (leaderlessMs < SETTLE_MS) return [];
  const message = `Node ${node} knows no leader, although a majority is up. Check the network between the nodes, their disks and their logs. ${WITHOUT_MAJORITY}`;
  return [{ node, name: 'noLeader', message }];
}

/** The problems of all nodes that need an operator. `problemOf` says why this node has no connection to another one. */
export function nodeFindings(view: NodesView, problemOf: (node: NodeName) => string | null): NodeFinding[] {
  const { nodes, self, successor } = view;
  if (successor !== undefined)
    return [{ node: self, name: 'tierReplaced', message: replacedText(self, successor) }];
  const voters = nodes.filter(({ isLearner }) => !isLearner);
  const spare = voters.filter(({ state }) => state !== 'silent').length - majorityOf(voters.length);
  const stake = spare === 0 ? ' The remaining nodes are the last majority: stop no other node.' : '';
  const others = nodes.flatMap(({ node, site, state, unheard, isLearner, slowDiskMs }): NodeFinding[] => {
    if (isLearner) {
      const next =
        state === 'silent'
          ? `If it runs, its log says why it cannot connect, often a certificate (from here: ${problemOf(node) ?? 'no error'}). Start it with an empty data directory and \`join: true\`, or run \`${commandLine('member remove', [node])}\``
          : 'It is catching up, and then becomes a voter automatically';
      return [
        { node, name: 'nodeJoining', message: `Node ${node} (${site}) does not vote yet.${stake} ${next}` },
      ];
    }
    if (state === 'up' && slowDiskMs !== null) {
      const message = `Node ${node} (${site}) waits ${slowDiskMs} ms for a write to its disk. Failovers are slow whenever it leads, or is needed for the majority. Check the disk, what else writes to it, and whether the host is short of processor time`;
      return [{ node, name: 'nodeDiskSlow', message }];
    }
    if (state === 'silent') {
      const message = `Node ${node} (${site}) is silent.${stake} ${silenceAdvice(problemOf(node))}`;
      return [{ node, name: 'nodeSilent', message }];
    }
    if (state !== 'partlyCut') return [];
    const message = `Node ${node} (${site}) does not hear ${unheard.join(' and ')}. These nodes all run: restart none. Check the network to the peer port of ${node}`;
    return [{ node, name: 'nodeLinkCut', message }];
  });
  // A joining node knows no voters until it has replayed the start of the log.
  return [...(voters.length > 0 ? ownFinding(view, spare) : []), ...others];
}

/** A death has to be confirmed from two sites, so a tier whose voters are all at one replaces no master. */
export function layoutFindings(
  { nodes }: NodesView,
  { groups, brokerSets }: Pick<MetadataState, 'groups' | 'brokerSets'>,
): NodeFinding[] {
  const [first, ...others] = nodes.filter(({ isLearner }) => !isLearner);
  if (
    first === undefined ||
    groups.size + brokerSets.size === 0 ||
    others.some(({ site }) => site !== first.site)
  )
    return [];
  const message = `Nothing fails over automatically: all voters are at ${first.site}, and a master's death has to be confirmed from two sites. Add nodes at the other sites with \`pollux member add\``;
  return [{ node: first.node, name: 'oneSiteOnly', message }];
}
