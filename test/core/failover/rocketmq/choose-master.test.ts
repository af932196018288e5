import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { BrokerAsks } from '../../../../src/core/failover/rocketmq/broker-asks.ts';
import {
  type AskedBroker,
  chooseMaster,
  firstMaster,
  highestHeard,
} from '../../../../src/core/failover/rocketmq/choose-master.ts';
import {
  BrokerEvidenceStore,
  type BrokerHeard,
  brokerObserverReports,
} from '../../../../src/core/failover/rocketmq/evidence.ts';
import { SetContext } from '../../../../src/core/failover/rocketmq/set-context.ts';
import { MAX_EPOCH } from '../../../../src/core/primitives/identifiers.ts';
import type { BrokerSetCommand } from '../../../../src/core/state/rocketmq/broker-set-command.ts';
import { applyId, BROKER_A, CLUSTER, type IDC_A, IDC_B } from '../../state/broker-set-fixture.ts';
import { bootstrap, Ledger } from '../../state/ledger.ts';
import { leadingContext } from '../redis/leading-context.ts';
import { answered, at, heartbeat, NAME, REFUSED } from './broker-signs.ts';

describe('choose master', () => {
  const asked = (
    id: number,
    epoch: number,
    maxOffset: bigint,
    more: { priority?: number; actsAsMaster?: boolean; serves?: boolean } = {},
  ): AskedBroker => ({
    id,
    site: null,
    priority: more.priority ?? 100,
    serves: more.serves ?? true,
    answer: answered(epoch, maxOffset, { brokerId: more.actsAsMaster === true ? 0 : id }),
  });
  const SET = { name: NAME, masterEpoch: 1, master: 9, brokers: new Map([[9, { site: IDC_B }]]) };
  const chosen = (brokers: readonly AskedBroker[], prefersMaster = false): number | null =>
    chooseMaster(SET, brokers, () => true, prefersMaster).chosen?.id ?? null;

  test("among equals, a broker in the old master's IDC wins, unless priorities say otherwise", () => {
    const near = { ...asked(2, 3, 7n), site: IDC_B };
    assert.equal(chosen([asked(1, 3, 7n), near]), 2);
    assert.equal(chosen([asked(1, 3, 8n), near]), 1);
    assert.equal(chosen([asked(1, 3, 7n, { priority: 1 }), near]), 1);
  });

  test('the highest epoch, then the highest offset, exactly: a gap above 2^53 is a gap', () => {
    assert.equal(chosen([asked(1, 3, 999n), asked(2, 4, 1n)]), 2);
    assert.equal(chosen([asked(1, 3, 2n ** 62n), asked(2, 3, 2n ** 62n + 1n)]), 2);
    assert.equal(chosen([asked(1, 3, 2n ** 40n), asked(2, 3, 0n)]), 1);
  });

  test('priority breaks a tie and nothing else, then the lower id', () => {
    assert.equal(chosen([asked(1, 3, 5n), asked(2, 3, 5n, { priority: 1 })]), 2);
    assert.equal(chosen([asked(1, 3, 6n), asked(2, 3, 5n, { priority: 1 })]), 1);
    assert.equal(chosen([asked(2, 3, 5n), asked(1, 3, 5n)]), 1);
  });

  test('a running master goes first only where that is asked for, and only in the highest epoch', () => {
    const brokers = [asked(1, 3, 5n, { actsAsMaster: true }), asked(2, 3, 6n)];
    assert.equal(chosen(brokers), 2);
    assert.equal(chosen(brokers, true), 1);
    assert.equal(chosen([asked(1, 3, 5n, { actsAsMaster: true }), asked(2, 4, 1n)], true), 2);
  });

  test('one that waits for its role does not epoch, whatever id it answers with', () => {
    const waits = asked(1, 3, 5n, { actsAsMaster: true, serves: false });
    assert.equal(chosen([waits, asked(2, 3, 6n)], true), 2);
  });

  test('who proves nothing is no candidate, and the record says why', () => {
    const choice = chooseMaster(
      SET,
      [
        { id: 1, site: null, priority: 1, serves: true, answer: REFUSED },
        { id: 2, site: null, priority: 1, serves: true, answer: null },
        {
          id: 3,
          site: null,
          priority: 1,
          serves: true,
          answer: { kind: 'answeredError', code: 1, remark: 'no' },
        },
        { id: 4, site: null, priority: 1, serves: true, answer: answered(9, 9n, { brokerName: 'broker-b' }) },
        { id: 5, site: null, priority: 1, serves: true, answer: answered(9, 9n, { epochs: null }) },
        { id: 6, site: null, priority: 1, serves: true, answer: answered(1, 1n, { epochs: [] }) },
        { id: 7, site: null, priority: 1, serves: true, answer: answered(1, 2n ** 63n) },
        { id: 8, site: null, priority: 1, serves: true, answer: answered(1.5, 5n) },
        { id: 9, site: null, priority: 1, serves: true, answer: answered(1_000_002, 5n) },
      ],
      () => true,
      false,
    );
    assert.equal(choice.chosen?.id, 6);
    assert.equal(choice.chosen.epoch, 0);
    assert.equal(choice.highestEpoch, 0);
    assert.deepEqual(
      choice.candidates.map(({ id, chosen: isChosen, epoch }) => [id, isChosen, epoch]),
      [
        [1, false, null],
        [2, false, null],
        [3, false, null],
        [4, false, null],
        [5, false, null],
        [6, true, 0],
        [7, false, null],
        [8, false, null],
        [9, false, null],
      ],
    );
    assert.ok(choice.candidates.every(({ detail, epoch }) => epoch !== null || detail.length > 0));
  });

  test('who may not be chosen still says which epoch is the highest', () => {
    const choice = chooseMaster(SET, [asked(1, 3, 5n), asked(2, 9, 1n)], ({ id }) => id === 1, false);
    assert.equal(choice.chosen?.id, 1);
    assert.equal(choice.highestEpoch, 9);
  });

  test('an epoch further ahead than any set gets is heard from nobody: to go above it would use all epochs up', () => {
    const said = [
      { epoch: 7 },
      null,
      { epoch: -1 },
      { epoch: 1.5 },
      { epoch: MAX_EPOCH - 1 },
      { epoch: 1_000_002 },
    ];
    assert.equal(highestHeard(SET, said), 7);
    assert.equal(highestHeard(SET, [...said, { epoch: 1_000_001 }]), 1_000_001);
    assert.equal(highestHeard(SET, []), 0);
  });

  test('the choice does not hang on the order in which brokers answered', () => {
    const broker = fc.record({
      epoch: fc.nat({ max: 3 }),
      maxOffset: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
      priority: fc.nat({ max: 2 }),
    });
    fc.assert(
      fc.property(
        fc.array(broker, { minLength: 1, maxLength: 6 }),
        fc.infiniteStream(fc.nat()),
        (made, dice) => {
          const brokers = made.map((one, index) => asked(index + 1, one.epoch, one.maxOffset, one));
          const shuffled = brokers
            .map((one) => ({ one, place: dice.next().value as number }))
            .sort((left, right) => left.place - right.place)
            .map(({ one }) => one);
          assert.equal(chosen(shuffled), chosen(brokers));
          const best = made[(chosen(brokers) ?? 1) - 1];
          assert.ok(made.every(({ epoch }) => epoch <= (best?.epoch ?? -1)));
          assert.ok(
            made.every(
              ({ epoch, maxOffset }) => epoch < (best?.epoch ?? 0) || maxOffset <= (best?.maxOffset ?? -1n),
            ),
          );
        },
      ),
    );
  });
});

