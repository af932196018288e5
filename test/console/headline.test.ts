import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { headlineOf } from '../../src/console/headline.ts';
import { storyOfRecord } from '../../src/console/story.ts';
import type { HistoryRecordAnswer } from '../../src/contract/history.ts';
import type { PulseFrame } from '../../src/contract/pulse.ts';
import { frame, group, record, START_MS } from './fixtures.ts';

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

describe('the headline', () => {
  it('calls the brokers well only if the alerts to owners are all that is wrong', () => {
    const alert = {
      cluster: '(tier)',
      group: 'audit',
      code: 'unprovable',
      message: '',
      sinceWallMs: START_MS,
      subject: { kind: 'application', cluster: 'default', application: 'audit' },
    } as const;
    const because = (...reasons: string[]) =>
      said(frame([well], { alerts: [alert], health: { level: 'warning', reasons } }));
    assert.equal(because('backlogTooOld: default/audit'), 'warning: Application audit has an alert.');
    assert.equal(
      because('not current: pollux-a', 'backlogTooOld: default/audit'),
      'warning: Not current: pollux-a.',
    );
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
    const { detail } = headlineOf({ frame: frame([risky]), silentMs: null, stories: [] });
    assert.equal(detail, 'risky without idc-a: No slave is left.');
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
    const during = (...troubles: string[]) =>
      said(frame([group('a', { level: 'warning', troubles })], { idcs }));
    assert.equal(during('degraded', 'slave down: a-2'), 'busy: 1 group does without idc-b.');
    assert.match(during('degraded', 'deviation'), /^warning: a needs a look/);
  });

  it('counts groups that the frame has left out', () => {
    const shown = frame(['a', 'b', 'c', 'd'].map((name) => ({ ...stuck, name })));
    const sums = { ...shown.sums, groups: 2_000, byLevel: { ok: 500, warning: 0, critical: 1_500 } };
    assert.equal(said({ ...shown, sums }), 'critical: a, b and 1,498 more need an operator.');
  });
});
