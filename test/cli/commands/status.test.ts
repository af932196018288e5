/** `pollux status`, word for word. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StatusAnswer } from '../../../src/contract/status.ts';
import { withCause } from '../../../src/core/alerts/board.ts';
import { aboutGroup, aboutIdc } from '../../../src/core/alerts/subject.ts';
import { parseGroupKey, siteName } from '../../../src/core/primitives/identifiers.ts';
import { alertAnswer } from '../../../src/http/endpoints/alerts.ts';
import { sampleReport } from '../../reports/sample-report.ts';
import { type FakeAnswer, json, startFakeNode } from '../../sdk/fake-node.ts';
import { alertOf } from '../../support/alerts.ts';
import { detail, drillSummary, summary } from '../fixtures.ts';
import { lines, runAgainst, runLine } from '../run-against.ts';

const up = { state: 'up', detail: '', heardMsAgo: 0, restartedMsAgo: null, version: '1.2.3' };
const server = {
  ...up,
  cluster: 'default',
  group: 'orders-a',
  id: 'orders-a-2',
  site: 'idc-b',
  address: '127.0.0.1:7102',
  role: 'slave',
  lagBytes: '14',
  restartedMsAgo: 9_000,
};

const status: StatusAnswer = {
  health: { level: 'warning', reasons: ['nodeSilent: node-w'] },
  servers: [server],
  leftOut: { servers: 0, alerts: 0 },
  securityGaps: [],
  rocketmqAccess: null,
  tierId: 'tier-1',
  node: {
    node: 'node-a',
    site: 'idc-a',
    version: '1.2.3',
    role: 'leader',
    term: 4,
    leader: 'node-a',
    commitIndex: 20,
    appliedIndex: 20,
    lastIndex: 21,
    snapshotIndex: 0,
    leaderHeardMsAgo: 0,
  },
  stale: false,
  nodes: [
    {
      name: 'node-a',
      site: 'idc-a',
      siteKind: 'idc',
      httpUrl: 'http://127.0.0.1:7400',
      self: true,
      leader: true,
      health: { ...up, lagEntries: 0 },
    },
    {
      name: 'node-w',
      site: 'witness',
      siteKind: 'witness',
      httpUrl: 'http://127.0.0.1:7402',
      self: false,
      leader: false,
      health: { ...up, state: 'silent', heardMsAgo: 4_200, lagEntries: null },
    },
  ],
  sites: [],
  idcs: [
    { name: 'idc-a', state: 'draining', masters: 1 },
    { name: 'idc-b', state: 'active', masters: 0 },
  ],
  drill: drillSummary,
  groups: [summary],
  counts: { groups: 1, topics: 2, consumerGroups: 0 },
  recovery: { fencing: 0, promoting: 0, withoutMaster: 0, degraded: 0, replicasOutside: 0, resyncing: 0 },
  brokerSets: { count: 0, withoutMaster: 0, degraded: 0 },
  alerts: detail.alerts,
  stops: [
    {
      scope: { kind: 'group', cluster: 'default', group: 'orders-a' },
      by: 'operator',
      reason: 'drill',
      sinceWallMs: Date.UTC(2030, 0, 2),
      untilWallMs: null,
    },
  ],
};

test('pollux status prints the tier on one page', async () => {
  const said = await runAgainst(() => json(status), ['status']);
  assert.equal(said.exit, 0, said.stderr);
  assert.equal(
    said.stdout,
    lines(
      'health:       WARNING - nodeSilent: node-w',
      'tier:         tier-1',
      'answered by:  node-a (idc-a, leader) at http://node/',
      'leader:       node-a, term 4',
      'current:      yes',
      'log:          applied 20, committed 20, last 21',
      'recovery:     none under way',
      'holds:        1 group, 2 topics, 0 consumer groups',
      '',
      'NODES',
      'NODE    SITE     KIND     HTTP                   ROLE    STATE   HEARD      LAG        VERSION  NOTE',
      'node-a  idc-a    idc      http://127.0.0.1:7400  leader  up      0 ms ago   0 entries  1.2.3    -',
      'node-w  witness  witness  http://127.0.0.1:7402  -       silent  4.2 s ago  -          1.2.3    -',
      '',
      'IDCS',
      'IDC    STATE     MASTERS',
      'idc-a  draining  1',
      'idc-b  active    0',
      '',
      'NEWEST DRILL',
      'evacuation of idc-a by operator: running, waiting 1, moved 1 (drill-1)',
      '',
      'BROKER GROUPS',
      'GROUP             KIND   PHASE   EPOCH  MASTER                              POLICY     ON SHORTAGE  WAIT  REPLICAS  AUTOMATIC',
      'default/orders-a  redis  active  3      orders-a-1 (idc-a, 127.0.0.1:7101)  cross-idc  degrade      1     2         on',
      '',
      'SERVERS',
      'SERVER      GROUP             SITE   ADDRESS         ROLE   STATE  HEARD     LAG   VERSION  NOTE',
      'orders-a-2  default/orders-a  idc-b  127.0.0.1:7102  slave  up     0 ms ago  14 B  1.2.3    restarted 9.0 s ago',
      '',
      'AUTOMATIC ACTION',
      'STOPPED                 SINCE                     UNTIL         BY        REASON',
      'group default/orders-a  2030-01-02 00:00:00.000Z  until lifted  operator  drill',
      "'pollux automation resume' with --all, --idc or --group lifts a stop",
      '',
      'NEEDS AN OPERATOR',
      '! default/orders-a held since 2030-01-02 03:04:05.000Z (warning)',
      '  Repair the cause that the alert names, often a network fault between the nodes and the master.',
      '  orders-a-2 still receives from its master',
    ),
  );
});

test('pollux status says how far the tier is with groups that lost something', async () => {
  const recovery = {
    fencing: 40,
    promoting: 3,
    withoutMaster: 44,
    degraded: 12,
    replicasOutside: 17,
    resyncing: 8,
  };
  const said = await runAgainst(() => json({ ...status, recovery }), ['status']);
  assert.match(
    said.stdout,
    /^recovery: +40 fencing, 3 promoting, 1 without a master, 12 degraded, 17 replicas outside of their sync set, 8 replicas in a full resync; 'pollux group show GROUP'/m,
  );
});

test('pollux status counts RocketMQ broker sets where there are any', async () => {
  const brokerSets = { count: 40, withoutMaster: 1, degraded: 3 };
  const said = await runAgainst(() => json({ ...status, brokerSets }), ['status']);
  assert.match(said.stdout, /^broker sets: +40, 1 without a master, 3 degraded$/m);
});

test('pollux alerts names the alerts, filters them, and is not green without any', async () => {
  const common = { cluster: 'default', group: 'orders-a', message: 'Do this.', sinceWallMs: 0 };
  const subject = { kind: 'topic', topic: 'orders' } as const;
  const alerts = [
    { ...common, id: '1', code: 'deviation', name: 'messagesDropped', severity: 'critical', subject },
    {
      ...common,
      id: '2',
      code: 'deviation',
      name: 'noAnswer',
      severity: 'warning',
      subject: { kind: 'group' },
    },
  ];
  const ask = (answer: object, ...line: string[]) =>
    runAgainst(() => json({ ...status, ...answer }), ['alerts', ...line]);
  const { stdout } = await ask({ alerts });
  assert.match(
    stdout,
    /^! default\/orders-a messagesDropped since .* \(critical, topic orders\)\n {2}Tell the owners .*\n {2}Do this.$/m,
  );
  assert.match(stdout, /^! default\/orders-a noAnswer since .* \(warning\)$/m);
  const critical = JSON.parse((await ask({ alerts }, '--severity', 'critical', '--json')).stdout);
  assert.deepEqual(critical.alerts, [alerts[0]]);
  assert.match((await ask({ alerts: [] })).stdout, /^no alerts\nthe tier's health is warning: nodeSilent/);
});

test('--check prints one line, and ends as a monitoring plugin does', async () => {
  for (const [health, exit, line] of [
    [{ level: 'ok', reasons: [] }, 0, /^OK - all nodes and servers are up\n$/],
    [status.health, 1, /^WARNING - nodeSilent: node-w\n$/],
    [{ level: 'critical', reasons: ['a\nb', 'c'] }, 2, /^CRITICAL - a.+b; c\n$/],
  ] as const) {
    const said = await runAgainst(() => json({ ...status, health }), ['status', '--check']);
    assert.deepEqual([said.exit, said.stderr], [exit, '']);
    assert.match(said.stdout, line);
  }
  const nobody = await runLine(['status', '--check'], { fetch: () => Promise.reject(new Error('gone')) });
  assert.deepEqual([nobody.exit, nobody.stdout], [3, 'UNKNOWN - no node gave its status\n']);
});

test("--ignore-owners judges the tier without its owners' alerts, if it has any", async () => {
  const owned = { ...status, healthWithoutOwners: { level: 'ok', reasons: [] } };
  const exitOf = async (answer: object, ...options: string[]) =>
    (await runAgainst(() => json(answer), ['status', '--check', ...options])).exit;
  assert.deepEqual(
    [await exitOf(owned), await exitOf(owned, '--ignore-owners'), await exitOf(status, '--ignore-owners')],
    [1, 0, 1],
  );
});

async function answerAmong(...answers: readonly FakeAnswer[]): Promise<StatusAnswer> {
  const nodes = await Promise.all(answers.map((answer) => startFakeNode(() => answer)));
  const env = { POLLUX_NODES: nodes.map(({ url }) => url).join() };
  const { stdout } = await runLine(['status', '--json', '--timeout', '600'], { env });
  await Promise.all(nodes.map((node) => node.stop()));
  return JSON.parse(stdout);
}

test('a frozen node is not waited for, and a stale answer is the last resort', {
  timeout: 120_000,
}, async () => {
  const stale = json({ ...status, stale: true });
  assert.equal((await answerAmong({ kind: 'silence' }, json(status))).stale, false);
  assert.equal((await answerAmong({ kind: 'silence' }, stale, { kind: 'silence' })).stale, true);
  const fetch = async (url: unknown) => Response.json({ ...status, stale: String(url).includes(':7401') });
  const said = await runLine(['status'], {
    fetch,
    env: { POLLUX_NODES: 'http://127.0.0.1:7401,http://127.0.0.1:7402' },
  });
  assert.match(said.stdout, /^current: +yes$/m);
});

const manyGroups = (troubled: NonNullable<StatusAnswer['servers']>): StatusAnswer => ({
  ...status,
  groups: Array(10_000).fill(summary),
  servers: [...troubled, ...Array(3_000 - troubled.length).fill(server)],
  leftOut: { servers: 27_000, alerts: 0 },
});

test('many healthy groups are shown as sums, with the commands for the rest', async () => {
  const { stdout } = await runAgainst(() => json(manyGroups([])), ['status']);
  const sums = lines(
    'BROKER GROUPS',
    '10000 active',
    "'pollux group list' lists all groups of a cluster",
    '',
    'SERVERS',
    '30000 up',
    "'pollux group show GROUP' shows the servers of one",
  );
  assert.ok(stdout.includes(sums), stdout);
});

test('of many groups, servers and alerts only the worst get a row', async () => {
  const down = { ...server, state: 'down' };
  const large = manyGroups([...Array(25).fill(down), { ...server, role: 'outside' }]);
  large.groups.splice(-2, 2, { ...summary, degraded: true }, { ...summary, name: 'last', master: null });
  large.alerts = Array(30).fill(status.alerts[0]);
  const { stdout } = await runAgainst(() => json(large), ['status']);
  assert.match(
    stdout,
    /^1 without a master, 1 degraded, 9998 active\nGROUP .*\ndefault\/last .*\n.*degraded.*\n'/m,
  );
  assert.match(stdout, /^25 down, 1 outside of the sync set, 29974 up\nSERVER .*\n(.* down .*\n){10}'/m);
  assert.match(stdout, /^and 20 more: pollux alerts$/m);
  const allDown = await runAgainst(() => json(manyGroups(Array(3_000).fill(down))), ['status']);
  assert.match(allDown.stdout, /^3000 down, 27000 not listed$/m);
});

test('a rotation under way stands in place of the newest drill, with the commands that act on it', async () => {
  const shown = async (changes: Parameters<typeof sampleReport>[0]): Promise<string> =>
    (await runAgainst(() => json({ ...status, rotation: sampleReport(changes) }), ['status'])).stdout;
  assert.match(
    await shown({ state: 'paused', endedWallMs: null, headline: 'Paused by anna:\nlunch.' }),
    /\nROTATION\nrotation-1 by anna: paused\nPaused by anna:\\nlunch\.\n.*'pollux drill resume'.*\n\nBROKER GROUPS/,
  );
  assert.doesNotMatch(await shown({}), /ROTATION/);
});

test('a lost IDC is not called active, and its consequences stand beneath its alert', async () => {
  const cause = alertOf('idcLost', aboutIdc(siteName('idc-a')), 'It is lost.');
  const about = (name: string) => aboutGroup(parseGroupKey(`default/${name}`));
  const alerts = [
    cause,
    alertOf('masterFull', about('other'), 'It is full.'),
    withCause(alertOf('shortage', about('paid'), 'Writes wait.'), cause.id),
    ...['a', 'b', 'c', 'd'].map((name) => withCause(alertOf('degraded', about(name), 'One copy.'), cause.id)),
  ];
  const idcs = [{ name: 'idc-a', state: 'active', lost: true, masters: 0 }];
  const answer = () => json({ ...status, idcs, alerts: alerts.map(alertAnswer) });
  const { stdout } = await runAgainst(answer, ['status']);
  assert.match(stdout, /^idc-a +lost /m);
  assert.match(stdout, /^! IDC idc-a idcLost .*\n.*\n {2}It is lost\.\n {4}! default\/paid shortage /m);
  assert.match(
    stdout,
    /^ {4}degraded \(warning\): default\/a, default\/b, default\/c and 1 more\n! default\/other /m,
  );
  const listed = await runAgainst(answer, ['alerts']);
  assert.equal(listed.stdout.match(/^ {4}! /gm)?.length, 5);
});

test('values of a later release are shown as text, and an unknown level fails the check', async () => {
  const later = {
    ...status,
    health: { level: 'fragile', reasons: ['drifting'] },
    groups: [{ ...summary, kind: 'valkey', phase: { kind: 'resharding' } }],
    alerts: status.alerts.map((alert) => ({ ...alert, severity: 'urgent' })),
    stops: status.stops.map((stop) => ({ ...stop, scope: { kind: 'rack' } })),
  };
  const said = await runAgainst(() => json(later), ['status']);
  assert.equal(said.exit, 0, said.stderr);
  for (const shown of [/FRAGILE - drifting/, /valkey +resharding/, /\(urgent/, /^rack /m])
    assert.match(said.stdout, shown);
  assert.equal((await runAgainst(() => json(later), ['status', '--check'])).exit, 3);
});

test('a refusal with an unknown code is printed, and its exit code does not promise that nothing was changed', async () => {
  const error = { code: 'quotaSpent', message: 'The quota is spent.' };
  const said = await runAgainst(() => json({ error }, 409), ['status']);
  assert.equal(said.exit, 4);
  assert.match(said.stderr, /quotaSpent: The quota is spent\./);
});
