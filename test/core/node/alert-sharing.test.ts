/** Alerts on the followers, and through a change of leader. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Alert } from '../../../src/core/alerts/board.ts';
import { RECHECK_MS } from '../../../src/core/alerts/catalogue.ts';
import { type AlertSubject, SUBJECT_KINDS } from '../../../src/core/alerts/subject.ts';
import type { PeerMessage } from '../../../src/core/node/ports.ts';
import { type NodeName, nodeName, siteName, term } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../src/platform/peers/codec.ts';
import { adoptedGroup, type GroupTier, KEY } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

/** Leaves out `idcLost`, which is rightly new if the lost leader was all that its IDC had left. */
const shownAt = ({ tier }: GroupTier, node: NodeName): string[] =>
  tier
    .loop(node)
    .alerts()
    .filter(({ name }) => name !== 'idcLost')
    .map(({ id, sinceWallMs }) => `${id} since ${sinceWallMs}`)
    .sort();

/** Ends the leader, and runs on. Returns the survivors; `look` is called for each of them ten times a second. */
function loseLeader(
  group: GroupTier,
  forMs: number,
  look: (node: NodeName) => void = () => undefined,
): NodeName[] {
  const { leader, others, tier } = group;
  tier.alertEvents.length = 0;
  tier.crash(leader);
  for (let passedMs = 0; passedMs < forMs; passedMs += 100) {
    tier.run(100);
    for (const node of others) look(node);
  }
  return others;
}

for (const [what, dead, names] of [
  ['a dead slave', [B1], ['degraded', 'noAnswer']],
  ['a master without a provable successor', [A2, B1, M], ['unprovable']],
] as const)
  test(`the alerts about ${what} pass a change of leader without an event or a gap`, () => {
    const group = adoptedGroup({ policy: 'cross-idc', onShortage: 'degrade' });
    for (const id of dead) group.servers.kill(id);
    group.tier.run(10_000);
    const before = shownAt(group, group.leader);
    for (const name of names)
      assert.ok(
        before.some((line) => line.startsWith(`${name}/`)),
        before.join(),
      );
    loseLeader(group, 3 * RECHECK_MS, (node) => assert.deepEqual(shownAt(group, node), before));
    assert.deepEqual(
      group.tier.alertEvents.filter((event) => !event.includes('idcLost')),
      [],
    );
  });

test('writes that wait stay an alert through a change of leader, until the slave is back', () => {
  const group = adoptedGroup({ policy: 'cross-idc', onShortage: 'block' });
  group.servers.kill(B1);
  group.until(() => group.alerts.includes('shortage'), 'the shortage');
  group.tier.run(1_000);
  loseLeader(group, 40_000, (node) => assert.match(shownAt(group, node).join(), /shortage\/group/));
  group.servers.restart(B1);
  group.until(() => !group.alerts.includes('shortage'), 'its end', 5_000);
});

test('an alert whose cause ends during the election is cleared once on every node', () => {
  const group = adoptedGroup({ policy: 'any-one' });
  group.servers.kill(B1);
  group.tier.run(10_000);
  group.servers.restart(B1);
  // The witness may win the election and hand over. Each new leader checks the inherited alerts anew.
  const survivors = loseLeader(group, 2 * RECHECK_MS + 5_000);
  assert.deepEqual(
    group.tier.alertEvents.toSorted(),
    survivors.map((node) => `${node} alertCleared noAnswer/server/${KEY}/${B1}`).sort(),
  );
});

test('followers get more alerts than one message holds, and each is raised and cleared once', () => {
  const group = adoptedGroup();
  const { tier, leader } = group;
  const follower = tier.follower();
  tier.onSend = (_, message) => assert.ok(decodePeerMessage(Buffer.concat(encodePeerMessage(message))).ok);
  const count = 3 * LIMITS.alertsShared;
  for (const kept of [count, count - 100, 0]) {
    const alerts = Array.from({ length: kept }, (_, at) => ({
      name: 'retentionNearLimit' as const,
      subject: { kind: 'topic', group: KEY, topic: `t${at}` } as const,
      message: '',
    }));
    assert.ok(group.ask({ type: 'streamAlerts', group: KEY, alerts }).ok);
    tier.run(4_000);
    assert.equal(shownAt(group, leader).length, kept);
    assert.deepEqual(shownAt(group, follower), shownAt(group, leader));
  }
  assert.equal(tier.alertEvents.filter((line) => line.startsWith(follower)).length, 2 * count);
});

