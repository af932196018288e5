/**
 * A Spring Boot application (`java-spring/Shop.java`) in each IDC. It has our starter on its class path, but none of
 * its code refers to pollux.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ENDPOINTS } from '../../../../src/contract/endpoints.ts';
import { eventually } from '../../../support/eventually.ts';
import { CLUSTER, type Idc, type RocketmqGround, type Settings } from '../ground.ts';
import { findSpringJars, SPRING, SPRING_CLASSES } from '../jars.ts';
import { JavaProcess } from '../java-process.ts';
import { apply, hookedGround, pollux, polluxOf } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';

const COUNT = 20;
const RECEIPTS_PER_SECOND = 20;
const RATE_WINDOW_S = 5;
const IDCS = ['idc-a', 'idc-b'] as const;

/** The application names no zone, so the tier derives its IDC from its address. */
async function shopAt(ground: RocketmqGround, idc: Idc, name: string, properties: Settings = {}) {
  const home = join(ground.directory, name);
  const java = new JavaProcess(ground.agents[idc].host, {
    jars: await findSpringJars(),
    version: SPRING.artifact,
    classes: SPRING_CLASSES,
    main: 'shop.Shop',
    properties: {
      'rocketmq.name-server': ground.nameServers,
      'rocketmq.producer.group': 'till',
      ...properties,
    },
    home,
    says: 'the shop is open',
  });
  const journal = join(home, 'journal');
  const lines = (prefix: string): string[] =>
    (existsSync(journal) ? readFileSync(journal, 'utf8') : '')
      .split('\n')
      .filter((line) => line.startsWith(prefix));
  return { java, lines, got: (prefix: string): number => new Set(lines(prefix)).size };
}
type Shop = Awaited<ReturnType<typeof shopAt>>;

function declare(ground: RocketmqGround): Promise<void> {
  const queues = { 'set-a': 2, 'set-b': 2 };
  return apply(ground, 'shop', {
    topics: { sales: { queues }, receipts: { queues, limits: { perSecond: RECEIPTS_PER_SECOND } } },
    consumerGroups: { billing: { topics: ['sales'] } },
  });
}

/** Whether each member of the group has our library, by what the brokers list. */
async function haveLibrary(ground: RocketmqGround, group: string): Promise<boolean[]> {
  const { body } = await polluxOf(ground).call('GET', `/v1/clients?consumerGroup=${group}`);
  return ENDPOINTS.clientList.answer
    .parse(body)
    .clients.map(({ consumer }) => consumer?.allocationRule !== 0);
}

/** Stock producers write in both IDCs. Returns how many of each IDC's messages each shop has got. */
async function sendRound(ground: RocketmqGround, shops: readonly Shop[], round: string): Promise<number[][]> {
  for (const idc of IDCS)
    assert.equal(
      (await ground.agents[idc].send(`${round}-${idc}`, 'sales', { count: COUNT, keys: COUNT })).taken,
      COUNT,
    );
  await eventually(
    `round ${round} is read`,
    () => new Set(shops.flatMap(({ lines }) => lines(`billing ${round}-`))).size === 2 * COUNT,
  );
  return shops.map(({ got }) => IDCS.map((idc) => got(`billing ${round}-${idc}`)));
}

/** The brokers have the hook, so a template without the library would be refused instead of waiting. */
const keepsLimit = (shops: readonly Shop[]): Promise<number> =>
  eventually('all templates together keep their limit', async () => {
    const count = (prefix: string): number => shops.flatMap(({ lines }) => lines(prefix)).length;
    const sent = count('sent');
    const second = count('sent second-till');
    const refused = count('refused');
    await sleep(RATE_WINDOW_S * 1_000);
    const perSecond = (count('sent') - sent) / RATE_WINDOW_S;
    assert.ok(Math.abs(perSecond / RECEIPTS_PER_SECOND - 1) <= 0.1, `${perSecond} a second`);
    assert.ok(count('sent second-till') > second);
    assert.equal(count('refused'), refused);
    return perSecond;
  });

async function readsNearAndPauses(ground: RocketmqGround, findings: Findings): Promise<void> {
  await ground.begin();
  await declare(ground);
  const shops = [await shopAt(ground, 'idc-a', 'shop-a'), await shopAt(ground, 'idc-b', 'shop-b')] as const;
  const near = [
    [COUNT, 0],
    [0, COUNT],
  ];
  let rounds = 0;
  const settlesNear = () =>
    eventually('each shop reads the messages of its IDC', async () => {
      rounds += 1;
      assert.deepEqual(await sendRound(ground, shops, `settling${rounds}`), near);
      return true;
    });
  const ofIdcA = ['billing', '--cluster', CLUSTER, '--idc', 'idc-a'];
  try {
    await Promise.all(shops.map(({ java }) => java.start()));
    await settlesNear();
    findings.figure('templates sent', await keepsLimit(shops), `of ${RECEIPTS_PER_SECOND}/s`);
    assert.deepEqual(await sendRound(ground, shops, 'slow'), near);
    await pollux(ground, 'consumer-group', 'pause', ...ofIdcA, '--wait');
    assert.deepEqual(await sendRound(ground, shops, 'paused'), [
      [0, 0],
      [COUNT, COUNT],
    ]);
    await pollux(ground, 'consumer-group', 'resume', ...ofIdcA);
    await settlesNear();
    await eventually('the listeners that are left alone read', async () => {
      assert.deepEqual(
        [await haveLibrary(ground, 'cache'), await haveLibrary(ground, 'audit')],
        [
          [false, false],
          [false, false],
        ],
      );
      return (
        shops.every(({ got }) => got('cache paused') === 2 * COUNT) &&
        shops.some(({ got }) => got('audit') > 0)
      );
    });
    assert.match(
      await pollux(ground, 'inspect', '--owner', 'team-shop'),
      /consumer group billing.* handler calls took over 800 ms/s,
    );
  } finally {
    await Promise.all(shops.map(({ java }) => java.kill()));
  }
}

async function switchesOff(ground: RocketmqGround): Promise<void> {
  await declare(ground);
  const { java, got } = await shopAt(ground, 'idc-a', 'shop-off', { 'pollux.rocketmq.enabled': false });
  try {
    await java.start();
    await eventually(
      'the listener is a stock one',
      async () => String(await haveLibrary(ground, 'billing')) === 'false',
    );
    await eventually('the brokers refuse its templates', () => got('refused') > 0);
  } finally {
    await java.kill();
  }
}

const shared = { at: 'pollux', alone: true, ground: hookedGround } as const;

export const SPRING_ROWS: readonly Row[] = [
  {
    ...shared,
    name: 'spring-starter',
    what: 'a Spring Boot application reads near, obeys a pause and keeps a limit',
    run: readsNearAndPauses,
  },
  { ...shared, name: 'spring-off', what: 'a property switches the starter off', run: switchesOff },
];
