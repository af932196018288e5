/**
 * Checks the details and the search in bodies in the console, with a real browser. Each page is also checked for
 * accessibility in both themes, and has to fit a phone's screen.
 */
import assert from 'node:assert/strict';
import { flowLink, groupLink, linkTo, topicLinkOf } from '../../../../src/reports/places.ts';
import { reads } from '../../../support/browser.ts';
import type { ConsoleUser } from '../../../support/console-user.ts';
import { CLUSTER } from '../../rocketmq/ground.ts';
import type { Kind } from '../ground.ts';
import { ORDER, type Stage } from './stage.ts';

export async function ownerFindsOrder(owner: ConsoleUser, { topic }: Stage): Promise<void> {
  await owner.visit(
    linkTo(['messages'], { text: ORDER, topic }),
    /No such message.*Bodies were not searched/,
  );
  await owner.field('Look in').selectOption('Bodies too');
  await owner.click('Find');
  await reads(owner.main, '1 found');
  await owner.main.getByText(/^Contents, /).click();
  await reads(owner.main, `order ${ORDER}`);
  await owner.check();
}

export async function spyFindsNothing(spy: ConsoleUser, { topic }: Stage): Promise<void> {
  await spy.visit(
    linkTo(['messages'], { text: ORDER, topic, bodies: 'yes' }),
    /No such message.*only ids were compared/,
  );
}

const ON_TOPIC_PAGE: Readonly<Record<Kind, RegExp>> = {
  streams: /Stock producers Redis does not record who writes/,
  rocketmq: /Stock producers.*workload.*Java \d/,
  kafka:
    /Stock producers.*Open transactions.*paid-kafka-writer.*Replicas.*broker \d.*retention.ms 123456789 the topic/,
};

export async function topicPageShows(
  owner: ConsoleUser,
  { topic, stock: { kind, cluster } }: Stage,
): Promise<void> {
  await owner.visit(topicLinkOf({ kind, cluster, topic }), ON_TOPIC_PAGE[kind]);
  await owner.main.getByRole('img', { name: /^Writes over time; the peak is \d/ }).waitFor();
  await owner.check();
}

const ON_GROUP_PAGE: Readonly<Record<Kind, RegExp>> = {
  streams: /Held by redis-a 0 (\d+-\d+ ){3}stock Members/,
  rocketmq: /Held by.*set-b 0 0 \d+ \d+ \S+@.*Members.*Java [\d.]+ paid-rocketmq \*/,
  kafka: /Held by events 0 0 3 \d+ stock@.*Members.*not known paid-kafka/,
};

export async function groupPageShows(
  owner: ConsoleUser,
  { topic, stock: { kind, cluster } }: Stage,
): Promise<void> {
  await owner.visit(flowLink({ cluster, topic, consumerGroup: topic }), ON_GROUP_PAGE[kind]);
  await owner.check();
}

export async function brokerPageShows(operator: ConsoleUser): Promise<void> {
  await operator.visit(
    groupLink({ cluster: CLUSTER, name: 'set-b' }),
    /Not yet flushed \d.*fileReservedTime 99 72 differs/,
  );
  await operator.check();
  await operator.field('Find a setting').fill('flushdisk');
  assert.doesNotMatch(
    await reads(operator.main, 'flushDiskType ASYNC_FLUSH ASYNC_FLUSH same'),
    /fileReservedTime/,
  );
}
