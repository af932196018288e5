/** Pause, rewind and dead letters in a real browser, on RocketMQ and Kafka, with messages that stock producers wrote. */
import assert from 'node:assert/strict';
import { KINDS } from '../../../src/core/primitives/broker-kinds.ts';
import { deadLettersLink, flowLink } from '../../../src/reports/places.ts';
import { reads, startBrowser } from '../../support/browser.ts';
import { type ConsoleUser, signedInUser } from '../../support/console-user.ts';
import { eventually } from '../../support/eventually.ts';
import type { Check } from '../governance/results.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { checked, type Ground } from './ground.ts';
import { resentReadersAre } from './kafka/reader.ts';
import { type Subject, subjectOf, withThree } from './port.ts';
import { stockClientsOf } from './stock.ts';

async function work(user: ConsoleUser, subject: Subject): Promise<void> {
  const { stock, topic, group, backlogIs, consuming, flow } = subject;
  const { click, confirm, visit, main } = user;
  const name = { cluster: stock.cluster, topic, consumerGroup: group };
  await withThree(subject);
  await visit(flowLink(name), 'Backlog 3');
  await click('Pause…');
  await confirm('Pause', `pause ${group}`);
  await consuming(
    (got) => got.length === 1,
    async (got) => {
      await eventually('its member is paused', async () => (await flow()).cause === 'paused');
      assert.deepEqual([...got], []);
      await click('Resume…');
      await confirm('Resume', `resume ${group}`);
      await eventually('the messages come', async () => got.length === 3);
      await visit(deadLettersLink(name), /1 dead letter.*after \d attempt/);
      if (stock.kind === 'kafka') await resentReadersAre(subject.ground, group, topic, 1);
      await click('Select these 1');
      await click('Resend…');
      await confirm('Resend', 'dead-letters resend', 'Resent 1 of 1');
      return eventually('the letter comes again', async () => got.length === 4);
    },
  );
  await stock.read(topic, 3);
  await backlogIs(0, topic);
  await visit(flowLink({ ...name, consumerGroup: topic }), 'Backlog 0');
  await click('Rewind or skip…');
  await user.field('To').selectOption('end');
  await confirm('Rewind', /3 messages would/, '3 messages will be delivered again');
  assert.deepEqual(await stock.read(topic, 3), ['stock', 'stock', 'stock']);
  await main.getByRole('link', { name: topic, exact: true }).first().click();
  await click('Watch the newest');
  await reads(main, /Stored at Queue Key Body \d{4}-/);
  await main.locator('a[href^="#/groups/"]').first().click();
  await reads(main, /External cluster of Kafka|Move the master/);
}

export async function inTheConsole(ground: Ground): Promise<Check[]> {
  const {
    nodes: [{ httpUrl }],
    token,
  } = ground.redis.tier;
  await ground.pollux(
    `external-cluster set proxies rocketmq --address ${ground.proxyAddress}@idc-a --cluster ${CLUSTER}`,
  );
  const browser = await startBrowser(new URL(httpUrl).hostname);
  try {
    const others = stockClientsOf(ground).filter(({ kind }) => kind !== 'streams');
    return await Promise.all(
      others.map((stock) =>
        checked(`${KINDS[stock.kind].title}: pause, dead letters and rewind in the console`, async () =>
          work(await signedInUser(browser, httpUrl, token), subjectOf(ground, stock, 'console')),
        ),
      ),
    );
  } finally {
    await browser.close();
    await ground.pollux(`external-cluster remove proxies --cluster ${CLUSTER}`);
  }
}
