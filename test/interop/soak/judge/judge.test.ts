/** The judge accepts a tier that keeps each rule, and objects to one that breaks it. Times are in seconds. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { reportOf } from '../report.ts';
import {
  emptyTimeline,
  type Fault,
  type PagerCall,
  type Procedure,
  type ResourceSample,
  type SeenAlert,
  type StatusSample,
  type Timeline,
  type Write,
} from '../timeline.ts';
import { judge } from './judge.ts';

const HOLDERS = ['orders', 'set-a'];
const RUN_SECONDS = 400;

type Edit = (timeline: Timeline) => void;

/** A quiet run with one witness for each holder, changed by the edits. */
function timelineWith(...edits: readonly Edit[]): Timeline {
  const timeline = emptyTimeline(HOLDERS);
  const numbers = Array.from({ length: RUN_SECONDS }, (_, second) => second);
  for (const number of numbers) {
    const atMs = number * 1_000;
    for (const holder of HOLDERS)
      timeline.writes.push({
        atMs,
        witness: holder,
        idc: 'idc-b',
        holder,
        number,
        outcome: 'acknowledged',
        error: '',
      });
    timeline.statuses.push({
      atMs,
      leader: 'pollux-w',
      commitIndex: number,
      isCritical: false,
      alerts: [],
      procedures: [],
      drainedIdcs: [],
      masterIdcs: { orders: 'idc-b' },
      masters: {},
    });
  }
  timeline.readBack = Object.fromEntries(HOLDERS.map((holder) => [holder, numbers]));
  timeline.endMs = RUN_SECONDS * 1_000;
  for (const edit of edits) edit(timeline);
  return timeline;
}

const brokenRules = (...edits: readonly Edit[]): string[] =>
  judge(timelineWith(...edits)).map(({ rule }) => rule);

function change<Item extends { atMs: number }>(
  items: Item[],
  from: number,
  until: number,
  changes: (item: Item) => Partial<Item>,
): void {
  for (const item of items)
    if (item.atMs >= from * 1_000 && item.atMs < until * 1_000) Object.assign(item, changes(item));
}

const status =
  (from: number, until: number, changes: (sample: StatusSample) => Partial<StatusSample>): Edit =>
  ({ statuses }) =>
    change(statuses, from, until, changes);

const writesEnd =
  (outcome: Write['outcome'], from: number, until: number): Edit =>
  ({ writes }) =>
    change(writes, from, until, ({ holder }) => (holder === 'orders' ? { outcome } : {}));

const call =
  (id: string, from: number, until: number, more: Partial<PagerCall> = {}): Edit =>
  ({ calls }) => {
    const [name = '', about = ''] = id.split('/');
    const page = { id, name, about, stopped: [], message: 'its message', ...more };
    calls.push({ ...page, atMs: from * 1_000, isRaised: true });
    calls.push({ ...page, atMs: until * 1_000, isRaised: false });
  };

/** The pager gets the alert at once, if it is critical and not beneath another. */
function alert(id: string, from: number, until: number, more: Partial<SeenAlert> = {}): Edit {
  const [name = '', about = ''] = id.split('/');
  const seen = { id, name, about, isCritical: true, causedBy: null, message: 'its message', ...more };
  const shown = status(from, until, ({ alerts, isCritical }) => ({
    alerts: [...alerts, seen],
    isCritical: isCritical || seen.isCritical,
  }));
  return (timeline) => {
    shown(timeline);
    if (seen.isCritical && seen.causedBy === null) call(id, from, until)(timeline);
  };
}

const noCalls: Edit = ({ calls }) => calls.splice(0);

const fault =
  (from: number, until: number, more: Partial<Fault>): Edit =>
  ({ faults }) => {
    faults.push({
      fromMs: from * 1_000,
      repairMs: until * 1_000,
      untilMs: until * 1_000,
      what: 'a fault',
      affects: [],
      ...more,
    });
  };

