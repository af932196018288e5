import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerAsks } from '../../../../src/core/failover/rocketmq/broker-asks.ts';
import { confirmBrokers } from '../../../../src/core/failover/rocketmq/confirmation.ts';
import {
  BrokerEvidenceStore,
  brokerObserverReports,
} from '../../../../src/core/failover/rocketmq/evidence.ts';
import { judgeSet } from '../../../../src/core/failover/rocketmq/judge-set.ts';
import { SetContext } from '../../../../src/core/failover/rocketmq/set-context.ts';
import { siteName } from '../../../../src/core/primitives/identifiers.ts';
import { alterSyncStateSet, applyId, BROKER_A, CLUSTER, elect } from '../../state/broker-set-fixture.ts';
import { bootstrap, Ledger } from '../../state/ledger.ts';
import { leadingContext } from '../redis/leading-context.ts';
import { at, closed, heartbeat } from './broker-signs.ts';

/** Broker 1 is the master, with broker 2 in sync; its connection to this leader has ended at 0. */
function scenery() {
  const ledger = new Ledger().accept(
    bootstrap,
    applyId(1),
    applyId(2),
    elect(1, 0),
    alterSyncStateSet([1, 2]),
  );
  const context = leadingContext(() => ledger.store);
  const evidenceStore = new BrokerEvidenceStore();
  const asks = new BrokerAsks(context);
  const sets = new SetContext({ context, evidenceStore, observerReports: brokerObserverReports(), asks });
  sets.watchingSinceMs = -60_000;
  const ref = { cluster: CLUSTER, name: BROKER_A };
  evidenceStore.heard(heartbeat(1, ref), at(0));
  evidenceStore.heard({ ...closed(1), ...ref }, at(0));
  const reportProbe = () => ({ site: siteName('idc-a'), verdict: 'abstain', detail: '' }) as const;
  const rounds = confirmBrokers({
    context,
    evidenceStore,
    asks,
    hosts: sets.hosts,
    siteOf: () => null,
    reportProbe,
    onProbeResult: () => undefined,
  });
  /** What is begun where this is judged then. */
  const begunAt = (nowMs: number): string[] => {
    const set = sets.setOf(BROKER_A) ?? assert.fail();
    context.takeEffects();
    judgeSet({ sets, rounds }, set, at(nowMs));
    return context.takeEffects().flatMap((effect) => (effect.kind === 'log' ? [effect.event] : []));
  };
  const set = sets.setOf(BROKER_A) ?? assert.fail();
  return { context, ledger, begunAt, run: sets.run(set, at(0)) };
}

const death = { brokerId: 1, kind: 'processEnded', evidence: [], suspicion: 'closed', atMs: 0 } as const;

test('a suspicion is a question to the others, and no more', () => {
  assert.deepEqual(scenery().begunAt(1), ['brokerSet.suspected']);
});

test('a confirmed death is acted on while it is fresh; later it has to be confirmed again', () => {
  const fresh = scenery();
  fresh.run.death = death;
  assert.deepEqual(fresh.begunAt(2_000), ['brokerSet.searching']);
  const stale = scenery();
  stale.run.death = death;
  assert.deepEqual(stale.begunAt(2_001), ['brokerSet.suspected']);
});

test('a leader without a lease begins nothing', () => {
  const { context, run, begunAt } = scenery();
  run.death = death;
  context.leadership = { ...context.leadership, leaseUntilMs: 1 };
  assert.deepEqual(begunAt(1), []);
});

test('a master whose address another broker came to cannot be asked, and that is said', () => {
  const { context, ledger, begunAt } = scenery();
  ledger.accept(applyId(3, { address: applyId(1).address, registerCheckCode: 'another' }));
  assert.deepEqual(begunAt(1), ['alert.raised']);
  assert.equal(
    context.alerts
      .list()
      .map(({ code }) => code)
      .join(),
    'held',
  );
});
