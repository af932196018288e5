/** The SDK, the gateway and the operators' commands on Redis, RocketMQ and Kafka, and topics that move between them. */

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { long } from '../../support/long.ts';
import { type SharedSetUp, sharedSetUp } from '../../support/shared-set-up.ts';
import { ENVIRONMENT } from '../environment.ts';
import { report } from '../governance/report.ts';
import type { Check } from '../governance/results.ts';
import { fetchedJars, NEEDS_JAVA } from '../java-suite.ts';
import { type Progress, progress } from '../progress.ts';
import { abortsReopen } from './aborts.ts';
import { archivesAndReplays } from './archive.ts';
import { batchesPass } from './batches.ts';
import { inTheConsole } from './console.ts';
import { type Ground, KINDS, type Kind, startGround } from './ground.ts';
import { sendsFromImage } from './image.ts';
import { sameHistory } from './kafka/history.ts';
import { moveWithAbort, moveWithKills, roundTrip } from './moves.ts';
import {
  declareProxy,
  PORT_CASES,
  probesAll,
  refusedTopicStopsNoOther,
  subjectOf,
  tryBlindness,
} from './port.ts';
import { bundlesSendAndReceive, tracesTravel } from './projects.ts';
import { behindProxies } from './proxies.ts';
import { compareSpeeds } from './speeds.ts';
import { tryTable } from './table.ts';
import { tagsPass } from './tags.ts';
import { takesOverPlatform } from './takeover.ts';
import { throughGateway } from './two-sets.ts';
import { ownersMoveBack } from './way-back.ts';

/** More cases at once would starve the nodes' workers on a machine with two cores, and commands would time out. */
const CASES_AT_ONCE = 9;

/**
 * In these cases, one command has to log in at several Kafka brokers, or to wait for the reconciliation of two RocketMQ
 * masters, within its timeout. So they run after the others.
 */
const CALM_CASES: Readonly<Record<Kind, readonly string[]>> = {
  streams: [],
  rocketmq: ['stop', 'undone', 'pause'],
  kafka: ['stop', 'undone', 'anew'],
};

const sharedGround = () =>
  sharedSetUp(async () => startGround(await fetchedJars(), ENVIRONMENT.INTEROP_KEEP, progress));

function testPort(shared: SharedSetUp<Ground>): void {
  const proxied = sharedSetUp(async () => declareProxy(await shared.get()));
  const testCases = (isCalm: boolean): void => {
    for (const [name, [what, work]] of Object.entries(PORT_CASES))
      for (const kind of KINDS) {
        // A position in a Stream is no number, so it cannot be beyond the end.
        if (name === 'beyond' && kind === 'streams') continue;
        // The test `history` reads Kafka's compressed batches.
        if (name === 'packed' && kind !== 'rocketmq') continue;
        if (CALM_CASES[kind].includes(name) !== isCalm) continue;
        test(`${name}-${kind}: ${what}`, async () => {
          const { ground, stocks } = await proxied.get();
          const stock =
            stocks.find((one) => one.kind === kind) ?? assert.fail(`${kind} has no stock clients`);
          await work(subjectOf(ground, stock, name));
        });
      }
  };

  describe('side by side', { concurrency: CASES_AT_ONCE }, () => {
    testCases(false);
    test('two-sets: messages pass both ways between Java and the gateway', async () => {
      await throughGateway((await proxied.get()).ground);
    });
    test('probes: probe messages reach every kind', async () => {
      await probesAll((await proxied.get()).ground);
    });
  });

  describe('on a calm machine', { concurrency: true }, () => {
    testCases(true);
    test('unfit: a topic that its RocketMQ master refuses fails no other apply', async () => {
      await refusedTopicStopsNoOther((await proxied.get()).ground);
    });
  });

  test('blind: the tier says when it cannot read a topic', long('topics'), async (t) => {
    await report(t, await tryBlindness((await proxied.get()).ground));
  });
}

describe('one tier with every kind of broker', NEEDS_JAVA, () => {
  const ground = sharedGround();
  const checksOf = (work: (on: Ground, tell: Progress) => Promise<Check[]>) => async (t: TestContext) =>
    report(t, await work(await ground.get(), progress));

  test('table: each kind gives what the manual says', long('topics'), checksOf(tryTable));
  describe('port: every operation on each kind, beside stock clients', () => testPort(ground));
  test('console: pauses, rewinds and dead letters', long('topics'), checksOf(inTheConsole));
  test('proxies: commands on topics that are read by POP', long('topics'), checksOf(behindProxies));
  test("tags: they pass between our clients and Java's", long('topics'), checksOf(tagsPass));
  test('batches: backlogs, stuck handlers and poison messages', long('topics'), checksOf(batchesPass));
  test('bundles: an application in one file sends and receives', long('topics'), async () => {
    await bundlesSendAndReceive(await ground.get());
  });
  test('traces: one trace runs through a message on Kafka and on RocketMQ', long('topics'), async () => {
    await tracesTravel(await ground.get());
  });
  test('image: a gateway from the container image sends and receives', long('topics'), async (t) => {
    await sendsFromImage(t, await ground.get());
  });

  test('archive: messages of each kind are archived, found and replayed', async (t) => {
    await archivesAndReplays(t, await ground.get());
  });

  describe('abort: moves that turn back', { concurrency: true }, () => {
    test('under the SDK', checksOf(moveWithAbort));
    test('under stock producers', checksOf(abortsReopen));
  });

  test('way-back: an owner undoes a move without an operator', long('topics'), checksOf(ownersMoveBack));
  test('round-trip: a topic visits every kind', long('topics'), checksOf(roundTrip));
  test('takeover: what an existing RocketMQ platform brings', long('topics'), checksOf(takesOverPlatform));
  test('history: the SDK reads on Kafka what Java reads', long('topics'), checksOf(sameHistory));

  // This test comes last, because it leaves brokers dead.
  test('move: a broker is killed in each step', long('topics'), checksOf(moveWithKills));
});

describe('on brokers that carry nothing else', { ...NEEDS_JAVA, ...long('topics') }, () => {
  const ground = sharedGround();
  test("speed: the SDK beside each broker's own client", async (t) => {
    await report(t, await compareSpeeds(await ground.get(), progress));
  });
});
