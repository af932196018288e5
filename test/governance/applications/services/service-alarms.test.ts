/** The alerts about a service, from the counters that its host would report for a course of calls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AlertFinding, alertId } from '../../../../src/core/alerts/board.ts';
import { sum } from '../../../../src/core/primitives/lists.ts';
import type { Service } from '../../../../src/core/state/applications/service.ts';
import { figuresOf, type HostReading } from '../../../../src/governance/applications/services/figures.ts';
import {
  type ResourceReading,
  readingsOf,
} from '../../../../src/governance/applications/services/host-counts.ts';
import { ServiceAlarms } from '../../../../src/governance/applications/services/service-alarms.ts';
import { checkoutWith } from './fixture.ts';

type Second = { readonly passed: number; readonly blocked: number };

const FLOW_RULE: Service = { flowRules: { pay: { perSecond: 20 } } };
const BREAKER: Service = { breakers: { pay: { errorShare: 0.5 } } };
const READ_EVERY_SECONDS = 3;

const calm = (): Second => ({ passed: 10, blocked: 0 });
const overloaded = (): Second => ({ passed: 20, blocked: 20 });
const broken = (second: number): Second => ({ passed: Number(second % 10 === 0), blocked: 40 });

class Course {
  service: Service;
  serviceClass = 'S1';
  others: HostReading[] = [];
  findings: readonly AlertFinding[] = [];
  #alarms = new ServiceAlarms([], 0);
  readonly #seconds: Second[] = [];
  #resources: ResourceReading[] | null = null;

  constructor(service: Service) {
    this.service = service;
  }

  /** Returns each set of raised alerts in turn. Without `callsOf`, the host does not answer. */
  run(seconds: number, callsOf: ((second: number) => Second) | null): string[] {
    const states: string[] = [];
    for (let second = 0; second < seconds; second += 1) {
      const lastSecond = (callsOf ?? calm)(second);
      if (this.#seconds.push(lastSecond) % READ_EVERY_SECONDS !== 0) continue;
      this.#judge(callsOf === null ? null : lastSecond);
      const names = this.findings.map(({ name }) => name).join();
      if (states.at(-1) !== names) states.push(names);
    }
    return states;
  }

  elect(): void {
    const ids = this.findings.map(({ name, subject }) => alertId(name, subject));
    this.#alarms = new ServiceAlarms(ids, 1_000 * this.#seconds.length);
    this.#resources = null;
  }

  #judge(lastSecond: Second | null): void {
    const minute = this.#seconds.slice(-60);
    const lastMinute = {
      passed: sum(minute.map(({ passed }) => passed)),
      blocked: sum(minute.map(({ blocked }) => blocked)),
      failed: 0,
    };
    const { service } = this;
    this.#resources =
      lastSecond && readingsOf(service, [{ resource: 'pay', lastSecond, lastMinute }], this.#resources);
    const problem = lastSecond === null ? 'It does not answer.' : null;
    const host = { address: '10.1.0.9:8719', resources: this.#resources, problem, wasNeverRead: false };
    const figures = figuresOf(service, [host, ...this.others]);
    const application = checkoutWith(service, this.serviceClass);
    this.findings = this.#alarms.find([{ application, figures }], 1_000 * this.#seconds.length);
  }
}

test('a breaker that stays open raises one alert, with or without a flow rule, and its closing clears it', () => {
  for (const service of [BREAKER, { ...BREAKER, ...FLOW_RULE }]) {
    const course = new Course(service);
    assert.deepEqual(course.run(57, broken), ['']);
    assert.deepEqual(course.run(400, broken), ['', 'breakerOpen']);
    assert.match(course.findings[0]?.message ?? '', /breaker of pay .* 1 of 1 host \(10.1.0.9:8719\)/);
    assert.deepEqual(course.run(70, calm), ['breakerOpen', '']);
  }
});

test('calls that a flow rule keeps blocking are not blamed on the breaker', () => {
  const course = new Course({ ...BREAKER, ...FLOW_RULE });
  assert.deepEqual(course.run(120, overloaded), ['', 'callsBlocked']);
  assert.match(course.findings[0]?.message ?? '', /1200 of 2400 calls .* allows each host 20 a second/);
  assert.deepEqual(
    course.run(45, () => ({ passed: 1_000, blocked: 0 })),
    ['callsBlocked'],
  );
  assert.deepEqual(course.run(25, calm), ['callsBlocked', '']);
});

test('rare calls of an open breaker raise its alert, even if no reading falls into their second', () => {
  const rare = (second: number): Second => ({ passed: 0, blocked: Number(second % 21 === 0) });
  assert.deepEqual(new Course(BREAKER).run(300, rare), ['', 'breakerOpen']);
});

test('one burst, one opening and a small share of blocked calls raise nothing', () => {
  const burst = (second: number): Second => (second < 5 ? { passed: 20, blocked: 9_000 } : calm());
  const opening = (second: number): Second => (second < 20 ? broken(second) : calm());
  assert.deepEqual(new Course(FLOW_RULE).run(200, burst), ['']);
  assert.deepEqual(new Course(BREAKER).run(200, opening), ['']);
  assert.deepEqual(
    new Course(FLOW_RULE).run(200, () => ({ passed: 20, blocked: 1 })),
    [''],
  );
});

test("the class gives the bounds, and the file's bounds override it", () => {
  const raisedWith = (serviceClass: string, bounds: Service['bounds']) =>
    Object.assign(new Course({ ...BREAKER, bounds }), { serviceClass })
      .run(200, broken)
      .at(-1);
  assert.equal(raisedWith('S2', {}), '');
  assert.equal(raisedWith('S4', { breakerOpenMs: 10_000 }), 'breakerOpen');
  assert.equal(raisedWith('S1', { breakerOpenMs: null }), 'callsBlocked');
  assert.equal(raisedWith('S1', { breakerOpenMs: null, blockedShare: 0.999 }), '');
});

test('an alert stays through an election, and a new leader clears one whose cause has ended', () => {
  const course = Object.assign(new Course(BREAKER), { serviceClass: 'S2' });
  course.run(330, broken);
  course.elect();
  assert.deepEqual(course.run(330, broken), ['breakerOpen']);
  course.elect();
  assert.deepEqual(course.run(70, calm), ['breakerOpen', '']);
});

test('an alert stays while no host answers, and that raises an alert of its own', () => {
  const course = new Course(BREAKER);
  course.run(90, broken);
  assert.deepEqual(course.run(200, null), ['breakerOpen', 'breakerOpen,hostsUnreadable']);
  assert.deepEqual(course.run(40, calm), ['hostsUnreadable', '']);
});

test('beside a host that answers, a host that has ended raises nothing, and one that never answered does', () => {
  const course = new Course(FLOW_RULE);
  const silent = { address: '10.2.0.9:8719', resources: null, problem: 'It does not answer.' };
  course.others = [{ ...silent, wasNeverRead: false }];
  assert.deepEqual(course.run(200, calm), ['']);
  course.others = [{ ...silent, wasNeverRead: true }];
  assert.deepEqual(course.run(70, calm), ['', 'hostsUnreadable']);
});
