/**
 * The shipped forecasts, run by the real `promtool` on synthetic weeks. In each history of the leader's metrics, the
 * leader changes twice.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import { long } from '../support/long.ts';
import {
  assertForecasts,
  type Curve,
  during,
  HOUR,
  ofLeader,
  RULE_INTERVAL,
  rhythm,
  series,
} from './forecast-history.ts';
import { forecastGroups } from './observe-queries.ts';

const TUESDAY_NOON = 15.5;

const steady = (day: number): number => 300 * rhythm(day);
/** It peaks at 455 on TUESDAY_NOON, and passes 900 at noon on day 60, which is 45 days later. */
const growing = (day: number): number => steady(day) + 10 * day;

const memory = (group: string, used: Curve, limit: Curve = () => 1_000) => [
  ...ofLeader('pollux_master_memory_used_bytes', { group }, used),
  ...ofLeader('pollux_master_memory_limit_bytes', { group }, limit),
];
const topic = (name: string, rate: Curve, cluster = 'main') =>
  ofLeader('pollux_topic_written_per_second', { broker_cluster: cluster, topic: name }, rate);

const daysLeft = (group: string): string => `pollux:forecast:days_left{group="${group}"}`;
const growth = (group: string): string => `pollux:forecast:growth_per_week{group="${group}"}`;
const error = (group: string): string => `pollux:forecast:error_ratio{group="${group}"}`;
const unusual = (name: string, cluster = 'main'): string =>
  `pollux:traffic:unusual{broker_cluster="${cluster}", topic="${name}"}`;

test('no forecast can page, and the rules run at the interval of these tests', () => {
  // `forecastGroups` refuses an alerting rule.
  for (const { interval } of forecastGroups()) assert.equal(interval, RULE_INTERVAL);
});

test('memory and disk are full when the trend of their peaks reaches the limit', () => {
  const history = [
    ...memory('growing', growing),
    ...memory('steady', steady),
    ...ofLeader('pollux_master_disk_used_ratio', { group: 'disk' }, (day) => 0.4 + day / 100),
  ];
  assertForecasts(history, [
    [13.75, '{__name__=~"pollux:forecast:.*"}', null],
    [TUESDAY_NOON, 'pollux:usage:limit{group="growing"}', 1_000 * SDK_LIMITS.memory.fullShare],
    [TUESDAY_NOON, growth('growing'), 70],
    [TUESDAY_NOON, daysLeft('growing'), 44.5],
    [TUESDAY_NOON, growth('steady'), 0],
    [TUESDAY_NOON, daysLeft('steady'), 90],
    [TUESDAY_NOON, daysLeft('disk'), 29.5],
  ]);
});

test('a weekly peak that grows is a trend, and one that has grown once is not', () => {
  const weekly = (peakOn: (day: number) => number) => (day: number) =>
    Math.floor(day) % 7 === 6 ? peakOn(Math.floor(day)) : 200;
  const history = [
    ...memory(
      'weekly',
      weekly((day) => 260 + 30 * day),
    ),
    ...memory(
      'once',
      weekly((day) => (day < 20 ? 440 : 860)),
    ),
  ];
  assertForecasts(history, [
    [21.5, growth('weekly'), 210],
    [21.5, daysLeft('weekly'), [1, 2]],
    [21.5, growth('once'), 0],
  ]);
});

test('an IDC is compared with the writes of both, through a failover', long('governance'), () => {
  const shareOfA = (day: number): number => (day < TUESDAY_NOON - 0.1 * HOUR ? 0.6 : 0);
  const node = (instance: string, isCurrent: Curve, total: (day: number) => number) => [
    series('pollux_node_current', { instance }, isCurrent),
    series(
      'pollux_idc_written_bytes_per_second',
      { instance, idc: 'a' },
      (day) => total(day) * shareOfA(day),
    ),
    series(
      'pollux_idc_written_bytes_per_second',
      { instance, idc: 'b' },
      (day) => total(day) * (1 - shareOfA(day)),
    ),
    series('pollux_idc_capacity_bytes_per_second', { instance, idc: 'a' }, () => 900),
    series('pollux_idc_capacity_bytes_per_second', { instance, idc: 'b' }, (day) => (day < 15 ? null : 400)),
  ];
  const history = [
    ...node('pollux-a', (day) => Number(day < 12), growing),
    ...node('pollux-b', () => 1, growing),
    ...node(
      'cut-off',
      () => 0,
      () => 5_000,
    ),
  ];
  assertForecasts(history, [
    [13.75, 'pollux:forecast:days_left', null],
    [14.5, 'pollux:forecast:days_left{idc="b"}', null],
    [TUESDAY_NOON, 'pollux:forecast:days_left{idc="a"}', [44, 45]],
    [TUESDAY_NOON, 'pollux:forecast:days_left{idc="b"}', 0],
  ]);
});