const WARNING = { isCritical: false };

describe('rule 1: an outage has a critical alert', () => {
  const outage = writesEnd('failed', 100, 160);

  it('accepts a quiet run, a short outage, degraded writes, and an alert in time', () => {
    assert.deepEqual(brokenRules(), []);
    assert.deepEqual(brokenRules(writesEnd('failed', 100, 115)), []);
    assert.deepEqual(brokenRules(writesEnd('degraded', 100, 160)), []);
    assert.deepEqual(brokenRules(outage, alert('shortage/orders', 120, 160)), []);
  });

  it('objects to an alert that is missing, late, cleared early, or only a warning', () => {
    assert.deepEqual(brokenRules(outage), ['rule 1']);
    assert.deepEqual(brokenRules(outage, alert('shortage/orders', 123, 160)), ['rule 1']);
    assert.deepEqual(brokenRules(outage, alert('shortage/orders', 105, 110)), ['rule 1']);
    assert.deepEqual(brokenRules(outage, alert('held/orders', 105, 160, WARNING)), ['rule 1']);
  });

  it('objects to an alert about another holder, and to a status that is not critical', () => {
    assert.deepEqual(brokenRules(outage, alert('shortage/set-a', 105, 160)), ['rule 1', 'rule 3']);
    const calm = status(100, 160, () => WARNING);
    assert.deepEqual(brokenRules(outage, alert('shortage/orders', 105, 160), calm), ['rule 1']);
  });

  it('counts clients that hang until the end, or never write', () => {
    assert.deepEqual(
      brokenRules(({ writes }) => writes.splice(600)),
      ['rule 1', 'rule 1'],
    );
    assert.deepEqual(
      brokenRules(({ writes }) => writes.splice(0)),
      ['rule 1', 'rule 1'],
    );
  });

  it('objects to an alert that the pager gets late, or never', () => {
    const unpaged = [outage, alert('shortage/orders', 110, 160), noCalls];
    assert.deepEqual(brokenRules(...unpaged), ['rule 1']);
    assert.deepEqual(brokenRules(...unpaged, call('shortage/orders', 135, 160)), ['rule 1']);
    assert.deepEqual(brokenRules(...unpaged, call('shortage/orders', 130, 160)), []);
  });

  it('objects to an outage beneath a lost IDC, unless that page lists the holder', () => {
    const beneath = [
      outage,
      fault(50, 160, { affects: ['idc-a', ...HOLDERS], lostIdc: 'idc-a' }),
      alert('idcLost/idc-a', 55, 160),
      alert('shortage/orders', 105, 160, { causedBy: 'idcLost/idc-a' }),
    ];
    assert.deepEqual(brokenRules(...beneath), ['rule 1']);
    assert.deepEqual(
      brokenRules(...beneath, noCalls, call('idcLost/idc-a', 65, 160, { stopped: ['orders'] })),
      [],
    );
  });

  it("does not let one witness's writes end the outage of another", () => {
    const failingWitnessIn =
      (idc: string): Edit =>
      ({ writes }) => {
        const write = { witness: 'ordered', idc, holder: 'orders', number: 0, error: '' };
        writes.push({ ...write, atMs: 340_000, outcome: 'failed' });
      };
    const partition = [fault(340, 400, { affects: ['idc-a'] }), alert('idcsPartitioned/idc-a', 350, 400)];
    assert.deepEqual(brokenRules(failingWitnessIn('idc-a')), ['rule 1']);
    assert.deepEqual(brokenRules(failingWitnessIn('idc-a'), ...partition), []);
    assert.deepEqual(brokenRules(failingWitnessIn('idc-b'), ...partition), ['rule 1']);
  });

  it('needs no alert while the tier has no majority, but a page', () => {
    const noMajority = fault(100, 150, { breaksMajority: true, affects: ['pollux-a'] });
    assert.deepEqual(brokenRules(outage, noMajority), ['rule 1']);
    assert.deepEqual(brokenRules(outage, noMajority, call('noMajority/', 115, 155)), []);
    assert.deepEqual(brokenRules(outage, fault(100, 120, { breaksMajority: true })), ['rule 1']);
    assert.deepEqual(
      brokenRules(outage, ({ statuses }) => statuses.splice(100, 60)),
      ['rule 1'],
    );
  });
});

