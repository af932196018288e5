import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { headlineOf } from '../../src/console/headline.ts';
import { storyOfRecord } from '../../src/console/story.ts';
import type { AlertAnswer } from '../../src/contract/alerts.ts';
import type { HistoryRecordAnswer } from '../../src/contract/history.ts';
import type { PulseFrame } from '../../src/contract/pulse.ts';
import { ALERTS } from '../../src/core/alerts/catalogue.ts';
import { frame, group, record, START_MS, server } from './fixtures.ts';

function said(
  now: PulseFrame | null,
  records: readonly HistoryRecordAnswer[] = [],
  silentMs: number | null = null,
): string {
  const { tone, text } = headlineOf({ frame: now, silentMs, stories: records.map(storyOfRecord) });
  return `${tone}: ${text}`;
}

const well = group('well');
const risky = group('risky', { nextFailure: { cost: 'stop', of: 'idc-a', detail: 'No slave is left.' } });
const ailing = group('ailing', { level: 'warning', troubles: ['slave down: ailing-2'] });
const stuck = group('stuck', { level: 'critical', troubles: ['unprovable'], alerts: 1 });
const failing = group('failing', {
  level: 'critical',
  phase: 'fencing',
  move: { recordId: 'r', reason: 'masterLost' },
});

function shown(now: PulseFrame): [text: string, detail: string] {
  const { text, detail } = headlineOf({ frame: now, silentMs: null, stories: [] });
  return [text, detail];
}

const alertOf = (name: string, about: string, subject: AlertAnswer['subject']): AlertAnswer => ({
  id: `${name} ${about}`,
  name,
  severity: 'warning',
  subject,
  code: 'deviation',
  cluster: '(tier)',
  group: about,
  message: '',
  sinceWallMs: START_MS,
});
const ofNode = (name: string) => alertOf(name, 'pollux-b', { kind: 'node', node: 'pollux-b' });
const ofApplication = (name: string, application: string) =>
  alertOf(name, application, { kind: 'application', cluster: 'default', application });

/** A tier whose groups are well, with `total` alerts of which the frame lists these. */
function alerting(alerts: AlertAnswer[], total = alerts.length): PulseFrame {
  const reasons = alerts.map((alert) => `${alert.name}: ${alert.group}`);
  const now = frame([well], { alerts, health: { level: 'warning', reasons } });
  return { ...now, sums: { ...now.sums, alerts: total } };
}

