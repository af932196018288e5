/** Alerts to owners, rate limits, the search for messages and the rules of services, on Redis Streams and on RocketMQ. */
import { describe, test } from 'node:test';
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import { leftOutIf } from '../../support/left-out.ts';
import { long } from '../../support/long.ts';
import { named } from '../../support/named.ts';
import { sharedSetUp } from '../../support/shared-set-up.ts';
import { ENVIRONMENT } from '../environment.ts';
import { fetchedJars, NEEDS_JAVA } from '../java-suite.ts';
import { progress } from '../progress.ts';
import { tryAlarms } from './alarms.ts';
import { type Brokers, KINDS } from './brokers.ts';
import { CASES } from './cases.ts';
import { ratesAreTrue } from './figures/rates.ts';
import { adoptionSparesStockClients, idleGroupIsItsTeams, lostGrantIsTold } from './figures/warnings.ts';
import { type Ground, type GroundOptions, startGround } from './ground.ts';
import { findPrograms } from './monitoring.ts';
import { tryRocketmqLimits } from './protection/rocketmq-limits.ts';
import { trySearch } from './protection/search.ts';
import { tryServices } from './protection/services.ts';
import { tryStreamsLimits } from './protection/streams-limits.ts';
import { trackersOf } from './protection/tracking.ts';
import { LEAST_QUIET_MINUTES, tryQuiet } from './quiet.ts';
import { report } from './report.ts';

const { QUIET_MINUTES } = z
  .object({ QUIET_MINUTES: z.coerce.number().min(LEAST_QUIET_MINUTES).default(20) })
  .parse(process.env);
const hasStreams = ENVIRONMENT.INTEROP_KIND !== 'rocketmq';
const hasRocketmq = ENVIRONMENT.INTEROP_KIND !== 'streams';
const programs = findPrograms();
const NEEDS_PROMETHEUS = leftOutIf('why' in programs ? programs.why : null);

const sharedGround = ({ hasFailover }: Pick<GroundOptions, 'hasFailover'>) =>
  sharedSetUp(async () => {
    const options = {
      hasStreams,
      hasFailover,
      jars: hasRocketmq ? await fetchedJars() : null,
      programs: 'why' in programs ? null : programs,
      keep: ENVIRONMENT.INTEROP_KEEP,
    };
    return startGround(options, progress);
  });

const limitStreams = (ground: Ground, isShort: boolean) =>
  tryStreamsLimits(ground, must(ground.redis ?? undefined, 'the ground has Redis'), isShort);

const searchEachKind = async (ground: Ground, isShort: boolean) =>
  (await Promise.all(trackersOf(ground).map((tracker) => trySearch(ground, tracker, isShort)))).flat();

// These tests assert on times and rates, so they run one after the other.
describe('the commonest cases', NEEDS_JAVA, () => {
  const ground = sharedGround({ hasFailover: false });

  test('alerts: the right owner hears of a backlog, with its cause', NEEDS_PROMETHEUS, async (t) => {
    const cases = named(CASES, ['unread', 'stuck', 'paused', 'hot-key', 'dead-letters']);
    await report(t, await tryAlarms(await ground.get(), cases, true, progress));
  });

  if (hasStreams)
    test('limits: five producers share one rate', async (t) => {
      await report(t, await limitStreams(await ground.get(), true));
    });

  test('search: an owner finds a message in each state', async (t) => {
    await report(t, await searchEachKind(await ground.get(), true));
  });

  test(
    'services: a service gets and loses its rules by the file, and its owner is alerted',
    long('governance'),
    async (t) => {
      await report(t, await tryServices(await ground.get()));
    },
  );
});

describe('figures: rates and warnings beside what the clients do', {
  ...NEEDS_JAVA,
  ...long('governance'),
  concurrency: true,
}, () => {
  const ground = sharedGround({ hasFailover: false });
  let enforcing: Promise<unknown> | undefined;

  for (const kind of KINDS.filter((one) => one === (ENVIRONMENT.INTEROP_KIND ?? one))) {
    const onKind = async (work: (on: Ground, brokers: Brokers) => Promise<void>): Promise<void> => {
      const started = await ground.get();
      enforcing ??= started.pollux('secure', 'enforce-grants');
      await enforcing;
      await work(
        started,
        must(
          started.brokers.find((one) => one.kind === kind),
          `the ground has ${kind}`,
        ),
      );
    };
    test(`rates-${kind}: they equal the counts of consumers that burst or commit rarely`, (t) =>
      onKind((on, brokers) => ratesAreTrue(on, brokers, (line) => t.diagnostic(line))));
    test(`grant-${kind}: its loss is told to the reading team, and stops no stock client`, () =>
      onKind(lostGrantIsTold));
    test(`adoption-${kind}: its warning says whom it binds`, () => onKind(adoptionSparesStockClients));
    test(`idle-${kind}: a team's idle group alerts that team by its class, and no operator`, () =>
      onKind(idleGroupIsItsTeams));
  }
});

describe('every way to break the traffic', { ...NEEDS_JAVA, ...long('governance') }, () => {
  const ground = sharedGround({ hasFailover: false });

  test('all-alerts: each is heard once, through an election, and is cleared', NEEDS_PROMETHEUS, async (t) => {
    await report(t, await tryAlarms(await ground.get(), CASES, false, progress));
  });
});

describe('with a failover of each kind', { ...NEEDS_JAVA, ...long('governance') }, () => {
  const ground = sharedGround({ hasFailover: true });

  if (hasStreams)
    test('streams-limits: producers, consumer groups and a surge', async (t) => {
      await report(t, await limitStreams(await ground.get(), false));
    });

  if (hasRocketmq)
    test('rocketmq-limits: the library and stock producers', async (t) => {
      const started = await ground.get();
      await report(
        t,
        await tryRocketmqLimits(started, must(started.rocketmq ?? undefined, 'the ground has RocketMQ')),
      );
    });

  test('whole-search: older brokers, failovers, trimmed messages and tails', async (t) => {
    await report(t, await searchEachKind(await ground.get(), false));
  });
});

describe('ordinary traffic', { ...NEEDS_JAVA, ...long('governance') }, () => {
  const ground = sharedGround({ hasFailover: true });

  test(`quiet: ${QUIET_MINUTES} minutes raise no alert`, NEEDS_PROMETHEUS, async (t) => {
    await report(t, await tryQuiet(await ground.get(), QUIET_MINUTES, progress));
  });
});
