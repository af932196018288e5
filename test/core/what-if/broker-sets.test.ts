/** Forecasts for a RocketMQ broker set, against what three node loops and model brokers then do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { Asked } from '../../../src/core/what-if/question.ts';
import { NAME } from '../failover/rocketmq/broker-signs.ts';
import { B, BrokerTier, IDC_A, IDC_B } from '../failover/rocketmq/broker-tier.ts';
import { OBSTACLES } from '../failover/rocketmq/fake-brokers.ts';
import { askLoop } from './asking.ts';
import { stopOf } from './fixture.ts';

type Case = {
  readonly asked: Asked;
  readonly make: (brokers: BrokerTier) => void;
  readonly before?: (brokers: BrokerTier) => void;
  readonly foreseen: string;
};

const commit = (command: Command) => (brokers: BrokerTier) =>
  assert.ok(brokers.tier.ask(brokers.leader, { type: 'propose', command }).ok);

const killed = (id: number) => ({
  asked: { failure: 'lost', target: `${NAME}#${id}` } as const,
  make: (brokers: BrokerTier) => brokers.kill(id),
});
const siteLost = (site: typeof IDC_A) => ({
  asked: { failure: 'lost', target: site } as const,
  make: (brokers: BrokerTier) => {
    brokers.cutSite(site);
    for (const broker of brokers.brokers) if (broker.site === site) broker.state = 'down';
  },
});
const blocks = commit({
  type: 'brokerSet.setPolicy',
  name: NAME,
  policy: null,
  onShortage: 'block',
  detectionMs: null,
  by: 'eve',
  wallMs: 1,
});

const CASES: Readonly<Record<string, Case>> = {
  'the master dies': { ...killed(1), foreseen: 'failsOver masterLost' },
  'the master dies, and no node reaches a broker': {
    ...killed(1),
    before: (brokers) =>
      brokers
        .with({ obstacle: OBSTACLES.firewall })
        .until(() => brokers.alertOf('brokerUnreachable') !== undefined, 'told', 80_000),
    foreseen: 'failsOver masterLost',
  },
  'the master dies, and the near slave reports a fault': {
    ...killed(1),
    before: (brokers) => {
      brokers.broker(2).fault = { kind: 'diskFull', detail: '' };
      brokers.run(3_000);
    },
    foreseen: 'blocked masterAlone',
  },
  'the master dies, and the only other member has a fault': {
    ...killed(1),
    before: (brokers) => {
      blocks(brokers);
      brokers.kill(2);
      brokers.run(5_000);
      brokers.broker(3).fault = { kind: 'diskFull', detail: '' };
      brokers.run(3_000);
    },
    foreseen: 'staysDown unprovable',
  },
  'a slave dies': { ...killed(2), foreseen: 'goesOn slaveLost' },
  "the master's IDC is lost": { ...siteLost(IDC_A), foreseen: 'blocked masterAlone' },
  'the other IDC is lost': { ...siteLost(IDC_B), foreseen: 'goesOn slaveLost' },
  'the other IDC is lost, and the set blocks': {
    ...siteLost(IDC_B),
    before: blocks,
    foreseen: 'blocked shortage',
  },
  'the master dies under a stop': {
    ...killed(1),
    before: commit({ type: 'automatic.stop', stop: stopOf({ kind: 'all' }) }),
    foreseen: 'staysDown automaticStopped',
  },
  "the master's IDC is lost after the remote slave": {
    ...siteLost(IDC_A),
    before: (brokers) => brokers.kill(3),
    foreseen: 'staysDown noSlave',
  },
};

for (const [name, { asked, make, before, foreseen }] of Object.entries(CASES)) {
  test(name, () => {
    const brokers = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
    before?.(brokers);
    brokers.run(6_000);
    const row = must(askLoop(brokers.tier.loop(B), brokers.tier.now, asked).rows[0], 'a row');
    assert.equal(`${row.outcome} ${row.cause}`, foreseen);
    make(brokers);
    brokers.run(15_000);
    const acknowledged = brokers.acknowledged.size;
    brokers.run(1_000);
    const takesWrites = brokers.acknowledged.size > acknowledged;
    const outcome = !takesWrites ? 'none' : brokers.set.master === 1 ? 'goesOn' : 'failsOver';
    // Model brokers take messages alone, as with minInSyncReplicas=1.
    const expected = row.race?.otherOutcomes[0] ?? row.outcome;
    assert.equal(
      outcome,
      expected === 'blocked' || expected === 'staysDown' ? 'none' : expected,
      brokers.describe(),
    );
    if (!takesWrites) return;
    assert.ok(
      [row.nextMaster, ...row.otherCandidates].some((one) => one?.id === `${NAME}#${brokers.set.master}`),
    );
    if (row.race === null) assert.equal(row.degraded, brokers.set.degraded);
    brokers.judge();
  });
}

test('the pause that is foreseen for a frozen slave covers the one that follows', () => {
  const brokers = new BrokerTier([IDC_A, IDC_A, IDC_B]).with({ noticesSilence: false }).begin();
  brokers.run(6_000);
  const [row] = askLoop(brokers.tier.loop(B), brokers.tier.now, {
    failure: 'frozen',
    target: `${NAME}#2`,
  }).rows;
  brokers.broker(2).state = 'silent';
  brokers.run(100);
  const acknowledged = brokers.acknowledged.size;
  const pausedMs = brokers.until(() => brokers.acknowledged.size > acknowledged, 'messages go on', 20_000);
  const foreseenMs = row?.pauseMs ?? 0;
  // Where in its period of five seconds the master asks for its role is chance.
  assert.ok(pausedMs <= foreseenMs && foreseenMs < pausedMs + 6_000, `${foreseenMs} and ${pausedMs}`);
});

test('a set that waits for all three copies is foreseen to block when any broker dies', () => {
  const brokers = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  commit({ type: 'brokerSet.noteWrites', name: NAME, fixedCopies: 3 })(brokers);
  brokers.run(6_000);
  for (const id of [1, 2]) {
    const [row] = askLoop(brokers.tier.loop(B), brokers.tier.now, killed(id).asked).rows;
    assert.equal(`${row?.outcome} ${row?.cause}`, 'blocked shortage');
  }
});

test('the cool-down of the third silent master in a row is foreseen', () => {
  const brokers = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  const freezeMaster = (): number => {
    const { currentMaster } = brokers;
    currentMaster.state = 'silent';
    const tookMs = brokers.until(() => brokers.set.master !== currentMaster.id, 'another master', 70_000);
    currentMaster.state = 'up';
    brokers.until(() => brokers.isWhole(), 'all in sync', 20_000);
    return tookMs;
  };
  freezeMaster();
  freezeMaster();
  const [row] = askLoop(brokers.tier.loop(B), brokers.tier.now, { failure: 'frozen', target: NAME }).rows;
  assert.equal(row?.cause, 'coolingDown');
  const electedMs = freezeMaster();
  const foreseenMs = row?.pauseMs ?? 0;
  assert.ok(electedMs > 9_000 && Math.abs(foreseenMs - electedMs) < 6_000, `${foreseenMs} and ${electedMs}`);
});

test('the pause that is foreseen follows the measured heartbeats, and unclean election is foreseen with a loss', () => {
  const brokers = new BrokerTier([IDC_A, IDC_A, IDC_B]).with({ heartbeatMs: 5_000 }).begin();
  const foreseen = () =>
    must(
      askLoop(brokers.tier.loop(B), brokers.tier.now, { failure: 'frozen', target: NAME }).rows[0],
      'a row',
    );
  brokers.run(15_000);
  assert.equal(foreseen().pauseMs, 15_000 + 5_000);
  for (const id of [2, 3]) brokers.broker(id).follows = null;
  brokers.until(() => brokers.set.syncStateSet.length === 1, 'alone');
  const unchanged = { policy: null, onShortage: null, detectionMs: null, by: 'eve', wallMs: 1 };
  brokers.commit({ type: 'brokerSet.setPolicy', name: NAME, ...unchanged, uncleanElection: true });
  brokers.run(500);
  assert.deepEqual([foreseen().outcome, foreseen().loss.kind], ['failsOver', 'possible']);
});
