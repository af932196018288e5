/**
 * A node of one: commands are applied at once to a real store, everything else is answered by what a test sets. The
 * tier has two IDCs and a witness, group orders-a with its master in idc-a, group orders-b with its master in idc-b,
 * and topic `orders` on both.
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { Alert } from '../../src/core/alerts/board.ts';
import type { EvidenceRow } from '../../src/core/detection/evidence.ts';
import type { ReplicationLag } from '../../src/core/detection/write-rates.ts';
import type {
  BrokerEvidenceRow,
  BrokerHeard,
  BrokerPulse,
} from '../../src/core/failover/rocketmq/evidence.ts';
import type { TierEvent } from '../../src/core/leader/effects.ts';
import type { BrokerRef } from '../../src/core/leader/messages.ts';
import type { ClientReply, ClientRequest } from '../../src/core/leader/requests.ts';
import type { MasterStanding } from '../../src/core/node/discovery.ts';
import type { NodeApi, NodeFigures, NodeStatus } from '../../src/core/node/node-api.ts';
import type { ServerHealth } from '../../src/core/node/server-health.ts';
import {
  clusterName,
  epoch,
  type GroupKey,
  groupKey,
  groupName,
  incarnation,
  lineage,
  type NodeName,
  nodeName,
  replicaId,
  siteName,
  term,
  topicName,
} from '../../src/core/primitives/identifiers.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import { announcedBy, type Command, checkLevel } from '../../src/core/state/command.ts';
import { decodeCommand, encodeCommand } from '../../src/core/state/command-codec.ts';
import type { MutableMetadata } from '../../src/core/state/state.ts';
import type { PeerRelease } from '../../src/core/state/tier/upgrade.ts';
import { applyCommand } from '../core/state/apply-command.ts';
import { dropDefaultLevelFor, testStore } from '../core/state/test-store.ts';

export const TOKEN = 'open-sesame';

export class FakeNode implements NodeApi {
  readonly store: MutableMetadata;
  readonly submitted: ClientRequest[] = [];
  readonly heard: (BrokerHeard | BrokerPulse)[] = [];
  readonly listeners = new Set<(event: TierEvent) => void>();
  readonly appliedListeners = new Set<() => void>();
  readonly standings = new Map<GroupKey, MasterStanding>();
  current = true;
  leader: NodeStatus['leader'] = nodeName('node-a');
  evidenceRows: EvidenceRow[] = [];
  brokerEvidenceRows: BrokerEvidenceRow[] = [];
  serverRows: ServerHealth[] = [];
  /** Bytes a second; a group that is not here is not measured. */
  readonly rates = new Map<GroupKey, number>();
  /** By the id of a server. */
  readonly lags = new Map<string, ReplicationLag>();
  nodeAlerts: Alert[] = [];
  alertRows: Alert[] = [];
  /** What the other nodes said of their programs. */
  peers: ReadonlyMap<NodeName, PeerRelease> = new Map();
  /** Answers what is not a command; a test replaces it. */
  answer: (request: ClientRequest) => ClientReply | Promise<ClientReply> = (request) => {
    throw new Error(`no answer is set for ${request.type}`);
  };
  #revision = 0;

  constructor(featureLevel?: number) {
    this.store = testStore(featureLevel);
  }

  state = () => this.store;
  routesRevision = () => this.#revision;
  masterStanding = (group: GroupKey): MasterStanding =>
    this.standings.get(group) ?? { kind: this.current ? 'committed' : 'unproven' };
  isCurrent = () => this.current;
  evidence = (key: GroupKey) => this.evidenceRows.filter(({ group }) => group === key);
  brokerEvidence = (refs: readonly BrokerRef[]) =>
    this.brokerEvidenceRows.filter(({ ref }) => refs.some(({ address }) => address === ref.address));
  canHandOver = () => false;
  nodeHealth = () => ({
    self: nodeName('node-a'),
    nodes: [
      {
        node: nodeName('node-a'),
        site: siteName('idc-a'),
        state: 'up',
        heardMsAgo: 0,
        lagEntries: 0,
        restartedMsAgo: null,
        unheard: [],
        isLearner: false,
        slowDiskMs: null,
      } as const,
    ],
    leaderlessMs: 0,
    stalledMs: 0,
  });
  serverHealth = () => this.serverRows;
  figures = (): NodeFigures => {
    const serversOf = (name: string) =>
      this.serverRows
        .filter(({ group }) => group === name)
        .map((health) => ({ health, offset: null, lag: this.lags.get(health.id) ?? null }));
    return {
      ofGroup: ({ name }) => serversOf(name),
      looksWell: ({ name }) =>
        serversOf(name).every(({ health, lag }) => health.state === 'up' && lag === null),
      ofBrokerSet: serversOf,
      reportOf: () => null,
      reachedBy: () => [...this.state().members.keys()],
      brokerEvidence: (ref) => this.brokerEvidence([ref]),
      hasUnaskableBrokers: () => false,
      timing: { electionTimeoutMs: 500, probeIntervalMs: 100 },
      bytesPerSecond: (group) => this.rates.get(group) ?? null,
    };
  };
  alerts = () => this.alertRows;

  status(): NodeStatus {
    const { appliedIndex } = this.store;
    return {
      node: nodeName('node-a'),
      site: siteName('idc-a'),
      role: 'leader',
      term: term(1),
      leader: this.leader,
      commitIndex: appliedIndex,
      appliedIndex,
      lastIndex: appliedIndex,
      snapshotIndex: 0,
      leaderHeardMsAgo: 0,
    };
  }

  brokerHeard(heard: BrokerHeard | BrokerPulse): void {
    this.heard.push(heard);
  }

  async submit(request: ClientRequest): Promise<ClientReply> {
    this.submitted.push(request);
    if (request.type !== 'propose') return this.answer(request);
    // As at a node, the feature level has to allow a proposal, and what is applied is its decoded log entry.
    const allowed = checkLevel(request.command, this.store.featureLevel);
    return allowed.ok ? this.apply(decodeCommand(encodeCommand(request.command))) : allowed;
  }

  subscribe(listener: (event: TierEvent) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  onApplied(listener: () => void): () => void {
    this.appliedListeners.add(listener);
    return () => this.appliedListeners.delete(listener);
  }

  publish(event: TierEvent): void {
    for (const listener of this.listeners) listener(event);
  }

  apply(command: Command): ClientReply {
    dropDefaultLevelFor(command, this.store);
    const index = this.store.appliedIndex + 1;
    const result = applyCommand(this.store, command, { index, term: 1 });
    if (!result.ok) return result;
    if (announcedBy(command.type) !== 'nothing') this.#revision = index;
    for (const listener of this.appliedListeners) listener();
    return accepted({ kind: 'committed', index });
  }
}

