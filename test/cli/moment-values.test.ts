import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readMoment } from '../../src/cli/moment-values.ts';

/** It is already 2 March in Berlin. */
const read = (text: string) =>
  readMoment(text, { nowMs: Date.parse('2027-03-01T23:30Z'), timeZone: 'Europe/Berlin' });

test('a time is read in its own zone, or else in that of the machine', () => {
  const meanings = {
    '2027-03-01T14:30:05.250Z': '2027-03-01T14:30:05.250Z',
    '2027-03-01 14:30:05.250Z': '2027-03-01T14:30:05.250Z',
    '2027-03-01T14:30:05.123456789-05:00': '2027-03-01T19:30:05.123Z',
    '2027-03-01 14:30 +0530': '2027-03-01T09:00Z',
    '2027-03-01 14:30 UTC': '2027-03-01T14:30Z',
    '2027-03-01 14:30 UTC+02': '2027-03-01T12:30Z',
    '2027-03-01 14:30': '2027-03-01T13:30Z',
    '2026-07-01 14:30': '2026-07-01T12:30Z',
    '2027-03-01#14:30:05:250': '2027-03-01T13:30:05.250Z',
    '2027-03-01': '2027-02-28T23:00Z',
    '1.3.2027 9:05': '2027-03-01T08:05Z',
    'Mar 1, 2027 at 2:30 PM America/New_York': '2027-03-01T19:30Z',
    '0:10': '2027-03-01T23:10Z',
    '14:30Z': '2027-03-01T14:30Z',
    'yesterday 9pm': '2027-03-01T20:00Z',
    today: '2027-03-01T23:00Z',
    1803911400: '2027-03-01T14:30Z',
    1803911400250: '2027-03-01T14:30:00.250Z',
  };
  for (const [text, meant] of Object.entries(meanings))
    assert.deepEqual(read(text), { wallMs: Date.parse(meant) }, text);
});

test('durations lie in the past, and the two ends have names', () => {
  for (const text of ['2h', '2 hours ago', '-2h', 'now-2h', '1h60m'])
    assert.deepEqual(read(text), { agoMs: 7_200_000 }, text);
  assert.deepEqual(['Earliest', 'now', 'latest'].map(read), ['earliest', 'now', 'now']);
});

test('what is unclear is refused', () => {
  const unclear = [
    '',
    'utc',
    '5',
    '03/01/2027',
    '2027-02-30',
    '25:00',
    '14:30 CST',
    '14:30 Mars/Base',
    '3M',
    '1960-01-01',
  ];
  for (const text of unclear) assert.throws(() => read(text), /is no time|has no day/, text);
});
