/**
 * The pollux nodes after a failure: which run, which reach each other, which may lead, and which masters a quorum finds
 * dead.
 */

import { type DeathKind, judge, kindOfDeath } from '../detection/confirmation.ts';
import type { ProbeResult } from '../detection/evidence.ts';
import { neverReached, probeResultOf, type Word } from '../detection/probe-result.ts';
import { type GroupKey, type NodeName, type SiteName, siteName } from '../primitives/identifiers.ts';
import type { NodeView, Present, ServerView } from './present.ts';

export type ServerFailure = 'lost' | 'frozen' | 'diskFull' | 'lagging';

export type AssumedFailure =
  /** No further failure: forecasts where the present state leads. */
  | { readonly kind: 'none' }
  | { readonly kind: 'siteLost'; readonly site: SiteName }
  /** The node exits or stalls. The other nodes cannot tell these apart. */
  | { readonly kind: 'nodeLost'; readonly node: NodeName }
  | { readonly kind: 'linkCut'; readonly sites: readonly [SiteName, SiteName] }
  | { readonly kind: 'server'; readonly how: ServerFailure; readonly group: GroupKey; readonly id: string }
  | { readonly kind: 'dnsGone' };

/** What happens to a server. `well`: the failure does not affect it. `down`: it is already down. */
export type ServerFate = 'well' | 'down' | 'siteLost' | ServerFailure;

export const isGone = (fate: ServerFate): boolean =>
  fate !== 'well' && fate !== 'lagging' && fate !== 'diskFull';

export class Aftermath {
  readonly present: Present;
  readonly failure: AssumedFailure;
  readonly running: readonly NodeView[];
  /**
   * The possible leaders after the failure: the current one if it keeps a majority, or the node that it hands over to;
   * otherwise every node that can win an election.
   */
  readonly leaders: readonly NodeView[];
  readonly keepsLeader: boolean;
  /** The leader is cut off from an IDC, and transfers its leadership to a node that is not. */
  readonly handsOver: boolean;

  /**
   * `seeing`: the nodes that reach at least one server. A leader that reaches none transfers its leadership
   * to one of them.
   */
  constructor(present: Present, failure: AssumedFailure, seeing: ReadonlySet<NodeName> = new Set()) {
    this.present = present;
    this.failure = failure;
    this.running = present.nodes.filter(
      ({ node, site, isUp }) =>
        isUp && !this.isSiteLost(site) && !(failure.kind === 'nodeLost' && failure.node === node),
    );
    const able = this.running.filter((one) => 2 * this.heardBy(one).length > present.nodes.length);
    const staying = able.filter(({ node }) => node === present.leader);
    const fit = able.filter(({ node }) => seeing.has(node));
    const elected = staying.length > 0 ? staying : fit.length > 0 ? fit : able;
    const between = fit.find((one) => this.heardBy(one).length === this.running.length);
    const missesIdc = (one: NodeView): boolean =>
      this.running.some(
        (other) => !this.heardBy(one).includes(other) && present.sites.get(other.site)?.kind === 'idc',
      );
    this.leaders = [...new Set(elected.map((one) => (missesIdc(one) ? (between ?? one) : one)))];
    this.keepsLeader = staying.some((one) => this.leaders.includes(one));
    this.handsOver = staying.length > 0 && !this.keepsLeader;
  }

  /**
   * The expected time without a leader. Each follower waits between one and two election timeouts, and the first of
   * them wins.
   */
  get leaderlessMs(): number {
    return this.keepsLeader || this.handsOver ? 0 : Math.round(1.5 * this.present.electionTimeoutMs);
  }

  isSiteLost(site: SiteName | null): boolean {
    return this.failure.kind === 'siteLost' && this.failure.site === site;
  }

  isCut(one: SiteName | null, other: SiteName | null): boolean {
    if (this.failure.kind !== 'linkCut') return false;
    const [first, second] = this.failure.sites;
    return (one === first && other === second) || (one === second && other === first);
  }

  /** The running nodes that can exchange messages with the node `one`, itself included. */
  heardBy(one: NodeView): NodeView[] {
    return this.running.filter(
      (other) =>
        !this.isCut(one.site, other.site) &&
        !one.unheard.includes(other.node) &&
        !other.unheard.includes(one.node),
    );
  }

  fateOf(group: GroupKey, server: ServerView): ServerFate {
    const { failure } = this;
    if (!server.isUp) return 'down';
    if (this.isSiteLost(server.site)) return 'siteLost';
    return failure.kind === 'server' && failure.group === group && failure.id === server.id
      ? failure.how
      : 'well';
  }

  /** Whether the node has a path to the server's host. */
  reaches({ node, site }: NodeView, server: ServerView): boolean {
    return server.reachedBy.includes(node) && !this.isCut(site, server.site);
  }

  /** Whether the leader can read and reconfigure the server, directly or through a node that it is connected to. */
  controls(leader: NodeView, server: ServerView): boolean {
    return this.heardBy(leader).some((node) => this.reaches(node, server));
  }

  /**
   * The kind of death that `core/detection` would confirm from the probe results that this leader would collect; null
   * if the master would not be found dead. `knownTo`: the nodes that have ever reached the master.
   */
  deathOf(
    leader: NodeView,
    master: ServerView,
    fate: ServerFate,
    knownTo: readonly NodeName[],
  ): DeathKind | null {
    const probeResults = new Map<NodeName, ProbeResult>();
    for (const node of this.heardBy(leader)) {
      const witness = { site: node.site, brokerSiteHeard: this.#hearsSite(node, master.site) };
      const isSeen = !isGone(fate) && this.reaches(node, master);
      const dead: Word = { verdict: 'dead', ground: fate === 'lost' ? 'refusal' : 'silence', detail: '' };
      const word: Word = isSeen ? { verdict: 'alive', ground: 'answer', detail: '' } : dead;
      probeResults.set(
        node.node,
        probeResultOf(witness, knownTo.includes(node.node) ? word : neverReached('', witness)),
      );
    }
    const site = master.site ?? siteName('');
    const { nodes } = this.present;
    return judge(probeResults, nodes, site) === 'dead' ? kindOfDeath(probeResults, nodes, site) : null;
  }

  #hearsSite(node: NodeView, site: SiteName | null): boolean | null {
    const isThere = (other: NodeView): boolean => other.site === site && other.node !== node.node;
    return this.present.nodes.some(isThere) ? this.heardBy(node).some(isThere) : null;
  }
}