describe('the headline', () => {
  it('calls the brokers well only if the alerts to owners are all that is wrong', () => {
    const gone = ofApplication('consumerGone', 'shop');
    const old = ofApplication('backlogTooOld', 'audit');
    assert.deepEqual(shown(alerting([old])), [
      'Application audit has an alert.',
      `${ALERTS.backlogTooOld.meaning}. The nodes and brokers are well.`,
    ]);
    assert.deepEqual(shown(alerting([ofNode('nodeDiskSlow'), gone, old])), [
      'audit, pollux-b and shop have alerts.',
      `${ALERTS.nodeDiskSlow.meaning} (pollux-b). ${ALERTS.consumerGone.meaning} (shop). There are further alerts.`,
    ]);
    assert.equal(shown(alerting([gone, old]))[0], 'Applications audit and shop have alerts.');
    // The alerts that the frame has no room for may be about anything.
    assert.deepEqual(shown(alerting([old, gone], 30)), [
      'audit, shop and others have alerts.',
      `${ALERTS.backlogTooOld.meaning} (audit). ${ALERTS.consumerGone.meaning} (shop).`,
    ]);
  });

  it("leaves a team's alerts out of the operators' headline", () => {
    const idle = { ...ofApplication('consumerGone', 'shop'), id: 'idle' };
    const onlyOfTeams: PulseFrame = {
      ...alerting([idle], 30),
      teamAlerts: { count: 30, listedIds: ['idle'], levelWithout: 'ok' },
    };
    assert.match(said(onlyOfTeams), /^ok: All well/);
    assert.match(shown(onlyOfTeams)[1], /Teams have 30 alerts of their own/);
    assert.match(
      headlineOf({ frame: onlyOfTeams, silentMs: null, stories: [], isForTeam: true }).text,
      /shop/,
    );
    const teamAlerts = { count: 1, listedIds: ['idle'], levelWithout: 'warning' as const };
    assert.equal(
      said({ ...alerting([ofNode('nodeDiskSlow'), idle]), teamAlerts }),
      'warning: pollux-b has an alert.',
    );
    assert.equal(
      said({ ...alerting([ofApplication('webhookFails', 'audit'), idle]), teamAlerts }),
      'warning: Application audit has an alert.',
    );
  });

  it('shows every alert by its meaning, and never by its name', () => {
    for (const [name, { meaning }] of Object.entries(ALERTS)) {
      assert.deepEqual(shown(alerting([ofNode(name)])), ['pollux-b has an alert.', `${meaning}.`]);
      const [text] = shown(frame([group('a', { level: 'warning', troubles: [name] })]));
      assert.ok(text.includes(meaning.slice(1)), text);
      assert.doesNotMatch(text, /\([a-z](?:[A-Z]|ocketMQ)/, 'a name or an acronym keeps its capital');
    }
    assert.equal(shown(alerting([ofNode('ofLaterRelease')]))[1], 'Of later release.');
  });

  it('says in words what is wrong with a node', () => {
    const health = {
      state: 'partlyCut',
      detail: '',
      heardMsAgo: 0,
      restartedMsAgo: null,
      version: null,
      lagEntries: 0,
    };
    const nodes = frame([]).nodes.map((node) => (node.name === 'pollux-b' ? { ...node, health } : node));
    assert.equal(said(frame([well], { nodes })), 'warning: Node pollux-b cannot reach every other node.');
  });

  it('names a group whose automatic failover is stopped', () => {
    const scope = { kind: 'group', cluster: 'default', group: 'well' } as const;
    const stops = [{ scope, by: 'eve', reason: '', sinceWallMs: START_MS, untilWallMs: null }];
    assert.deepEqual(shown({ ...alerting([]), stops }), [
      'Automatic failover is stopped for well.',
      'eve has stopped it.',
    ]);
  });

  it('tells the most urgent thing', () => {
    assert.equal(said(frame([well, risky, ailing, stuck, failing])), 'critical: failing is failing over.');
    assert.equal(said(frame([well, risky, ailing, stuck])), 'critical: stuck needs an operator.');
    assert.equal(said(frame([well, risky, ailing])), 'warning: ailing needs a look (slave down: ailing-2).');
    assert.equal(said(frame([well, risky])), 'ok: All well, but one more failure would stop 1 group.');
    assert.equal(said(frame([well])), 'ok: All well. Any one site may be lost.');
    assert.equal(said(frame([])), 'quiet: The tier is ready. It has no broker groups yet.');
  });

  it('names the failure that a risk depends on, so that nobody takes it for the present', () => {
    assert.equal(shown(frame([risky]))[1], 'If idc-a were lost, risky would stop taking writes.');
    for (const kind of ['redis', 'rocketmq'] as const) {
      const nextFailure = { cost: 'stop', of: 'ailing-3', detail: 'The master refuses messages.' } as const;
      assert.deepEqual(shown(frame([{ ...ailing, kind, nextFailure }])), [
        'ailing needs a look (slave down: ailing-2).',
        'If ailing-3 were lost, ailing would stop taking writes.',
      ]);
    }
    const lossy = {
      ...ailing,
      nextFailure: { cost: 'loss', of: 'idc-a', detail: 'Writes are lost.' },
    } as const;
    assert.deepEqual(shown(frame([lossy, { ...ailing, name: 'other' }])), [
      'ailing and other need a look.',
      'ailing: slave down: ailing-2. If idc-a were lost, ailing could lose acknowledged writes.',
    ]);
  });

  it('never calls a tier well that it cannot see', () => {
    assert.equal(said(frame([well]), [], 5_000), 'critical: No node answers.');
    assert.equal(said(null, [], 5_000), 'critical: No node answers.');
    assert.match(said(frame([well], { stale: true })), /^critical: pollux-a hears no leader/);
  });

  it('promises that a site may be lost only where that is known', () => {
    assert.equal(said(frame([group('watched', { nextFailure: null })])), 'ok: All well.');
    assert.equal(said(frame([well], { nodes: frame([]).nodes.slice(0, 1) })), 'ok: All well.');
  });

  it('tells of a failover for a while, and never hides a loss behind a later one', () => {
    const lossless = 'orders failed over in 76 ms. Nothing that was acknowledged was lost.';
    assert.equal(said(frame([ailing]), [record()]), `warning: ${lossless}`);
    assert.match(said(frame([well], { wallMs: START_MS + 600_000 }), [record()]), /All well/);
    const lossy = record({ id: 'r-0', group: 'cache', loss: { predictedBytes: '9', measuredBytes: '9' } });
    assert.equal(
      said(frame([well]), [record(), lossy]),
      'warning: cache failed over in 76 ms. At most 9 B of writes were lost.',
    );
  });

  it('raises no alarm for a planned move', () => {
    const moving = group('orders', {
      level: 'critical',
      phase: 'fencing',
      move: { recordId: 'r', reason: 'switchover' },
    });
    assert.equal(
      said(frame([moving], { health: { level: 'critical', reasons: ['fencing'] } })),
      'busy: orders moves its master.',
    );
  });

  it('takes the absence of an evacuated IDC as planned, and any other trouble as trouble', () => {
    const idcs = frame([]).idcs.map((idc) =>
      idc.name === 'idc-b' ? { ...idc, state: 'drained' as const } : idc,
    );
    const servers = [server('a-1', 'idc-a', { role: 'master' }), server('a-2', 'idc-b', { state: 'down' })];
    const during = (...troubles: string[]) =>
      said(frame([group('a', { level: 'warning', troubles, servers })], { idcs }));
    for (const wording of ['slave down: a-2', 'a-2 does not answer']) {
      assert.equal(during('degraded', wording), 'busy: 1 group does without idc-b.');
      assert.match(during('degraded', wording, 'serverAltered'), /^warning: a needs a look/);
    }
    servers[1] = server('a-2', 'idc-b', { lagMs: 60_000 });
    assert.equal(during('slave lags: a-2'), 'busy: 1 group does without idc-b.');
    servers[1] = server('a-2', 'idc-b');
    assert.match(during('serverAltered'), /^warning: a needs a look/);
  });

  it('counts groups that the frame has left out', () => {
    const shown = frame(['a', 'b', 'c', 'd'].map((name) => ({ ...stuck, name })));
    const sums = { ...shown.sums, groups: 2_000, byLevel: { ok: 500, warning: 0, critical: 1_500 } };
    assert.equal(said({ ...shown, sums }), 'critical: a, b and 1,498 more need an operator.');
  });
});

it('names a lost IDC before the groups that it has stopped', () => {
  const now = frame([stuck]);
  const idcs = now.idcs.map((idc) => ({ ...idc, lost: idc.name === 'idc-a' }));
  assert.equal(said({ ...now, idcs }), 'critical: idc-a is lost. stuck needs an operator.');
});
