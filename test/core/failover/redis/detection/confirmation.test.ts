import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ServerConfirmations } from '../../../../../src/core/failover/redis/detection/confirmation.ts';
import {
  incarnation,
  nodeName,
  replicaId,
  siteName,
  term,
} from '../../../../../src/core/primitives/identifiers.ts';
import { answered, masterReport, refused, silent, slaveReport } from '../../../detection/evidence-fixture.ts';
import { testStore } from '../../../state/test-store.ts';
import { adoptedGroup, KEY } from '../adopted-group.ts';
import { addressOf, B1, M } from '../fake-servers.ts';
import { leadingContext } from '../leading-context.ts';

const LEADER = nodeName('pollux-b');
const ref = { group: KEY, replica: M };
const subject = { ref, incarnation: incarnation('m-1') };
const question = { term: term(1), confirmId: 7, subject };
const at = (monotonicMs: number) => ({ monotonicMs, wallMs: monotonicMs });

test('a node probes afresh before it answers the leader, in the words that every release reads', () => {
  const { state } = adoptedGroup();
  const context = leadingContext(() => state);
  const confirmations = new ServerConfirmations(context, () => undefined);
  confirmations.asked(LEADER, question, at(0));
  const [probe] = context.takeEffects();
  assert.ok(probe?.kind === 'probe' && probe.target.replica === M);
  const outcome = { kind: 'refused', error: 'ECONNREFUSED' } as const;
  confirmations.probed(probe.probeId, { ref, fresh: true, outcome }, at(10));
  confirmations.probed(probe.probeId, { ref, fresh: true, outcome }, at(11));
  assert.deepEqual(context.takeEffects(), [
    {
      kind: 'send',
      to: LEADER,
      message: {
        type: 'confirmReply',
        term: 1,
        confirmId: 7,
        ref,
        testimony: {
          site: 'idc-a',
          verdict: 'neverReached',
          detail: 'refuses connections (ECONNREFUSED); never reached from here',
        },
      },
    },
  ]);
});

test('a server that this node does not know of yet is one that it never reached', () => {
  const context = leadingContext(() => testStore());
  new ServerConfirmations(context, () => undefined).asked(LEADER, question, at(0));
  const [sent] = context.takeEffects();
  assert.ok(sent?.kind === 'send' && sent.message.type === 'confirmReply');
  assert.equal(sent.message.testimony.verdict, 'neverReached');
});

describe('a confirmation about a master at a lost site', () => {
  const SITE = siteName('idc-a');
  const slave = { group: KEY, replica: B1 };

  /** The master has last answered at 0 ms, and the leader asks at 1,100 ms. */
  function askedEarly(intervalMs = 100) {
    const { state } = adoptedGroup();
    const context = leadingContext(() => state);
    const { evidenceStore, lostSites } = context;
    const probeSlave = (offset: bigint, atMs: number): void => {
      const report = slaveReport(offset, { address: addressOf(M), lastReceivedSecondsAgo: 1 });
      const pace = { intervalMs, isClose: true };
      evidenceStore.record({ ref: slave, fresh: false, outcome: answered(report), pace }, at(atMs));
    };
    evidenceStore.record({ ref, fresh: false, outcome: answered(masterReport()) }, at(0));
    evidenceStore.record({ ref, fresh: false, outcome: silent(500) }, at(600));
    probeSlave(1_000n, 1_050);
    const outcome = { kind: 'silent', waitedMs: 0, host: 'gone' } as const;
    for (let nth = 0; nth < 8; nth += 1)
      lostSites.note(SITE, { ref: { group: KEY, replica: replicaId(`other-${nth}`) }, fresh: true, outcome });
    lostSites.update(() => true);
    const confirmations = new ServerConfirmations(context, () => undefined);
    confirmations.asked(LEADER, question, at(1_100));
    const effectsAt = (atMs: number): string[] => {
      confirmations.reviewDeferred(at(atMs));
      return context
        .takeEffects()
        .map((effect) =>
          effect.kind === 'send' && effect.message.type === 'confirmReply'
            ? effect.message.testimony.verdict
            : effect.kind,
        );
    };
    return { lostSites, probeSlave, effectsAt };
  }

  test('is answered once, without a probe, as soon as the slave has missed a ping', () => {
    const { effectsAt } = askedEarly();
    assert.deepEqual(effectsAt(1_299), []);
    assert.deepEqual(effectsAt(1_300), ['dead']);
    assert.deepEqual(effectsAt(1_400), []);
  });

  test('finds the master alive if its slave receives data meanwhile', () => {
    const { probeSlave, effectsAt } = askedEarly();
    probeSlave(1_014n, 1_150);
    assert.deepEqual(effectsAt(1_300), []);
    assert.deepEqual(effectsAt(1_400), ['alive']);
  });

  test('needs a probe after all if the site shows a sign of life', () => {
    const { lostSites, effectsAt } = askedEarly();
    lostSites.note(SITE, { ref, fresh: true, outcome: refused });
    assert.deepEqual(effectsAt(1_300), ['probe']);
  });

  test('does not wait for the next probe of a slave that is probed rarely', () => {
    assert.deepEqual(askedEarly(5_000).effectsAt(1_100), ['probeEarly']);
  });
});