describe('rule 2: a procedure ends or raises an alert', () => {
  const runs = (kind: Procedure['kind'], from: number, until: number): Edit =>
    status(from, until, () => ({ procedures: [{ kind, name: 'orders' }] }));

  it('accepts procedures that end, or that say what they wait for', () => {
    assert.deepEqual(brokenRules(runs('masterChange', 10, 30), runs('masterChange', 35, 55)), []);
    assert.deepEqual(
      brokenRules(runs('drill', 10, 400), alert('procedureStalled/orders', 90, 400, WARNING)),
      [],
    );
  });

  it('objects to each kind of procedure that hangs beside an unrelated alert', () => {
    for (const kind of ['masterChange', 'drill', 'rotation', 'queueChange'] as const)
      assert.deepEqual(
        brokenRules(runs(kind, 10, 400), alert('degraded/orders', 10, 400, WARNING)),
        ['rule 2'],
        kind,
      );
  });

  it('objects to a way out that does not work', () => {
    assert.deepEqual(
      brokenRules(({ stuck }) => stuck.push({ atMs: 1_000, text: 'the aborted drill does not end' })),
      ['rule 2'],
    );
  });

  it('objects to a command that is proposed 30 times a second', () => {
    assert.deepEqual(brokenRules(status(0, 400, ({ commitIndex }) => ({ commitIndex: commitIndex * 30 }))), [
      'rule 2',
    ]);
  });
});

describe('rule 3: a critical alert has a cause', () => {
  const cause = fault(100, 130, { affects: ['orders'] });

  it('accepts an alert that clears soon after its fault, or after failed writes', () => {
    assert.deepEqual(brokenRules(cause, alert('shortage/orders', 105, 140)), []);
    assert.deepEqual(brokenRules(writesEnd('failed', 100, 103), alert('shortage/orders', 101, 110)), []);
  });

  it('objects to a page without an alert, and to one that is never resolved', () => {
    assert.deepEqual(brokenRules(call('shortage/orders', 105, 140)), ['rule 3']);
    assert.deepEqual(brokenRules(call('noMajority/', 105, 140)), ['rule 3']);
    assert.deepEqual(
      brokenRules(cause, alert('shortage/orders', 105, 140), ({ calls }) => calls.pop()),
      ['rule 3'],
    );
  });

  it('objects to an alert that comes before its cause, outlasts it, or is about something else', () => {
    assert.deepEqual(brokenRules(cause, alert('shortage/orders', 90, 91)), ['rule 3']);
    assert.deepEqual(brokenRules(cause, alert('shortage/orders', 105, 155)), ['rule 3']);
    assert.deepEqual(brokenRules(cause, alert('idcLost/idc-a', 105, 110)), ['rule 3']);
  });
});

