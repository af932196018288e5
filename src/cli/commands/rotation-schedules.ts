/**
 * `pollux drill schedule`: starts rotations (drills that evacuate each IDC in turn) automatically, within a time window
 * and never on the days that `--quiet` excludes.
 */

import { Command } from 'commander';
import type { ScheduleAnswer } from '../../contract/rotations.ts';
import { isTimeZone, WEEKDAYS } from '../../core/primitives/calendar.ts';
import { termsFacts } from '../../reports/content.ts';
import { readEveryDays, readQuietDays, readWeekdays, readWindow } from '../calendar-values.ts';
import { usage } from '../connection.ts';
import { done } from '../outcome.ts';
import { type AnyCommand, extend, type Register, type Subcommand } from '../register.ts';
import { facts, type Paint } from '../terminal.ts';
import { idcsArgument, termsOf, withTermOptions } from './rotation.ts';

function scheduleText(paint: Paint, schedule: ScheduleAnswer): string {
  const { name, timeZone, window, weekdays, everyDays, quietWeekdays, quietDates, next, last } = schedule;
  const days = weekdays.length === WEEKDAYS.length ? 'every day' : weekdays.join(', ');
  const until = `${window.until}${window.until > window.from ? '' : ' of the next day'}`;
  // The nodes computed the windows with their own time zone data, so print their times in UTC, unconverted.
  const utc = (wallMs: number): string => new Date(wallMs).toISOString().slice(11, 16);
  const windows = next.map(({ date, opensWallMs, closesWallMs }) => {
    const weekday = WEEKDAYS[(new Date(date).getUTCDay() + 6) % 7];
    return `${weekday} ${date} (${utc(opensWallMs)} to ${utc(closesWallMs)} UTC)`;
  });
  const lastRun = last?.rotationId == null ? paint.warning('missed') : `rotation ${last.rotationId}`;
  return facts([
    ['schedule', `${paint.heading(name)}, set by ${schedule.by}`],
    ['window', `${window.from} to ${until}, ${timeZone}`],
    ['days', `${days}${everyDays > 1 ? `; at least ${everyDays} days apart` : ''}`],
    ['quiet days', [...quietWeekdays, ...quietDates].join(', ') || 'none'],
    ...termsFacts(schedule.terms),
    [
      'last',
      last === null ? 'none yet' : `${last.date}, ${lastRun}${last.detail === '' ? '' : `: ${last.detail}`}`,
    ],
    ['next', windows[0] ?? paint.warning('none: its quiet days leave no window')],
    ...windows.slice(1).map((text): [string, string] => ['then', text]),
  ]);
}

const SET_HELP = `
A schedule of that name is replaced as a whole. If its window is open now, the rotation begins now.
  pollux drill schedule set monthly --days tue-thu --window 02:00-05:00 --time-zone Europe/Berlin --every 4w \\
    --quiet 2027-12-20..2028-01-06 --hold 10m`;

/** Values of `TZ` that mean UTC. The empty one does, by POSIX. */
const TZ_FOR_UTC = /^(:?(.*\/)?(UTC|UCT|GMT|Universal|Zulu|Greenwich)[+-]?0?)?$/i;

/**
 * Returns the name of this machine's time zone, or throws a usage error. Node.js reports no name for `TZ=CST-8` or
 * `TZ=:/etc/localtime`, and wrongly reports UTC for a `TZ` with daylight saving rules.
 */
function machineTimeZone(variable: string | undefined): string {
  if (variable !== undefined && TZ_FOR_UTC.test(variable)) return 'UTC';
  const named: string | undefined = Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (named !== undefined && isTimeZone(named) && (named !== 'UTC' || variable === undefined)) return named;
  const setting = variable === undefined ? '' : ` (TZ=${variable})`;
  throw usage(
    `the time zone of this machine${setting} has no name that Node.js knows. Give one with --time-zone, such as Asia/Shanghai or UTC`,
  );
}

const setSchedule: Subcommand = (register) =>
  register(
    extend(
      new Command('set')
        .description('add a schedule for rotations, or replace the schedule of the same name')
        .argument('<name>', 'the name of the schedule')
        .requiredOption(
          '--window <from-until>',
          'the time of day in which masters may move, such as 02:00-05:00 or 10pm-2am',
          readWindow,
        )
        .option(
          '--days <days>',
          'the weekdays on which the window opens, such as sat,sun or mon-fri (default: every day)',
          readWeekdays,
        )
        .option(
          '--time-zone <zone>',
          "the time zone of the schedule's times and dates, such as Europe/Berlin (default: this machine's time zone)",
        )
        .option(
          '--every <duration>',
          'the minimum time between two rotations, such as 14d or 4w',
          readEveryDays,
        )
        .option(
          '--quiet <days>',
          'dates or weekdays on which no master moves, such as 2027-12-24..2028-01-02,fri; repeatable',
          readQuietDays,
        ),
      withTermOptions,
    )
      .addArgument(idcsArgument())
      .addHelpText('after', SET_HELP),
    async ({ ask, environment, paint }, { positionals: [name, idcs], options }) => {
      const { window, days, timeZone, every, quiet } = options;
      const body = {
        name,
        timeZone: timeZone ?? machineTimeZone(environment['TZ']),
        window,
        weekdays: days,
        everyDays: every,
        quietWeekdays: [...(quiet?.weekdays ?? [])],
        quietDates: [...(quiet?.dates ?? [])],
        terms: termsOf(idcs, options),
      };
      const answer = await ask('setting the schedule', 'scheduleSet', { body });
      return done(answer, scheduleText(paint, answer));
    },
  );

const listSchedules: Subcommand = (register) =>
  register(
    new Command('list').description('list the schedules, each with its last run and its next windows'),
    async ({ ask, paint }) => {
      const answer = await ask('asking for the schedules', 'scheduleList', {});
      const texts = answer.schedules.map((schedule) => scheduleText(paint, schedule));
      return done(
        answer,
        texts.join('\n\n') || "no rotation is scheduled; 'pollux drill schedule set --help' says how",
      );
    },
  );

const removeSchedule: Subcommand = (register) =>
  register(
    new Command('remove')
      .description('remove a schedule; a rotation that it has started continues')
      .argument('<name>', 'the name of the schedule'),
    async ({ ask }, { positionals: [name] }) => {
      const answer = await ask('removing the schedule', 'scheduleRemove', { parameters: { name } });
      return done(
        answer,
        `schedule ${name} is gone; a rotation that it has begun goes on until 'pollux drill abort'`,
      );
    },
  );

export const schedules = (register: Register, parent: Command): AnyCommand => {
  const command = new Command('schedule')
    .copyInheritedSettings(parent)
    .description('run rotations automatically on a schedule');
  for (const one of [setSchedule, listSchedules, removeSchedule]) command.addCommand(one(register));
  return command;
};
