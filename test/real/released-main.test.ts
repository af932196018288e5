/**
 * Data directories of released builds, opened by this one: everything in them is served as it was, and goes on to be
 * after a clean stop. What that node offers over HTTP is held against the last release as well.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { UpgradeAnswer } from '../../src/contract/upgrade.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import {
  type Answers,
  type HeldAddresses,
  holdBrokerAddresses,
  httpAnswer,
  rocketmqAnswer,
} from '../released/answers.ts';
import { polluxAt, type Restored, restoreInto } from '../released/backup.ts';
import { checkConfiguration, metricTypes, unpackDirectory } from '../released/build.ts';
import { differences } from '../released/compare.ts';
import { expectedAnswers, WITHDRAWN } from '../released/corrections.ts';
import { killRunningNodes, type OneNode, startOneNode } from '../released/one-node.ts';
import { FIRST_RELEASE, fixturePath, LAST_RELEASE, RELEASES, readFixture } from '../released/releases.ts';
import { openApiBreaks } from '../released/schema-changes.ts';
import { eventually } from '../support/eventually.ts';
import { long } from '../support/long.ts';
import { polluxEntry as entry } from '../support/pollux-process.ts';
import { countRepeat } from '../support/repeats.ts';

const scratch = mkdtempSync(path.join(tmpdir(), 'pollux-released-'));
const YEARS_LATER_MS = 20 * 365 * 86_400_000;
/** Asking more often would take the processor from the worker that is waited for. */
const ASK_AGAIN_MS = 500;
let held: HeldAddresses | null = null;

before(async () => {
  held = await holdBrokerAddresses();
});
after(() => {
  killRunningNodes();
  held?.close();
  rmSync(scratch, { recursive: true, force: true });
});

/** Each check asks one question, and lists where the answer differs from that of the release. */
function checksOf(node: OneNode, { http, rocketmq, callers = {} }: Answers): (() => Promise<string[]>)[] {
  return [
    ...Object.entries(http).map(
      ([question, answer]) =>
        async () =>
          differences(answer, await httpAnswer(node, question), question),
    ),
    ...Object.entries(callers).map(
      ([token, answer]) =>
        async () =>
          differences(answer, await httpAnswer(node, '/v1/caller', token), token),
    ),
    ...rocketmq.map(
      ({ answer, ...question }) =>
        async () =>
          differences(answer, await rocketmqAnswer(node, question), `request ${question.code}`),
    ),
  ];
}

/**
 * Some answers depend on the governance worker, which has yet to start and take its first samples, so those are waited for.
 * No question waits for another, because the registrations of the absent RocketMQ brokers expire after two minutes.
 */
async function assertServes(node: OneNode, answers: Answers): Promise<void> {
  const lost = checksOf(node, answers).map(async (check) => {
    let found = ['nothing was answered'];
    const isServed = async (): Promise<boolean> => {
      found = await check();
      if (found[0] === undefined) return true;
      countRepeat(`a node that had just started did not yet serve ${found[0].split(/ is | has /)[0]}`);
      return sleep(ASK_AGAIN_MS, false);
    };
    return eventually('the answer is served', isServed).then(
      () => [],
      (error: unknown) => [...found, String(error)],
    );
  });
  assert.deepEqual((await Promise.all(lost)).flat(), []);
}

const keyValue = async (node: OneNode, key: string): Promise<unknown> =>
  ((await node.call('GET', `/v1/key-values/${key}`)).body as { value?: unknown }).value;

/** Rows of the table of refusals in the document's description: code and status. */
const refusalsOf = ({ info }: { info: { description: string } }): Record<string, string> =>
  Object.fromEntries(
    [...info.description.matchAll(/^\| (\w+) \| (\d{3}) \|/gm)].map(([, code = '', status = '']) => [
      code,
      status,
    ]),
  );