const cluster = clusterName('default');
export const keyOf = (group: string) => groupKey(cluster, groupName(group));

/** A server of a group with its master in idc-a, counted from 1, as a node sees it that reaches it. */
export const serverRow = (group: string, nth: number, changes: Partial<ServerHealth> = {}): ServerHealth => ({
  cluster,
  group: groupName(group),
  id: `${group}-${nth}`,
  site: siteName(nth < 3 ? 'idc-a' : 'idc-b'),
  address: `127.0.0.1:${7_100 + nth}`,
  role: nth === 1 ? 'master' : 'slave',
  state: 'up',
  detail: '',
  heardMsAgo: 0,
  lagBytes: null,
  version: null,
  restartedMsAgo: null,
  ...changes,
});

export function must(reply: ClientReply): void {
  assert.ok(reply.ok, reply.ok ? '' : JSON.stringify(reply.refusal));
}

/** Declares a group whose first replica is the master, adopted and active at epoch 1, with WAIT 2. */
export function addActiveGroup(
  node: FakeNode,
  name: string,
  sites: readonly string[],
  firstPort: number,
): void {
  const ids = sites.map((_, position) => replicaId(`${name}-${position + 1}`));
  const [master, ...slaves] = ids;
  assert.ok(master !== undefined);
  const key = keyOf(name);
  must(
    node.apply({
      type: 'group.add',
      key,
      cluster,
      name: groupName(name),
      kind: 'redis',
      watchOnly: false,
      capabilities: { canRevoke: true, syncSetAuthor: 'pollux' },
      replicas: sites.map((site, position) => {
        const address = `127.0.0.1:${firstPort + position}`;
        return {
          id: replicaId(`${name}-${position + 1}`),
          site: siteName(site),
          endpoints: { client: address, replication: address, announced: null },
          priority: 100,
        };
      }),
      preferredMaster: null,
      policy: 'cross-idc',
      onShortage: 'block',
      timeFenceSeconds: 3,
      detectionMs: 1_000,
      cooldownMs: 60_000,
      owner: 'payments',
      labels: {},
      recordId: `${name}-adoption`,
      by: 'token-1',
      wallMs: 1_000,
    }),
  );
  must(
    node.apply({
      type: 'group.promote',
      key,
      epoch: epoch(1),
      candidate: master,
      incarnation: incarnation(`run-${master}`),
      cut: 9_007_199_254_740_993n,
      cutLineage: lineage('lineage-0'),
      cutEpoch: null,
      branches: [],
      members: slaves.map((replica) => ({
        replica,
        incarnation: incarnation(`run-${replica}`),
        caughtUp: true,
      })),
      rule: { kind: 'anyOf', k: 2 },
      degraded: false,
      candidates: [],
      predictedLossBytes: 0n,
      incarnations: ids.map((replica) => ({ replica, incarnation: incarnation(`run-${replica}`) })),
      wallMs: 2_000,
    }),
  );
  must(
    node.apply({
      type: 'group.activate',
      key,
      epoch: epoch(1),
      lineage: lineage('lineage-1'),
      reinstated: false,
      wallMs: 3_000,
    }),
  );
}

