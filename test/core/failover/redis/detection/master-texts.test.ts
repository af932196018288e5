import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ProbeOutcome } from '../../../../../src/core/detection/evidence.ts';
import { heldAdvice, masterFate } from '../../../../../src/core/failover/redis/detection/master-texts.ts';
import { shortfallText } from '../../../../../src/core/failover/redis/detection/shortfall.ts';
import { slaveReport } from '../../../detection/evidence-fixture.ts';
import { adoptedGroup, KEY, NODES } from '../adopted-group.ts';
import { M } from '../fake-servers.ts';
import { leadingContext } from '../leading-context.ts';

/** All that alerts would say of a master with this answer to a probe. */
function textsFor(outcome: ProbeOutcome): string {
  const { group, state, tier } = adoptedGroup();
  const context = leadingContext(() => state);
  context.evidenceStore.record({ ref: { group: KEY, replica: M }, fresh: false, outcome }, tier.now);
  const reads = outcome.kind === 'answered' ? [{ replica: M, report: outcome.report }] : [];
  const shortfall = { detail: 'too few', missing: [M], bestOffset: 0n };
  const unprovable = shortfallText(context, group, context.run(KEY, tier.now), shortfall, reads);
  return [masterFate(context, group), heldAdvice(context, group, tier.now), unprovable].join(' ');
}

test('only a master that is gone is called dead, and is to be brought back', () => {
  assert.match(textsFor({ kind: 'refused', error: 'ECONNREFUSED' }), /m is dead.*Bring m back.*--unsafe/);
  assert.doesNotMatch(textsFor({ kind: 'answeredError', answerMs: 1, error: 'ERR full' }), /dead|Bring|gone/);
});

test('nobody is told to accept a loss while a server loads its data', () => {
  const texts = textsFor({ kind: 'answered', answerMs: 1, report: { ...slaveReport(0n), loading: true } });
  assert.match(texts, /m was restarted.*Wait: m may hold everything/);
  assert.doesNotMatch(texts, /--unsafe|Bring/);
});

test('a master that only the nodes do not reach is not to be restarted', () => {
  const tier = adoptedGroup();
  for (const node of NODES) tier.servers.of(M).unreachableFrom.add(node);
  tier.until(() => tier.alerts.includes('held'), 'it is held');
  assert.match(tier.alert('held'), /do not restart it\. Check the network from the nodes to m:6379/);
});