async function assertInterfacesOf(release: string, node: OneNode): Promise<void> {
  const document = (await node.call('GET', '/openapi.json')).body;
  const metrics = metricTypes(String((await node.call('GET', '/metrics')).body));
  const former = readFixture<Parameters<typeof refusalsOf>[0]>(release, 'openapi.json');
  assert.deepEqual(openApiBreaks({ old: former, now: document }), WITHDRAWN.openApi);
  const refusals = refusalsOf(former);
  assert.ok(Object.keys(refusals).length > 20);
  assert.deepEqual(differences(refusals, refusalsOf(document as typeof former), 'status of a refusal'), []);
  for (const [name, { type }] of Object.entries(
    readFixture<Record<string, { type: string }>>(release, 'metrics.json'),
  ))
    assert.equal(metrics.get(name), type, name);
}

/** The tier of the first release has topics at feature level 0, so it works only once their retention is chosen. */
async function chooseRetention(node: OneNode): Promise<void> {
  await eventually('the tier waits for its operator', async () =>
    JSON.stringify((await node.call('GET', '/v1/topics')).body).includes('"upgradeUnfinished"'),
  );
  await polluxAt(entry, node, ['tier', 'upgrade', 'finish', '--keep-acknowledged', 'forever']);
}

async function openReleased(release: string, directory: string): Promise<OneNode> {
  const isFirst = release === FIRST_RELEASE;
  const node = await startOneNode({ entry, directory, ...(isFirst && { beforeReady: chooseRetention }) });
  const { featureLevel } = (await node.call('GET', '/v1/upgrade')).body as UpgradeAnswer;
  assert.equal(featureLevel, isFirst ? FEATURE_LEVEL : BASE_LEVEL);
  return node;
}

/** Each release costs four starts of a node. `test/released/released.test.ts` reads the log, snapshot and backup of those in between. */
const ALWAYS_OPENED: readonly string[] = [FIRST_RELEASE, LAST_RELEASE.commit];

for (const release of RELEASES)
  describe(`release ${release}`, ALWAYS_OPENED.includes(release) ? {} : long('operations'), () => {
    const answers = expectedAnswers(release);

    for (const [archive, kept] of [
      ['log', []],
      ['snapshot', ['before', 'behind']],
    ] as const) {
      const directory = path.join(scratch, `${release}-${archive}`);
      it(`its data directory is opened whole: ${archive}`, async (t) => {
        unpackDirectory(fixturePath(release, `${archive}.tar.gz`), directory);
        const first = await openReleased(release, directory);
        await assertServes(first, answers);
        for (const key of kept) assert.equal(await keyValue(first, key), 'the snapshot');
        const written = await first.call('POST', '/v1/key-values', { key: 'later', value: 'a later build' });
        assert.equal(written.status, 200, 'the token of the release is known');
        if (release === LAST_RELEASE.commit && archive === 'log')
          await t.test('its routes, fields, codes and metrics are there', () =>
            assertInterfacesOf(release, first),
          );
        assert.equal(await first.stop(), 0);
      });

      // The directory with a snapshot has log entries too.
      it(
        `it is opened again after a clean stop: ${archive}`,
        archive === 'snapshot' ? {} : long('operations'),
        async () => {
          // The later date shows that nothing in the fixture expires with the calendar.
          const second = await startOneNode({ entry, directory, aheadMs: YEARS_LATER_MS });
          await assertServes(second, answers);
          for (const key of kept) assert.equal(await keyValue(second, key), 'the snapshot');
          assert.equal(await keyValue(second, 'later'), 'a later build');
          assert.equal(await second.stop(), 0);
        },
      );
    }

    if (release !== FIRST_RELEASE)
      it('its backup is restored whole into a new tier', async () => {
        const restored = readFixture<Restored>(release, 'restored.json');
        const backup = fixturePath(release, 'tier.backup');
        const { node, steps } = await restoreInto(entry, backup, path.join(scratch, `${release}-restored`));
        assert.deepEqual(
          restored.steps.filter((step) => !steps.includes(step)),
          [],
        );
        await assertServes(node, restored.answers);
        assert.equal(await node.stop(), 0);
      });
  });

it("the last release's configuration with every key is taken", () => {
  const file = fixturePath(LAST_RELEASE.commit, 'configuration.yaml');
  assert.match(checkConfiguration(entry, file, path.join(scratch, 'configuration')), /can be used/);
});