test("a follower has the cause of a backlog's alert", () => {
  const group = adoptedGroup();
  const { tier } = group;
  const subject = { kind: 'application', application: 'main/shop', consumerGroup: 'billing' } as const;
  const alerts = [{ name: 'consumerGone', subject, message: '', backlogCause: 'noReader' }] as const;
  tier.onSend = (_, message) => assert.ok(decodePeerMessage(Buffer.concat(encodePeerMessage(message))).ok);
  assert.ok(group.ask({ type: 'sampledAlerts', names: ['consumerGone'], alerts }).ok);
  tier.run(1_000);
  assert.deepEqual(
    tier
      .loop(tier.follower())
      .alerts()
      .map(({ backlogCause }) => backlogCause),
    ['noReader'],
  );
});

test('the alerts of a released leader get names, subjects and severities', () => {
  const { tier, leader } = adoptedGroup();
  const follower = tier.follower();
  const common = { group: KEY, message: '', sinceWallMs: 1 };
  const alerts = [
    { ...common, code: 'shortage', replica: null },
    { ...common, code: 'deviation', replica: null },
    { ...common, code: 'deviation', cause: 'noAnswer', replica: B1 },
  ] as const;
  const message = { type: 'alerts', term: term(tier.loop(leader).status(tier.now).term), alerts } as const;
  tier.input(follower, { kind: 'peer', from: leader, message: { kind: 'coordinator', message } });
  assert.deepEqual(
    tier
      .loop(follower)
      .alerts()
      .map(({ id, severity }) => `${id} ${severity}`),
    [
      `shortage/group/${KEY} critical`,
      `serverAltered/group/${KEY} warning`,
      `noAnswer/server/${KEY}/${B1} warning`,
    ],
  );
});

/** The alerts of a follower that has read these alerts of its leader from the wire. */
function mirrored(alerts: readonly object[]): readonly Alert[] {
  const { tier, leader } = adoptedGroup();
  const follower = tier.follower();
  const message = { type: 'alerts', term: tier.loop(leader).status(tier.now).term, alerts };
  const sent = { kind: 'coordinator', message } as unknown as PeerMessage;
  const decoded = decodePeerMessage(Buffer.concat(encodePeerMessage(sent)));
  assert.ok(decoded.ok);
  tier.input(follower, { kind: 'peer', from: leader, message: decoded.message });
  return tier.loop(follower).alerts();
}

const SHORTAGE = { group: KEY, code: 'shortage', replica: null, message: '', sinceWallMs: 1 };

test('a follower replaces a severity, a kind of subject and a cause that only a later release knows', () => {
  const later = { severity: 'emergency', subject: { kind: 'rack', rack: 'r7' }, backlogCause: 'throttled' };
  assert.deepEqual(
    mirrored([{ ...SHORTAGE, ...later }]).map(({ severity, subject, backlogCause }) => ({
      severity,
      subject,
      backlogCause,
    })),
    [{ severity: 'critical', subject: { kind: 'group', group: KEY }, backlogCause: undefined }],
  );
});

test('a follower keeps every form of subject, the severity and the cause that this release knows', () => {
  const application = { kind: 'application', application: 'main/shop' } as const;
  const subjects: readonly AlertSubject[] = [
    { kind: 'idc', idc: siteName('idc-a') },
    { kind: 'node', node: nodeName('a') },
    { kind: 'group', group: KEY },
    { kind: 'server', group: KEY, server: B1 },
    { kind: 'brokerSet', group: KEY },
    { kind: 'topic', group: KEY, topic: 'orders' },
    { kind: 'consumerGroup', group: KEY, topic: 'orders', consumerGroup: 'billing' },
    application,
    { ...application, topic: 'orders' },
    { ...application, consumerGroup: 'billing' },
    { ...application, topic: 'orders', consumerGroup: 'billing' },
  ];
  assert.deepEqual([...new Set(subjects.map(({ kind }) => kind))], SUBJECT_KINDS);
  const known = subjects.map((subject) => ({ subject, severity: 'notice', backlogCause: 'noReader' }));
  assert.deepEqual(
    mirrored(known.map((fields) => ({ ...SHORTAGE, ...fields }))).map(
      ({ subject, severity, backlogCause }) => ({ subject, severity, backlogCause }),
    ),
    known,
  );
});
