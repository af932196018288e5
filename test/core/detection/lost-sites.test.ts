import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ProbeOutcome } from '../../../src/core/detection/evidence.ts';
import { LostSites } from '../../../src/core/detection/lost-sites.ts';
import { replicaId, siteName } from '../../../src/core/primitives/identifiers.ts';
import { answered, GROUP, masterReport, observation, refused } from './evidence-fixture.ts';

const SITE = siteName('idc-a');
const GONE: ProbeOutcome = { kind: 'silent', waitedMs: 300, host: 'gone' };
const nodesAreSilent = (): boolean => true;

function withGone(servers: readonly string[]): LostSites {
  const sites = new LostSites();
  for (const server of servers)
    sites.note(SITE, { ...observation(GONE), ref: { group: GROUP, replica: replicaId(server) } });
  return sites;
}

test('a site is lost once eight different servers are gone and its nodes are silent', () => {
  assert.equal(withGone([...'abcdefgaaa']).update(nodesAreSilent), null);
  const sites = withGone([...'abcdefgh']);
  assert.equal(
    sites.update(() => false),
    null,
  );
  assert.equal(sites.has(SITE), false);
  assert.deepEqual(sites.update(nodesAreSilent), [SITE]);
  assert.equal(sites.has(SITE), true);
  assert.equal(sites.update(nodesAreSilent), null, 'only a change is reported');
  assert.deepEqual(
    sites.update(() => false),
    [],
  );
});

test('any sign of life of a server ends the loss of its site at once', () => {
  for (const outcome of [answered(masterReport()), refused, { ...GONE, host: 'there' } as const]) {
    const sites = withGone([...'abcdefgh']);
    sites.update(nodesAreSilent);
    sites.note(SITE, observation(outcome));
    assert.equal(sites.has(SITE), false, outcome.kind);
    assert.deepEqual(sites.update(nodesAreSilent), []);
  }
});
