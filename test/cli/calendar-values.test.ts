import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readEveryDays, readQuietDays, readWeekdays, readWindow } from '../../src/cli/calendar-values.ts';

function check(
  read: (text: string) => string,
  right: Record<string, string>,
  wrong: Record<string, RegExp>,
): void {
  for (const [text, expected] of Object.entries(right)) assert.equal(read(text), expected, text);
  for (const [text, why] of Object.entries(wrong)) assert.throws(() => read(text), why, text);
}

test('days of the week', () => {
  check(
    (text) => readWeekdays(text).join(' '),
    {
      'sun,sat': 'sat sun',
      'Mon-Wed': 'mon tue wed',
      'mon to wed, fri': 'mon tue wed fri',
      'fri..mon': 'mon fri sat sun',
      'Tues and Thursdays': 'tue thu',
      'sa su': 'sat sun',
      weekends: 'sat sun',
      Weekdays: 'mon tue wed thu fri',
      'every day': 'mon tue wed thu fri sat sun',
    },
    {
      '': /no day of the week/,
      t: /'t' is no day/,
      'mon,funday': /'funday'/,
      '1-5': /no day/,
      'mon-': /no day/,
    },
  );
  assert.deepEqual(readWeekdays('mon', ['sun']), ['mon', 'sun']);
});

test('quiet days', () => {
  const range = '2027-12-24..2028-01-02';
  check(
    (text) => Object.values(readQuietDays(text)).flat().join(' '),
    {
      '2027-12-24': '2027-12-24',
      '2027/1/5, fri': 'fri 2027-01-05',
      '24.12.2027': '2027-12-24',
      'Dec 24, 2027, 1st October 2028': '2027-12-24 2028-10-01',
      '2028-02-29,2028-02-29': '2028-02-29',
      [range]: range,
      '2027-12-24 - 2028-01-02': range,
      '24 Dec 2027 to 2 Jan 2028': range,
      '24.12.2027–2.1.2028': range,
    },
    {
      '2027-02-29': /no day '2027-02-29'/,
      '2027-13-01': /no day/,
      '24 Foo 2027': /no day/,
      '01/02/2027': /which number is the month/,
      '12-24': /lacks its year/,
      '2028-01-02..2027-12-24': /ends before it begins/,
      christmas: /no date and no day/,
      ' ': /names no day/,
    },
  );
});

test('windows', () => {
  check(
    (text) => Object.values(readWindow(text)).join(' '),
    {
      '02:00-05:00': '02:00 05:00',
      '22-2': '22:00 02:00',
      '2:30 – 24:00': '02:30 00:00',
      '0200..0530': '02:00 05:30',
      'from 10 PM to 2:30am': '22:00 02:30',
      '12am-12pm': '00:00 12:00',
      'midnight to 5am': '00:00 05:00',
      '22:00-2am': '22:00 02:00',
    },
    {
      '02:00': /a beginning and an end/,
      '25:00-26:00': /'25:00' is no time/,
      '02:60-03:00': /no time/,
      '13pm-2am': /no time/,
      '2-5pm': /'2' needs am or pm/,
    },
  );
});

test('days between two runs', () => {
  check(
    (text) => String(readEveryDays(text)),
    { '14d': '14', '4 weeks': '28', week: '7', daily: '1' },
    { '1 month': /Write 4w/, '36h': /no whole number of days/, '1m': /no whole number/, '7': /followed by/ },
  );
});
