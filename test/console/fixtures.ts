/** Frames and records for the pure parts of the console. */
import type { HistoryRecordAnswer } from '../../src/contract/history.ts';
import type { PulseFrame, PulseGroup, PulseServer } from '../../src/contract/pulse.ts';

export const START_MS = 1_800_000_000_000;

export const server = (id: string, site: string | null, changes: Partial<PulseServer> = {}): PulseServer => ({
  id,
  site,
  address: '10.0.0.1:6379',
  role: 'slave',
  state: 'up',
  detail: '',
  offset: '100',
  lagBytes: '0',
  lagMs: 0,
  ...changes,
});

export const group = (name: string, changes: Partial<PulseGroup> = {}): PulseGroup => ({
  kind: 'redis',
  cluster: 'default',
  name,
  owner: '',
  level: 'ok',
  troubles: [],
  phase: 'active',
  move: null,
  steering: 'managed',
  epoch: 1,
  policy: 'cross-idc',
  waitCount: 1,
  degraded: false,
  automaticStopped: false,
  coolingDownUntilWallMs: null,
  writtenBytesPerSecond: 0,
  alerts: 0,
  servers: [server(`${name}-1`, 'idc-a', { role: 'master' }), server(`${name}-2`, 'idc-b')],
  nextFailure: { cost: 'nothing', of: null, detail: '' },
  ...changes,
});

export function frame(groups: readonly PulseGroup[], changes: Partial<PulseFrame> = {}): PulseFrame {
  const count = (is: (one: PulseGroup) => boolean): number => groups.filter(is).length;
  const atLevel = (level: string): number => count((one) => one.level === level);
  const costing = (cost: string | undefined): number => count((one) => one.nextFailure?.cost === cost);
  return {
    type: 'frame',
    wallMs: START_MS,
    node: 'pollux-a',
    leader: 'pollux-a',
    stale: false,
    appliedIndex: 1,
    health: { level: 'ok', reasons: [] },
    nodes: (['idc-a', 'idc-b', 'witness'] as const).map((site, at) => ({
      name: `pollux-${'abw'[at]}`,
      site,
      siteKind: site === 'witness' ? 'witness' : 'idc',
      httpUrl: 'http://127.0.0.1:7400',
      self: at === 0,
      leader: at === 0,
    })),
    idcs: ['idc-a', 'idc-b'].map((name) => ({
      name,
      state: 'active',
      masters: 1,
      writtenBytesPerSecond: 5,
      unmeasuredMasters: 0,
    })),
    sums: {
      groups: groups.length,
      byKind: { redis: groups.length, http: 0, rocketmq: 0 },
      byLevel: { ok: atLevel('ok'), warning: atLevel('warning'), critical: atLevel('critical') },
      byNextFailure: {
        nothing: costing('nothing'),
        stop: costing('stop'),
        loss: costing('loss'),
        unknown: costing(undefined),
      },
      moving: count(({ move }) => move !== null),
      servers: 2 * groups.length,
      serversInTrouble: 0,
      topics: 1,
      alerts: 0,
      stops: 0,
    },
    links: [],
    groups: [...groups],
    asked: [],
    alerts: [],
    stops: [],
    drill: null,
    rotation: null,
    ...changes,
  };
}

export const step = (name: string, atMs: number, detail = '') => ({
  step: name,
  wallMs: START_MS + atMs,
  detail,
});

export const candidate = (
  replica: string,
  site: string,
  offset: string | null,
  chosen = false,
  detail = '',
) => ({ replica, site, offset, epoch: 1, chosen, detail }) as const;

export const record = (changes: Partial<HistoryRecordAnswer> = {}): HistoryRecordAnswer => ({
  id: 'record-1',
  cluster: 'default',
  group: 'orders',
  reason: 'masterLost',
  epoch: 2,
  by: 'pollux',
  from: 'orders-1',
  to: 'orders-2',
  outcome: 'completed',
  tail: null,
  loss: { predictedBytes: '0', measuredBytes: null },
  evidence: [
    { node: 'pollux-a', site: 'idc-a', verdict: 'dead', detail: 'suspected', wallMs: START_MS },
    { node: 'pollux-a', site: 'idc-a', verdict: 'dead', detail: 'refuses', wallMs: START_MS + 7 },
    { node: 'pollux-b', site: 'idc-b', verdict: 'dead', detail: 'refuses too', wallMs: START_MS + 19 },
  ],
  steps: [step('fencing', 19), step('promoting', 57), step('active', 76), step('oldMasterFenced', 1_800)],
  candidates: [
    candidate('orders-2', 'idc-a', '500', true),
    candidate('orders-3', 'idc-b', '380'),
    candidate('orders-1', 'idc-a', null),
  ],
  ...changes,
});
