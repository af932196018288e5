/** Random walks through applications, silences and the queue of webhook calls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { consumerGroupName } from '../../../../src/core/primitives/identifiers.ts';
import { createMetadata } from '../../../../src/core/state/apply.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { decodeCommand, encodeCommand } from '../../../../src/core/state/command-codec.ts';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import type { MetadataState, MutableMetadata } from '../../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import { silenceOf } from '../../../governance/applications/owner-fixture.ts';
import { applyCommand } from '../apply-command.ts';
import { assertBudgetHolds } from '../budget-walk.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { bootstrap, contentOf, MAIN } from '../ledger.ts';
import { applicationOf } from './application-fixture.ts';

const START: readonly Command[] = [bootstrap, { type: 'tier.raiseLevel', level: FEATURE_LEVEL }];

const step = fc.record({
  act: fc.nat(7),
  // Not in alphabetical order, which is the order of a snapshot.
  name: fc.constantFrom('shop', 'bank', '__proto__'),
  topics: fc.subarray(['orders', 'refunds', 'parcels']),
  amount: fc.nat(5),
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function commandOf(state: MetadataState, { act, name, topics, amount }: Step, wallMs: number): Command {
  const author = { by: 'ann', wallMs };
  const application = `${MAIN}/${name}`;
  const id = [...state.notices.keys()][amount] ?? 'none';
  switch (act) {
    case 0:
      return { type: 'application.set', application: applicationOf(name, 'S1', topics), ...author };
    case 1:
      return { type: 'application.remove', cluster: MAIN, name: consumerGroupName(name), ...author };
    case 2:
      return { type: 'application.setPolicy', requiresApplication: amount % 2 === 0, ...author };
    case 3: {
      const times = { sinceWallMs: wallMs, untilWallMs: wallMs + 10 * amount };
      return { type: 'silence.add', silence: silenceOf({ id: `s${amount}`, application, ...times }) };
    }
    case 4:
      return { type: 'silence.remove', id: `s${amount}`, ...author };
    case 5: {
      const alert = {
        application,
        name: 'backlogTooLarge',
        severity: 'warning',
        message: '',
        sinceWallMs: 1,
      };
      const raised = topics.map((topic) => ({ ...alert, alertId: topic, subject: { topic } }));
      return { type: 'notice.queue', raised, cleared: [], dropped: [], wallMs };
    }
    case 6:
      return { type: 'notice.queue', raised: [], cleared: [id], dropped: amount === 0 ? [id] : [], wallMs };
    default:
      return { type: 'notice.delivered', id, event: amount % 2 === 0 ? 'raised' : 'cleared' };
  }
}

const apply = (store: MutableMetadata, encoded: Uint8Array): boolean =>
  applyCommand(store, decodeCommand(encoded), { index: store.appliedIndex + 1, term: 1 }).ok;

test('a topic never has two owners, and a node that loads a snapshot ends in the same state', () => {
  const accepted = new Set<string>();
  const walk = (steps: readonly Step[], cut: number): void => {
    const store = createMetadata();
    const log = START.map(encodeCommand);
    for (const encoded of log) assert.ok(apply(store, encoded));
    let follower = restoreSnapshot(encodeSnapshot(store));
    for (const [position, one] of steps.entries()) {
      const command = commandOf(store, one, position);
      const encoded = encodeCommand(command);
      const before = contentOf(store);
      log.push(encoded);
      if (apply(store, encoded)) accepted.add(command.type);
      else assert.equal(contentOf(store), before, `${command.type} was refused, yet changed the state`);
      apply(follower, encoded);
      if (position === cut) follower = restoreSnapshot(encodeSnapshot(store));
      const owned = [...store.applications.values()].flatMap(({ topics }) => topics.map(({ name }) => name));
      assert.equal(new Set(owned).size, owned.length);
    }
    assert.equal(contentOf(follower), contentOf(store));
    assertBudgetHolds(log, cut);
  };
  fc.assert(fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), fc.nat(19), walk), { numRuns: 25 });
  assert.equal(accepted.size, 7, [...accepted].join());
});