export function fakeNode(featureLevel?: number): FakeNode {
  const node = new FakeNode(featureLevel);
  must(
    node.apply({
      type: 'tier.bootstrap',
      tierId: 'tier-1',
      sites: [
        { name: siteName('idc-a'), kind: 'idc' },
        { name: siteName('idc-b'), kind: 'idc' },
        { name: siteName('witness'), kind: 'witness' },
      ],
      members: [
        { name: nodeName('node-a'), site: siteName('idc-a'), httpUrl: 'http://127.0.0.1:7400' },
        { name: nodeName('node-b'), site: siteName('idc-b'), httpUrl: 'http://127.0.0.1:7410' },
        { name: nodeName('node-w'), site: siteName('witness'), httpUrl: 'http://127.0.0.1:7420' },
      ],
      token: {
        id: 'token-1',
        sha256: createHash('sha256').update(TOKEN).digest('hex'),
        role: 'operator',
        createdWallMs: 0,
      },
    }),
  );
  addActiveGroup(node, 'orders-a', ['idc-a', 'idc-a', 'idc-b'], 7_101);
  addActiveGroup(node, 'orders-b', ['idc-b', 'idc-b', 'idc-a'], 7_201);
  must(
    node.apply({
      type: 'topic.add',
      topic: {
        cluster,
        name: topicName('orders'),
        queues: [
          { group: keyOf('orders-a'), readQueues: 4, writeQueues: 4 },
          { group: keyOf('orders-b'), readQueues: 4, writeQueues: 4 },
        ],
        permission: 'readWrite',
        order: false,
        near: 'prefer',
        attributes: {},
        source: 'declared',
        owner: 'payments',
        labels: {},
      },
    }),
  );
  return node;
}