test('traffic is unusual when it is far from this hour of both previous weeks', () => {
  const history = [
    ...topic('orders', steady),
    ...topic('orders', during(15.4, 16, 0, steady), 'other'),
    ...topic('busy-night', during(14.9, 15.1, 300, steady)),
    ...ofLeader(
      'pollux_cluster_written_per_second',
      { broker_cluster: 'main' },
      during(15.4, 16, 700, steady),
    ),
  ];
  assertForecasts(history, [
    [13.75, 'pollux:traffic:unusual', null],
    [15, unusual('busy-night'), 1],
    [TUESDAY_NOON, unusual('busy-night'), 0],
    [TUESDAY_NOON, 'pollux:traffic:mean1h{broker_cluster="main", topic="orders"}', [298, 300]],
    [TUESDAY_NOON, unusual('orders'), 0],
    [TUESDAY_NOON, unusual('orders', 'other'), -1],
    [TUESDAY_NOON, 'pollux:traffic:unusual{scope="cluster"}', 1],
  ]);
});

test('a forecast survives short holes, and is absent with too little history', long('governance'), () => {
  const history = [
    ...memory('day-missing', during(10, 11, null, growing)),
    ...memory('days-missing', during(9, 14, null, growing)),
    ...memory('nights-only', (day) => (day % 1 < 0.25 ? growing(day) : null)),
    ...memory('young', during(0, 2, null, growing)),
    ...memory('removed', during(15, 99, null, growing)),
    ...memory('unlimited', growing, () => null),
  ];
  assertForecasts(history, [
    [15, daysLeft('nights-only'), null],
    [TUESDAY_NOON, daysLeft('day-missing'), 44.5],
    [TUESDAY_NOON, daysLeft('days-missing'), null],
    [TUESDAY_NOON, daysLeft('young'), null],
    [TUESDAY_NOON, growth('removed'), null],
    [TUESDAY_NOON, 'pollux:usage:max1w{group="removed"}', null],
    [TUESDAY_NOON, growth('unlimited'), 70],
    [TUESDAY_NOON, daysLeft('unlimited'), null],
  ]);
});

test('an incident, or a failover to a smaller master, is no trend', long('governance'), () => {
  const history = [
    ...memory('incident', during(14.4, 14.6, 800, steady)),
    ...memory('was-full', during(14.4, 14.6, 950, steady)),
    ...memory(
      'failover',
      during(10, 10 + HOUR, null, growing),
      during(10, 99, 600, () => 1_000),
    ),
    ...memory('shrinking', (day) => 800 - 10 * day),
  ];
  assertForecasts(history, [
    [TUESDAY_NOON, growth('incident'), 0],
    [TUESDAY_NOON, daysLeft('was-full'), 0],
    [TUESDAY_NOON, daysLeft('failover'), 8.5],
    [TUESDAY_NOON, daysLeft('shrinking'), 90],
  ]);
});

test("the forecast holds all week, and shows last week's error", long('governance'), () => {
  const history = [...memory('growing', growing), ...memory('surprise', during(18, 99, 600, steady))];
  const fullOnDay = `(${daysLeft('growing')} + time() / 86400)[1w:1h]`;
  assertForecasts(history, [
    [20.5, error('growing'), null],
    [22.5, error('growing'), 0],
    [22.5, error('surprise'), -0.5],
    [22.5, `min_over_time(${fullOnDay})`, [59.5, 60.5]],
    // Friday's peak is the week's highest until Monday.
    [22.5, `max_over_time(${fullOnDay})`, [60.5, 63]],
  ]);
});

test('weekends, growth, a shifted clock and past incidents are not unusual', long('governance'), () => {
  const officeHours = (day: number): number => (day % 1 >= 9 * HOUR && day % 1 < 17 * HOUR ? 100 : 0);
  const usualCurves: Readonly<Record<string, Curve>> = {
    growing: (day) => steady(day) * (1 + day / 50),
    'summer-time': (day) => officeHours(day < 13 ? day : day + HOUR),
    'past-outage': during(8, 9, 0, steady),
    'past-burst': during(8, 9, 5_000, steady),
    failover: during(16.5, 16.5 + 0.1 * HOUR, 0, steady),
    quiet: during(15, 16, 0.05, () => 0),
  };
  const history = Object.entries(usualCurves).flatMap(([name, curve]) => topic(name, curve));
  assertForecasts(
    history,
    Object.keys(usualCurves).map((name) => [21.5, `max_over_time(abs(${unusual(name)})[1w:15m])`, 0]),
  );
});

test('traffic is not judged if this hour is missing in one of the three weeks', long('governance'), () => {
  const history = [
    ...topic('young', during(0, 2, null, steady)),
    ...topic('hole-last-week', during(8.25, 8.75, null, steady)),
    ...topic('just-back', during(15, TUESDAY_NOON - HOUR / 4, null, steady)),
  ];
  assertForecasts(history, [
    [TUESDAY_NOON, 'pollux:traffic:unusual', null],
    [16.5, 'count(pollux:traffic:unusual == 0)', 3],
  ]);
});