describe('first master', () => {
  const said = (number: number, changes: Parameters<typeof heartbeat>[1]): BrokerHeard =>
    heartbeat(number, { cluster: CLUSTER, name: BROKER_A, epoch: -1, maxOffset: 0n, ...changes });

  /** Brokers 1 (IDC a) and 2 (IDC b) have their ids, and said this. */
  function asked(
    brokerId: number,
    heard: readonly BrokerHeard[],
    more: { readonly designated?: boolean; readonly closed?: typeof IDC_A } = {},
  ): string | Extract<BrokerSetCommand, { type: 'brokerSet.elect' }> {
    const ledger = new Ledger().accept(bootstrap, applyId(1), applyId(2));
    if (more.closed !== undefined) {
      const scope = { kind: 'idc', site: more.closed } as const;
      const stop = { scope, by: 'eve', reason: '', sinceWallMs: 1, untilWallMs: null };
      ledger.accept({ type: 'automatic.stop', stop });
    }
    const context = leadingContext(() => ledger.store);
    const evidenceStore = new BrokerEvidenceStore();
    for (const one of heard) evidenceStore.heard(one, at(0));
    const asks = new BrokerAsks(context);
    const sets = new SetContext({ context, evidenceStore, observerReports: brokerObserverReports(), asks });
    const set = sets.setOf(BROKER_A) ?? assert.fail();
    const { designated = false } = more;
    const refusal = firstMaster(
      sets,
      set,
      sets.run(set, at(1)),
      { brokerId, designated, unsafe: false, by: 'eve' },
      at(1),
    );
    if (refusal !== null) return refusal.refusal.code;
    const [effect] = context.takeEffects();
    assert.ok(effect?.kind === 'propose' && effect.command.type === 'brokerSet.elect');
    return effect.command;
  }

  const elected = (outcome: ReturnType<typeof asked>) =>
    typeof outcome === 'string' ? outcome : [outcome.master, outcome.masterEpoch];

  test('whoever asks becomes the first master', () => {
    assert.deepEqual(elected(asked(2, [])), [2, 1]);
    assert.deepEqual(elected(asked(2, [said(1, {}), said(2, {})])), [2, 1]);
    assert.equal(elected(asked(9, [])), 'notActive');
  });

  test('a broker that lives and holds more goes first, unless an operator says otherwise', () => {
    const fuller = said(1, { maxOffset: 1n });
    assert.equal(elected(asked(2, [fuller])), 'notActive');
    assert.equal(elected(asked(2, [fuller, said(2, {})])), 'notActive');
    assert.deepEqual(elected(asked(2, [fuller, said(2, { maxOffset: 1n })])), [2, 1]);
    assert.deepEqual(elected(asked(1, [fuller, said(2, {})])), [1, 1]);
    assert.deepEqual(elected(asked(2, [fuller], { designated: true })), [2, 1]);
    const gone = { ...fuller, what: 'closed' } as const;
    assert.deepEqual(elected(asked(2, [fuller, gone])), [2, 1], 'it does not live');
  });

  test('its epoch is above all that its brokers were heard in', () => {
    assert.deepEqual(
      elected(asked(2, [said(2, { epoch: 7, maxOffset: 9n }), said(1, { epoch: 3 })])),
      [2, 8],
    );
    assert.equal(
      elected(asked(1, [said(2, { epoch: 7 }), said(1, { epoch: 3, maxOffset: 9n })])),
      'notActive',
    );
  });

  test('a stopped IDC gets no first master either, unless an operator says so', () => {
    assert.equal(elected(asked(2, [], { closed: IDC_B })), 'automaticStopped');
    assert.deepEqual(elected(asked(1, [], { closed: IDC_B })), [1, 1]);
    assert.deepEqual(elected(asked(2, [], { closed: IDC_B, designated: true })), [2, 1]);
  });
});
