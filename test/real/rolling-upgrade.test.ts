/**
 * A tier of the last release is upgraded node by node under traffic, rolled back, and upgraded again, on the same data
 * directories. Nodes and a master are killed meanwhile. Once a new feature level is in use, the former release is refused.
 */

import assert from 'node:assert/strict';
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { polluxVersion } from '../../src/main/version.ts';
import { Producer } from '../../src/sdk/producer.ts';
import { LAST_RELEASE } from '../released/releases.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import type { TierNode } from '../support/tier.ts';
import { buildFormer, type FormerBuild, whyNoFormer } from './former-build.ts';
import { FormerClients } from './former-clients.ts';
import { GROUP, UpgradedTier } from './upgraded-tier.ts';

longFile('operations');

const untilWhole = (tier: UpgradedTier): Promise<boolean> =>
  eventually('the group is whole', async () => isWhole(await tier.ground.group(GROUP)));

async function assertFinishRefused(tier: UpgradedTier): Promise<void> {
  const refused = await tier.pollux('tier', 'upgrade', 'finish');
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /memberOutdated/);
}

async function assertFormerRefused(tier: UpgradedTier, former: FormerBuild): Promise<void> {
  const [first, back] = tier.nodes;
  await back.stop();
  // What the directory holds by now might end the former release before it says a word to the others.
  const aside = `${back.dataDirectory}-aside`;
  renameSync(back.dataDirectory, aside);
  tier.programs.set(back.name, former.entry);
  const said = (node: TierNode): string => readFileSync(node.logFile, 'utf8');
  const from = said(back).length;
  await back.start();
  await eventually('the former release says why it is refused', () =>
    said(back).slice(from).includes('the tier has finished its upgrade'),
  );
  const refusal = new RegExp(
    `"msg":"[^"]*${back.name}[^"]*: one of the two nodes runs a release that is too old`,
  );
  await eventually('the others name the node and the reason', () => refusal.test(said(first)));
  assert.equal(await tier.isReady(back), false);
  await back.stop();
  rmSync(back.dataDirectory, { recursive: true });
  renameSync(aside, back.dataDirectory);
  await tier.replace(back, polluxEntry);
}

/** The leader as one node knows it, and its alerts about the group. */
async function alertsShownBy({ ground }: UpgradedTier, node: TierNode) {
  const status = (await ground.tier.call('GET', '/v1/status', undefined, node)).body as StatusAnswer;
  const alerts = status.alerts
    .filter(({ group }) => group === GROUP)
    .map(({ cluster, group, node, code, cause, message, sinceWallMs }) => ({
      cluster,
      group,
      node,
      code,
      cause,
      message,
      sinceWallMs,
    }))
    .sort((one, other) => JSON.stringify(one).localeCompare(JSON.stringify(other)));
  return { leader: status.node.leader, alerts };
}

/**
 * Stops the only slave of the other IDC. The other two nodes run one release and `odd` runs the other, and one of those two
 * leads, so the alerts reach a follower of each release.
 */