describe('rule 4: one failure is one page', () => {
  const lost = fault(100, 140, { affects: ['idc-a', ...HOLDERS], lostIdc: 'idc-a' });
  const page = alert('idcLost/idc-a', 110, 140);

  it('accepts a lost IDC with its consequences beneath it, and a drained IDC without an alert', () => {
    assert.deepEqual(
      brokenRules(lost, page, alert('shortage/orders', 110, 140, { causedBy: 'idcLost/idc-a' })),
      [],
    );
    assert.deepEqual(
      brokenRules(
        lost,
        status(90, 150, () => ({ drainedIdcs: ['idc-a'] })),
      ),
      [],
    );
  });

  it('objects to a lost IDC without its alert, or with a second page', () => {
    assert.deepEqual(brokenRules(lost, alert('shortage/orders', 110, 140)), ['rule 4']);
    assert.deepEqual(brokenRules(lost, page, alert('shortage/orders', 110, 140)), ['rule 4']);
  });

  it('objects to a lost IDC that the pager does not get, and accepts a page for a second fault', () => {
    assert.deepEqual(brokenRules(lost, page, noCalls), ['rule 4']);
    assert.deepEqual(
      brokenRules(lost, page, fault(115, 140, { affects: ['orders'] }), alert('shortage/orders', 120, 140)),
      [],
    );
  });

  it('objects to two pages about one holder, unless one replaces the other', () => {
    const dead = fault(100, 140, { affects: ['orders'] });
    const second = alert('takesNoWrites/orders', 110, 140);
    assert.deepEqual(brokenRules(dead, alert('shortage/orders', 105, 140), second), ['rule 4']);
    assert.deepEqual(brokenRules(dead, alert('shortage/orders', 105, 112), second), []);
  });
});

describe('no loss', () => {
  const missing: Edit = (timeline) => {
    const kept = timeline.readBack?.['orders']?.filter((number) => number !== 100) ?? [];
    timeline.readBack = { ...timeline.readBack, orders: kept };
  };

  it('objects to one missing write, if it was acknowledged', () => {
    assert.deepEqual(brokenRules(missing), ['no loss']);
    assert.deepEqual(brokenRules(missing, writesEnd('failed', 100, 101)), []);
  });

  it('objects to a run that read nothing back', () => {
    assert.deepEqual(
      brokenRules((timeline) => Object.assign(timeline, { readBack: null })),
      ['no loss'],
    );
  });
});

describe('no leak', () => {
  const uses =
    (figures: (minute: number) => Partial<ResourceSample>, minutes = 60): Edit =>
    ({ resources }) => {
      for (let minute = 0; minute <= minutes; minute += 1)
        resources.push({
          atMs: minute * 60_000,
          node: 'pollux-a',
          pid: 1,
          residentMiB: 100,
          liveHeapMiB: 50,
          openFiles: 50,
          ...figures(minute),
        });
    };

  it('accepts memory that levels off, or that is held only for a moment', () => {
    assert.deepEqual(brokenRules(uses((minute) => ({ liveHeapMiB: 50 + Math.min(minute, 45) }))), []);
    assert.deepEqual(brokenRules(uses((minute) => ({ liveHeapMiB: 50 + minute * (minute % 3) }))), []);
  });

  it('says what it has not judged', () => {
    const printed = (edit: Edit): string => reportOf(timelineWith(edit), []);
    assert.match(printed(uses(() => ({}), 3)), /heap in MiB: not judged.*\n.*files: not judged/);
    assert.match(
      printed(uses(() => ({}), 30)),
      /heap in MiB: not judged.* 50 minutes.*\n.*files: no steady growth/,
    );
    assert.match(printed(uses(() => ({ liveHeapMiB: null }))), /not judged, because a period has no sample/);
    assert.doesNotMatch(printed(uses(() => ({}))), /not judged/);
  });

  it('objects to 128 KiB more of live heap, or one more file, each minute', () => {
    assert.deepEqual(brokenRules(uses((minute) => ({ liveHeapMiB: 50 + minute / 8 }))), ['no leak']);
    assert.deepEqual(brokenRules(uses((minute) => ({ openFiles: 50 + minute }))), ['no leak']);
  });
});

it('the report of a breach shows what the run did, what clients got and what the tier said, in order', () => {
  const timeline = timelineWith(writesEnd('failed', 100, 160), alert('held/orders', 105, 160, WARNING));
  timeline.notes.push({ atMs: 99_500, text: 'fault: the master is frozen' });
  assert.match(
    reportOf(timeline, judge(timeline)),
    /99\.5 s {2}run +fault: the master is frozen\n.*client +orders #100 failed\n.*tier +\+ alert held\/orders: its message\n/,
  );
});
