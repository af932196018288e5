import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ServerConfirmations } from '../../../../../src/core/failover/redis/detection/confirmation.ts';
import { incarnation, nodeName, term } from '../../../../../src/core/primitives/identifiers.ts';
import { createMetadata } from '../../../../../src/core/state/apply.ts';
import { adoptedGroup, KEY } from '../adopted-group.ts';
import { M } from '../fake-servers.ts';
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
  const context = leadingContext(() => createMetadata());
  new ServerConfirmations(context, () => undefined).asked(LEADER, question, at(0));
  const [sent] = context.takeEffects();
  assert.ok(sent?.kind === 'send' && sent.message.type === 'confirmReply');
  assert.equal(sent.message.testimony.verdict, 'neverReached');
});
