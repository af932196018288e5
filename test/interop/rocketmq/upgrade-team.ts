/**
 * A team that lives through the upgrade of `upgrade.real.test.ts`. Its topic is on the tier's Redis groups. A handler with the former
 * release's SDK reads the topic, and so does an archiver, which begins on the former release too.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Consumer } from '../../../src/sdk/consumer.ts';
import type { FormerBuild } from '../../real/former-build.ts';
import { addTeam } from '../../real/teams.ts';
import { ArchiveUser, stop } from '../../support/archive/archive-user.ts';
import { ArchiveTraffic } from '../../support/archive/traffic.ts';
import { eventually } from '../../support/eventually.ts';
import type { Ground } from '../../support/ground.ts';
import { environmentOf } from '../../support/tier.ts';

const TOPIC = 'invoices';
const HANDLERS = 'billing';
const ARCHIVERS = 'invoices-archive';

export type UpgradeTeam = {
  /** Stops the former release's archiver and starts this build's, as the upgrade page says. */
  upgradeArchiver(): Promise<void>;
  /** Ends the traffic, and returns the number of acknowledged messages once the handler and the archive have each of them. */
  finish(): Promise<number>;
  close(): Promise<void>;
};

/** Returns the token of the team's owner. */
async function declareTeam(ground: Ground): Promise<string> {
  const team = await addTeam(ground, TOPIC);
  const queues = Object.fromEntries(ground.groups.map(({ name }) => [name, 2]));
  const applied = await team.apply({
    topics: { [TOPIC]: { queues } },
    consumerGroups: {
      [HANDLERS]: { topics: [TOPIC] },
      [ARCHIVERS]: { topics: [TOPIC], bounds: { age: '30s' } },
    },
  });
  assert.equal(applied.code, 0, applied.stderr);
  return team.token;
}

export async function startUpgradeTeam(ground: Ground, former: FormerBuild): Promise<UpgradeTeam> {
  const token = await declareTeam(ground);
  const { directory, urls } = ground.tier;
  const client = { nodes: urls, token, idc: 'idc-a', onEvent: () => undefined };
  const sdk: { Consumer: typeof Consumer } = await import(pathToFileURL(former.packageFile('sdk')).href);
  const handled = new Set<string>();
  const consumer = new sdk.Consumer({
    ...client,
    topic: TOPIC,
    consumerGroup: HANDLERS,
    handler: ({ id }) => void handled.add(id),
  });
  consumer.start();

  const location = join(directory, 'archive');
  mkdirSync(location);
  const environment = { ...environmentOf(ground.tier), POLLUX_TOKEN: token, TMPDIR: directory };
  const user = new ArchiveUser({ location, consumerGroup: ARCHIVERS, environment });
  const formerArchiver = user.start({}, former.entry);
  const traffic = new ArchiveTraffic(client, [TOPIC]);

  return {
    async upgradeArchiver() {
      assert.match(await stop(formerArchiver), /wrote \d+ messages .*\.parquet/);
      await traffic.flows();
      user.start();
    },
    async finish() {
      await traffic.flows();
      await traffic.stop();
      await eventually('the handler gets every acknowledged message', () => {
        const unhandled = traffic.acknowledged.filter(({ id = '' }) => !handled.has(id));
        return unhandled.length === 0 || assert.fail(`${unhandled.length} messages are unhandled`);
      });
      await user.hasEachOnce(traffic.acknowledged);
      return traffic.acknowledged.length;
    },
    async close() {
      await Promise.all([user.killAll(), traffic.stop(), consumer.close()]);
    },
  };
}