async function assertAlertsAlike(tier: UpgradedTier, odd: TierNode): Promise<void> {
  await untilWhole(tier);
  const master = await tier.master();
  const slaves = tier.servers.filter(({ site }) => site !== master.site);
  for (const { redis } of slaves) await redis.kill();
  let shown: Awaited<ReturnType<typeof alertsShownBy>>[] = [];
  const areAlike = async (): Promise<boolean> => {
    // A node that stops hands its leadership over.
    if ((await tier.ground.tier.leader()) === odd) {
      await odd.stop();
      await odd.start();
    }
    shown = await Promise.all(tier.nodes.map((node) => alertsShownBy(tier, node)));
    const [{ leader, alerts } = { leader: null, alerts: [] }] = shown;
    const isComplete =
      alerts.some(({ code }) => code === 'degraded') &&
      slaves.every(({ id }) =>
        alerts.some(({ code, message }) => code === 'deviation' && message.includes(id)),
      );
    const isLedAsWanted = leader !== null && leader !== odd.name;
    return isLedAsWanted && isComplete && shown.every((one) => isDeepStrictEqual(one, shown[0]));
  };
  await eventually('all nodes show the same alerts', areAlike).catch((error: unknown) =>
    assert.fail(`${String(error)}\n${JSON.stringify(shown, null, 2)}`),
  );
  const raised = shown[0]?.alerts ?? [];
  for (const { redis } of slaves) await redis.start();
  await untilWhole(tier);
  for (const node of tier.nodes)
    await eventually(`${node.name} has cleared the alerts`, async () => {
      const { alerts } = await alertsShownBy(tier, node);
      return !alerts.some(({ code, cause }) =>
        raised.some((one) => one.code === code && one.cause === cause),
      );
    });
}

/** Ends with all nodes on this build and its feature level. The traffic has to run already. */
async function upgradeTwice(t: TestContext, tier: UpgradedTier, former: FormerBuild): Promise<void> {
  const { version, featureLevel: level } = LAST_RELEASE;
  const [first, second, third] = tier.nodes;
  await t.test('the first node is replaced, and the tier stays at the level of the release', async () => {
    await tier.replace(first, polluxEntry);
    const { featureLevel, finished, members } = await tier.upgradeSeenBy(first);
    assert.deepEqual([featureLevel, finished], [level, false]);
    assert.equal(members.find(({ name }) => name === first.name)?.release, polluxVersion());
    await eventually('the first node knows the release of the others', async () => {
      const known = (await tier.upgradeSeenBy(first)).members;
      return known.filter(({ release }) => release === version).length === 2;
    });
    await assertFinishRefused(tier);
  });
  await t.test('old and new nodes show the alerts of an old leader alike', () =>
    assertAlertsAlike(tier, first),
  );
  await t.test('old and new nodes show the alerts of a new leader alike', async () => {
    await tier.replace(second, polluxEntry, 'kill');
    await assertAlertsAlike(tier, third);
  });
  await t.test('the mixed tier fails over, and the last node is replaced', async () => {
    await tier.loseMaster();
    await tier.replace(third, polluxEntry);
    await untilWhole(tier);
    assert.equal((await tier.upgradeSeenBy(third)).featureLevel, level);
  });
  await t.test('each node goes back to the release', async () => {
    await tier.replace(third, former.entry, 'kill');
    await tier.replace(first, former.entry);
    await tier.replace(second, former.entry);
  });
  await t.test('the second upgrade is finished, and the new level shuts the release out', async () => {
    for (const node of tier.nodes) await tier.replace(node, polluxEntry);
    await tier.finishUpgrade();
    await assertFormerRefused(tier, former);
  });
}

test(
  `a tier of ${LAST_RELEASE.version} is upgraded, rolled back and upgraded again, under its own clients' traffic`,
  leftOutIf(whyNoFormer(LAST_RELEASE.commit)),
  async (t) => {
    const former = buildFormer(LAST_RELEASE.commit);
    const tier = await UpgradedTier.start(former.entry);
    const clients = await FormerClients.load(former, tier.ground);
    t.after(() => clients.close().finally(() => tier.close()));
    await clients.beginQueueChange();
    await clients.joinConsumerGroup();
    await tier.startTraffic([clients.Producer, Producer], clients.admin);
    await upgradeTwice(t, tier, former);
    await t.test("the release's admin client understands the answers of new nodes", () =>
      clients.assertAnswersParse(),
    );
    await t.test("the release's consumer ends the change of queues that began before the upgrade", () =>
      clients.endQueueChange(),
    );
    await t.test(
      'nothing acknowledged is missing, and a consumer group of both SDKs has handled all of it',
      async () => clients.assertHandled(await tier.assertNothingLost()),
    );
  },
);
