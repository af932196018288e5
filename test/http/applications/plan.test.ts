/**
 * Applies random files to the states that earlier files, approvals and commands have produced, and checks
 * four properties. A plan changes nothing. An apply after a successful plan does what the plan listed. A
 * second plan is empty. Applying an exported file changes nothing.
 */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { ApplicationChange } from '../../../src/contract/applications.ts';
import { namedGrantText } from '../../../src/core/primitives/applications.ts';
import { approvedGrantsOf } from '../../../src/core/state/applications/approved-grants.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import { contentOf } from '../../core/state/ledger.ts';
import { cases } from '../../support/run-length.ts';
import { closeListeners } from '../listener-fixture.ts';
import { APPLICATIONS, CLUSTERS, RandomFiles } from './random-files.ts';
import { type File, openTier, refusalOf, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const FILES_PER_SEED = 20;

type Tier = Awaited<ReturnType<typeof openTier>>;
type Environment = {
  readonly cluster: string;
  readonly state: string;
  readonly changes: readonly ApplicationChange[];
  readonly request?: { readonly id: string };
};

const environmentsOf = (json: string): Environment[] => JSON.parse(json).environments;
const listed = (changes: readonly ApplicationChange[]) =>
  changes.map(({ kind, name, action, fields }) => ({ kind, name, action, fields }));

/** Every declared topic and consumer group, read from the state without the planner's help. */
function recordsOf({ topics, declaredTopics, consumerGroups }: MetadataState): Map<string, unknown> {
  const records = new Map<string, unknown>();
  for (const [key, topic] of topics) records.set(`topic ${key}`, topic);
  for (const [key, group] of consumerGroups) records.set(`consumerGroup ${key}`, group);
  for (const [name, topic] of declaredTopics)
    records.set(`topic ${topic.queues[0]?.set.replace('-a', '')}/${name}`, topic);
  return records;
}

function assertChangedAsPlanned(
  before: Map<string, unknown>,
  after: Map<string, unknown>,
  plans: readonly Environment[],
): void {
  const actions = new Map<string, string>();
  for (const { cluster, changes } of plans)
    for (const { kind, name, action } of changes)
      if (kind !== 'application') actions.set(`${kind} ${cluster}/${name}`, action);
  for (const key of new Set([...before.keys(), ...after.keys(), ...actions.keys()])) {
    const action = actions.get(key) ?? 'keep';
    if (action === 'keep')
      assert.ok(isDeepStrictEqual(before.get(key), after.get(key)), `${key} changed unplanned`);
    else assert.equal(after.has(key), action !== 'remove', `${action} ${key}`);
    if (action === 'create') assert.equal(before.has(key), false, `${key} existed`);
  }
}

/**
 * Returns random `--remove-*` options for the application's approved grants, and for its topics and consumer
 * groups that the file no longer lists.
 */
function removalsFor(random: RandomFiles, state: MetadataState, file: File): string[] {
  const isDropped = ({ name }: { readonly name: string }) => !JSON.stringify(file).includes(`"${name}":`);
  const options = [...state.applications.values()]
    .filter(({ name }) => name === file.name)
    .flatMap((application) => [
      ...application.topics.filter(isDropped).map(({ name }) => `--remove-topic=${name}`),
      ...application.consumerGroups.filter(isDropped).map(({ name }) => `--remove-consumer-group=${name}`),
      ...approvedGrantsOf(application).map((grant) => `--remove-grant=${namedGrantText(grant)}`),
    ]);
  return random.some(options, 0.3);
}

/**
 * Checks the properties for one file. Returns the kinds of change that occurred, so that the test can assert
 * that its random files cover every kind.
 */
async function checkFile(
  { node, admin }: Tier,
  user: Tier['admin'],
  file: File,
  removals: readonly string[],
): Promise<string[]> {
  const run = (...options: string[]) =>
    user.apply(file, '--json', '--request=needed', ...removals, ...options);
  const content = contentOf(node.store);
  const before = recordsOf(node.store);
  const planned = await run('--plan');
  assert.equal(contentOf(node.store), content, 'the plan has changed the state');
  if (planned.exit !== 0) {
    assert.equal(planned.exit, 1, planned.stdout);
    assert.notEqual(JSON.parse(planned.stdout).error.code, 'internalError');
    assert.deepEqual(JSON.parse((await run()).stdout).error, JSON.parse(planned.stdout).error);
    assert.equal(contentOf(node.store), content, 'a refused apply has changed the state');
    return ['refusal'];
  }

  const plans = environmentsOf(planned.stdout);
  let results: Environment[] = [];
  for (const [position, plan] of plans.entries()) {
    // An apply skips an environment while an earlier one waits for approval, so the apply has to be run
    // again.
    if ((results[position]?.state ?? 'skipped') === 'skipped')
      results = environmentsOf(await succeeded(run()));
    const { changes, request } = results[position] ?? assert.fail('an environment is missing');
    assert.deepEqual(listed(changes), listed(plan.changes));
    assert.equal(request === undefined, plan.request === undefined);
    if (request !== undefined) await succeeded(admin.approve(request.id));
  }
  assertChangedAsPlanned(before, recordsOf(node.store), plans);

  await succeeded(run('--detailed-exitcode'));
  const { appliedIndex } = node.store;
  for (const { cluster, changes } of plans) {
    const exported = await user.pollux('application', 'export', file.name, '--cluster', cluster);
    // A consumer group that the file no longer lists may have lost its grant. The export lists that group
    // again and warns of it, and applying the export is refused.
    if (/the plan of this file fails: notPermitted/.test(exported.stderr)) {
      assert.ok(
        changes.some(({ kind, action }) => kind === 'consumerGroup' && action === 'keep'),
        exported.stderr,
      );
      await refusalOf(user.apply(exported.stdout));
    } else assert.match(await succeeded(user.apply(exported.stdout)), /nothing to change/);
  }
  assert.equal(node.store.appliedIndex, appliedIndex);
  return plans.flatMap(({ changes, request }) => [
    ...changes.map(({ action }) => action),
    ...(request ? ['approval'] : []),
  ]);
}

test('an apply ends as its plan said', async (t) => {
  const met = new Map<string, number>();
  for (let seed = 1; seed <= cases(20, 3); seed += 1) {
    const tier = await openTier();
    const random = new RandomFiles(seed, tier.node.store);
    const teams = APPLICATIONS.map((name) => ({
      name,
      owner: tier.user(
        name,
        CLUSTERS.map((cluster) => `${cluster}/${name}`),
      ),
    }));
    for (let round = 1; round <= FILES_PER_SEED; round += 1) {
      const byHand = await tier.admin.pollux(...random.commandByHand());
      assert.ok(byHand.exit <= 1, byHand.stderr);
      const { name, owner } = random.pick(teams);
      const file = random.file(name);
      const removals = removalsFor(random, tier.node.store, file);
      const kinds = await checkFile(tier, random.pick([owner, tier.admin]), file, removals).catch((error) => {
        t.diagnostic(`seed ${seed}, round ${round}: ${JSON.stringify(file)} ${removals.join(' ')}`);
        throw error;
      });
      for (const kind of kinds) met.set(kind, (met.get(kind) ?? 0) + 1);
    }
    await closeListeners();
  }
  t.diagnostic(JSON.stringify(Object.fromEntries(met)));
  assert.deepEqual([...met.keys()].sort(), [
    'adopt',
    'approval',
    'create',
    'keep',
    'refusal',
    'remove',
    'update',
  ]);
});
