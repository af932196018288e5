import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import {
  dateText,
  dayAt,
  isTimeZone,
  momentOf,
  parseDate,
  parseTime,
  weekdayOf,
} from '../../../src/core/primitives/calendar.ts';

const DAY_MS = 86_400_000;

test('dates and weekdays agree with those of the runtime for 150 years', () => {
  for (let day = 0; day < 55_000; day += 13) {
    const date = new Date(day * DAY_MS);
    const text = date.toISOString().slice(0, 10);
    assert.deepEqual(
      [dateText(day), parseDate(text), weekdayOf(day)],
      [text, day, date.toUTCString().slice(0, 3).toLowerCase()],
    );
  }
  for (const text of ['2027-02-29', '2100-02-29', '2027-13-01', '2027-00-10', '2027-04-31', '27-01-01'])
    assert.equal(parseDate(text), null, text);
});

test('a time that clocks skip is the moment of their jump, and one that they show twice its first coming', () => {
  const at = (zone: string, date: string, time: string): string =>
    new Date(momentOf(zone, must(parseDate(date), 'a date'), parseTime(time))).toISOString().slice(0, 16);
  assert.equal(at('Europe/Berlin', '2024-03-31', '01:59'), '2024-03-31T00:59');
  assert.equal(at('Europe/Berlin', '2024-03-31', '02:30'), '2024-03-31T01:00');
  assert.equal(at('Europe/Berlin', '2024-03-31', '04:00'), '2024-03-31T02:00');
  assert.equal(at('Europe/Berlin', '2024-10-27', '02:30'), '2024-10-27T00:30');
  assert.equal(at('Europe/Berlin', '2024-10-27', '03:00'), '2024-10-27T02:00');
  assert.equal(at('Asia/Kathmandu', '2024-01-01', '00:00'), '2023-12-31T18:15');
  assert.equal(dateText(dayAt('America/Los_Angeles', Date.UTC(2024, 0, 1, 7))), '2023-12-31');
});

test('abbreviations and offsets are no zones', () => {
  const names = ['UTC', 'Asia/Shanghai', 'BST', 'IST', '+08:00', 'Mars/Olympus'];
  assert.deepEqual(names.map(isTimeZone), [true, true, false, false, false, false]);
});
