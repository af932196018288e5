/**
 * A real node loop with as many groups, topics and consumer groups as the limits allow, and with a probe result of every
 * server from each of three nodes. Its clock stands still, so the results stay recent and the loop has nothing to do.
 */

import type { Observation } from '../../src/core/detection/evidence.ts';
import type { NodeApi } from '../../src/core/node/node-api.ts';
import { NodeLoop } from '../../src/core/node/node-loop.ts';
import type { NodeOptions } from '../../src/core/node/ports.ts';
import { must } from '../../src/core/primitives/assert.ts';
import { consumerGroupName, incarnation, lineage } from '../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { seededRandom } from '../../src/core/primitives/seeded-random.ts';
import { createMetadata } from '../../src/core/state/apply.ts';
import { topicKey } from '../../src/core/state/queries.ts';
import type { BrokerGroup, MetadataState } from '../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { applyCommand } from '../core/state/apply-command.ts';
import { bootstrap, Ledger } from '../core/state/ledger.ts';
import { largeTier } from '../support/large-tier.ts';
import { FakeNode } from './fake-node.ts';

const NOW = { monotonicMs: 1_000, wallMs: 1_700_000_000_000 };
const VOTERS = bootstrap.members.map(({ name, site }) => ({ node: name, site }));
const SELF = must(VOTERS[0], 'the tier has nodes');

const OPTIONS: NodeOptions = {
  raft: {
    self: SELF.node,
    voters: VOTERS.map(({ node }) => node),
    electionTimeoutMs: 500,
    heartbeatIntervalMs: 50,
    clockDriftRatio: 0.1,
  },
  coordinator: {
    self: SELF.node,
    site: SELF.site,
    voters: VOTERS,
    bootstrap,
    idPrefix: 'a',
    probeIntervalMs: 100,
    clientPollMs: 3_000,
  },
  requestTimeoutMs: 5_000,
  entriesBeforeSnapshot: 1_000,
};

/** Each command is checked against the whole state, which would take minutes. So each group is made in a state of its own. */
function largestState(groups: number): MetadataState {
  const { store } = new Ledger().accept(bootstrap);
  const share = groups / LIMITS.groups;
  let own = createMetadata();
  for (const command of largeTier(groups, share * LIMITS.topics)) {
    if (command.type === 'topic.add') {
      store.topics.set(topicKey(command.topic.cluster, command.topic.name), command.topic);
      continue;
    }
    if (command.type === 'group.add') own = { ...createMetadata(), tierId: store.tierId, sites: store.sites };
    applyCommand(own, command, { index: own.appliedIndex + 1, term: 1 });
    for (const group of own.groups.values()) store.groups.set(group.key, { ...group, kind: 'redis' });
  }
  for (const { cluster, name: topic } of [...store.topics.values()].slice(0, share * LIMITS.consumerGroups)) {
    const name = consumerGroupName(`of-${topic}`);
    const settings = { owner: 'payments', labels: {}, allocationPolicy: 'byIdc', paused: false } as const;
    store.consumerGroups.set(`${cluster}/${name}`, { cluster, name, ...settings, topics: [topic] });
  }
  return { ...store, featureLevel: FEATURE_LEVEL };
}

const observationsOf = ({ key, name, master, replicas }: BrokerGroup): Observation[] =>
  replicas.map(({ id }) => {
    const address = replicas[0]?.endpoints.replication ?? '';
    const report = {
      incarnation: incarnation(`run-${id}`),
      lineage: lineage(`stream-${name}`),
      loading: false,
      secondLineage: null,
      secondOffset: -1n,
      offset: 1n,
      connectedSlaves: 0,
      epoch: null,
      role: id === master ? 'master' : 'slave',
      follows: id === master ? null : { address, linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 },
    } as const;
    return {
      ref: { group: key, replica: id },
      fresh: false,
      outcome: { kind: 'answered', answerMs: 1, report },
    };
  });

/** Everything that grows with the tier is read from the loop. The fake node only says that it is a current leader. */
export function largestNode(groups: number = LIMITS.groups): FakeNode {
  const hardState = { term: 0, votedFor: null, commitIndex: 0 };
  const loop = new NodeLoop(OPTIONS, { hardState, snapshot: null, entries: [] }, seededRandom(1), NOW);
  // Writing and reading a snapshot of this size would take most of a test's time.
  Object.assign(loop.state(), largestState(groups));
  loop.step({ kind: 'tick' }, NOW);
  for (const group of loop.state().groups.values()) {
    const observations = observationsOf(group).map((observation) => ({ observation, ageMs: 0 }));
    for (const { observation } of observations) loop.step({ kind: 'observed', observation }, NOW);
    const sender = { appliedIndex: loop.state().appliedIndex, restartedMsAgo: null, heard: [] };
    const message = { kind: 'coordinator', message: { type: 'evidence', sender, observations } } as const;
    for (const { node } of VOTERS.slice(1)) loop.step({ kind: 'peer', from: node, message }, NOW);
  }
  const ofLoop: Partial<NodeApi> = {
    state: () => loop.state(),
    evidence: (group) => loop.evidence(group, NOW),
    serverHealth: () => loop.serverHealth(NOW),
    figures: () => loop.figures(NOW),
  };
  return Object.assign(new FakeNode(), ofLoop);
}
