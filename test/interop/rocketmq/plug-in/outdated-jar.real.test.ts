/** A pair of brokers, of which one has this build's jar and the other that of 0.5.0. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../../src/core/primitives/assert.ts';
import { whyNoFormer } from '../../../real/former-build.ts';
import { eventually } from '../../../support/eventually.ts';
import { leftOutIf } from '../../../support/left-out.ts';
import { longFile } from '../../../support/long.ts';
import type { Broker } from '../broker.ts';
import { buildFormerJar } from '../former-jar.ts';
import type { GroundPlanner } from '../ground.ts';
import { BROKER_HOOK } from '../jars.ts';
import { testRows } from '../row-tests.ts';
import { awaitQueueEnd, reportOf, send } from './losses/requests.ts';
import { rowsOn, SET, type Stage, setPlan } from './losses/stage.ts';

longFile('rocketmq');

/** The commit of 0.5.0. */
const OUTDATED_RELEASE = 'feeede52';
const UPGRADE_STEP = /plug-in of 0\.5\.0\..*Install the jar of 0\.6\.0 on every broker first/;
/** A slave that has caught up and may join does so within a second. */
const JOINS_WITHIN_MS = 4_000;
const TOPIC = 'mixed-jars';
const UNDER_OUTDATED_MASTER = { topic: TOPIC, name: 'outdated-master', count: 20 };
const WITH_OUTDATED_SLAVE = { topic: TOPIC, name: 'outdated-slave', count: 20 };

const outdatedPair: GroundPlanner = async () =>
  setPlan(() => ({}), { formerJar: await buildFormerJar(OUTDATED_RELEASE) });

async function startWith(broker: Broker, jar: string): Promise<void> {
  rmSync(broker.libFolder, { recursive: true });
  cpSync(jar, join(broker.libFolder, basename(jar)));
  await broker.start();
}

async function restartSlaveWith(stage: Stage, jar: string): Promise<void> {
  await stage.second.stop();
  await stage.awaitMembers(1);
  await startWith(stage.second, jar);
}

async function slaveOfOutdatedMaster(stage: Stage): Promise<void> {
  const { first, second } = stage;
  await restartSlaveWith(stage, BROKER_HOOK);
  await stage.awaitMembers(2);
  await send(first, UNDER_OUTDATED_MASTER);
  await stage.awaitAlert('brokerUnfit', true);
  await assert.rejects(stage.elect(second), UPGRADE_STEP);
  await eventually('the slave logs the upgrade step', () => UPGRADE_STEP.test(second.log()));

  await first.stop();
  await stage.awaitAlert('masterless', true);
  await startWith(first, BROKER_HOOK);
  await stage.awaitElected(first);
  await stage.awaitMembers(2);
  assert.equal((await reportOf(second)).fault, undefined);
  await stage.awaitAlert('plugInOutdated', false);
}

async function outdatedSlave(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  await restartSlaveWith(stage, must(second.place.formerJar, 'the pair began with that jar'));
  await send(first, WITH_OUTDATED_SLAVE);
  await awaitQueueEnd(second, TOPIC, UNDER_OUTDATED_MASTER.count + WITH_OUTDATED_SLAVE.count);
  await sleep(JOINS_WITHIN_MS);
  assert.equal((await ground.state(SET)).inSync.length, 1);
  assert.match(first.log(), UPGRADE_STEP);
  await stage.awaitAlert('plugInOutdated', true);

  await restartSlaveWith(stage, BROKER_HOOK);
  await stage.awaitMembers(2);
}

async function run(stage: Stage): Promise<void> {
  await stage.createTopic(TOPIC);
  await slaveOfOutdatedMaster(stage);
  await outdatedSlave(stage);
  await stage.failOver();
  const handler = await stage.startHandler({ topic: TOPIC });
  await handler.readToEnd(stage.second);
  handler.expectEach([UNDER_OUTDATED_MASTER, WITH_OUTDATED_SLAVE], 'messages of a set with mixed jars');
}

testRows(
  rowsOn(outdatedPair, [
    {
      name: 'outdated-jar',
      what: "a slave with 0.5.0's jar does not join, and a slave of a master with that jar is not elected",
      run,
    },
  ]),
  () => leftOutIf(whyNoFormer(OUTDATED_RELEASE)),
);
