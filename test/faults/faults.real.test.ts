/** Runs every fault of the catalogue as a test named `FAMILY/FAULT`. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { named } from '../support/named.ts';
import { sharedSetUp } from '../support/shared-set-up.ts';
import { whyNoSites } from '../support/sites.ts';
import { FAMILIES } from './catalogue.ts';
import type { GroundSpec } from './fault.ts';
import { prepareFaultGround } from './fault-ground.ts';
import { figuresOf, tryOnSharedGround } from './try-fault.ts';

const GROUNDS_AT_ONCE = 2;
/**
 * The maximum number of faults that share one ground, which is one set-up of nodes and servers. Without this limit, the
 * ground that most faults need would still be running long after all others had finished.
 */
const FAULTS_PER_GROUND = 12;

const faults = Object.entries(FAMILIES).flatMap(([family, members]) =>
  members.map((fault) => ({ ...fault, family })),
);

/**
 * The faults that run without `--long`: the most common ones, and those that test/README.md names as the test of a
 * promise.
 */
const essential = named(faults, [
  'master-killed',
  'master-rebooted-empty-at-once',
  'master-host-falls-silent',
  'master-cut-off-with-its-applications',
  'planned-move-and-back',
  'leader-dies-after-promoting-idc-a',
  'all-nodes-lose-power',
  // This fault is included because it once revealed a bug in pollux.
  'replication-cut-between-idcs',
]);

const titleOf = ({ layout, policy, onShortage, special, redisConfig = [] }: GroundSpec): string =>
  [layout, policy, onShortage, special, ...redisConfig].join(', ');

function testOnOneGround(batch: typeof faults): void {
  const [spec = assert.fail('a batch is never empty')] = batch;
  describe(`on ${titleOf(spec)}`, { concurrency: 1 }, () => {
    const ground = sharedSetUp(() => prepareFaultGround(spec));
    for (const fault of batch)
      test(
        `${fault.family}/${fault.name}: ${fault.what}`,
        essential.includes(fault) ? {} : long('faults'),
        async (t) => {
          const row = await tryOnSharedGround(fault, ground);
          t.diagnostic(figuresOf(row));
          assert.deepEqual(row.wrong, []);
        },
      );
  });
}

describe('faults', { concurrency: GROUNDS_AT_ONCE, ...leftOutIf(await whyNoSites()) }, () => {
  // The essential faults come first, so that they fall into the same batches and share their set-ups.
  const ordered = [
    ...faults.filter((one) => essential.includes(one)),
    ...faults.filter((one) => !essential.includes(one)),
  ];
  for (const title of new Set(ordered.map(titleOf))) {
    const alike = ordered.filter((fault) => titleOf(fault) === title);
    for (let from = 0; from < alike.length; from += FAULTS_PER_GROUND)
      testOnOneGround(alike.slice(from, from + FAULTS_PER_GROUND));
  }
});
