import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ClientRow } from '../../../../src/core/leader/session-requests.ts';
import { WEEK_MS } from '../../../../src/core/primitives/finding-kinds.ts';
import { ClientWeek, type VersionRules } from '../../../../src/governance/applications/report/client-week.ts';
import { WEEKLY_LIMITS } from '../../../../src/governance/applications/report/limits.ts';
import type { SetSample } from '../../../../src/governance/topics/samples.ts';
import { ClientMeter } from '../../../../src/sdk/session.ts';
import { APPLICATIONS } from './fixture.ts';

const RULES: VersionRules = {
  sdk: { oldest: '0.2.0', barred: [] },
  rocketmq: { oldest: '4.9.0', barred: ['5.1.0'] },
};

function producer(
  calls: Readonly<Record<number, number>>,
  { version = '0.2.0', withSlow = true } = {},
): ClientRow {
  const meter = new ClientMeter();
  for (const [durationMs, count] of Object.entries(calls))
    for (let call = 0; call < count; call += 1) meter.record('succeeded', Number(durationMs), 10);
  return {
    cluster: 'default',
    session: 's',
    application: 'web',
    version,
    idc: null,
    topics: ['orders'],
    heardMsAgo: 0,
    measures: { ...meter.read(), ...(!withSlow && { slow: undefined }) },
    perSecond: null,
    problems: [],
    consumer: null,
  };
}

const linesOf = (week: ClientWeek): string[] =>
  week
    .findings(APPLICATIONS)
    .map(({ kind, application, subject, detail }) => `${kind} ${application?.name} ${subject}: ${detail}`);

function linesAfter(...lists: ClientRow[][]): string[] {
  const week = new ClientWeek(RULES);
  for (const [index, list] of lists.entries()) week.noteSessions(list, index * 30_000);
  return linesOf(week);
}

describe("the clients' week", () => {
  it('counts a send over 800 ms once, however often its session is listed, and after it has left', () => {
    const row = producer({ 800: 90, 801: 10 });
    assert.deepEqual(linesAfter([row], [], [row], []), [
      'slowSending shop producer web: 10 % of 100 sends took over 800 ms.',
    ]);
  });

  it('does not name the few slow sends of a failover', () => {
    assert.deepEqual(linesAfter([producer({ 2: 1_000, 3000: 5 })]), []);
  });

  it('counts only what is certainly slow for a client that sends no count', () => {
    const [line] = linesAfter([producer({ 900: 50, 1500: 50 }, { withSlow: false })]);
    assert.match(line ?? '', /50 % of 100 sends/);
  });

  it('forgets after a week', () => {
    const week = new ClientWeek(RULES);
    week.noteSessions([producer({ 900: 5 }, { version: '0.1.9' })], 0);
    assert.deepEqual(
      week.findings(APPLICATIONS).map(({ kind }) => kind),
      ['oldClient', 'slowSending'],
    );
    week.noteSessions([{ ...producer({ 1: 5 }), session: 'next' }], WEEK_MS + 2 * 86_400_000);
    assert.deepEqual(linesOf(week), []);
  });

  it("names RocketMQ's old, barred and slow clients", () => {
    const member = (version: string, handlingMs: number) => ({ version, report: { handlingMs } });
    const members = [member('Java 5.1.0', 20), member('Java 4.10.0', 950), member('GO', 0)];
    const producers = [{ producerGroup: 'shop', version: 'Java 4.8.0' }];
    const week = new ClientWeek(RULES);
    const sample: unknown = {
      cluster: 'default',
      producers,
      traffic: [],
      groups: [{ name: 'counting', members, subscribed: [] }],
    };
    week.noteSample(sample as SetSample, 0);
    assert.deepEqual(linesOf(week), [
      'oldClient shop producer shop: It runs Java 4.8.0; the oldest accepted version is 4.9.0.',
      'barredClient stats consumer group counting: It runs Java 5.1.0, which is barred.',
      'slowHandling stats consumer group counting: Handling took 950 ms on average in its slowest minute.',
    ]);
  });

  it('names an old consumer to its own owner and to the owner of the topic that it reads', () => {
    const groups = [{ name: 'counting', members: [{ version: 'Java 4.8.0' }], subscribed: ['orders'] }];
    const week = new ClientWeek(RULES);
    const sample: unknown = { cluster: 'default', producers: [], traffic: [], groups };
    week.noteSample(sample as SetSample, 0);
    const finding = 'consumer group counting: It runs Java 4.8.0; the oldest accepted version is 4.9.0.';
    assert.deepEqual(linesOf(week), [
      `oldClient stats ${finding}`,
      `oldClient shop ${finding} It uses topic orders.`,
    ]);
  });
});

it("keeps the figures of an application's producer, although another's names have filled the limit", () => {
  const week = new ClientWeek(RULES, () => APPLICATIONS);
  const noisy = { ...producer({}), topics: ['clicks'] };
  const flood = Array.from({ length: WEEKLY_LIMITS.tallies }, (_, number) => ({
    ...noisy,
    application: `p${number}`,
  }));
  week.noteSessions([...flood, producer({}, { version: '0.1.0' })], 0);
  assert.match(linesOf(week).join(), /^oldClient shop producer web/);
});
