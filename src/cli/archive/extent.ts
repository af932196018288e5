/** The part of an archive that a search or a replay asks for, and the words for what its answer covers. */
import { LAST_WALL_MS } from '../../archive/format/rows.ts';
import type { ArchiveExtent, ArchiveScope, TimeRange, TopicExtent } from '../../archive/reading/extent.ts';
import { nameSchema } from '../../contract/scalars.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { type Moment, wallMsOfMoment } from '../moment-values.ts';
import { lineList, type Paint } from '../terminal.ts';
import { timeText } from '../words.ts';

export type RangeOptions = { readonly from?: Moment; readonly until?: Moment };

/** The names become parts of paths, and no node checks them. */
export function scopeOf(
  cluster: string,
  topic: string | undefined,
  { from, until }: RangeOptions,
): ArchiveScope {
  for (const name of [cluster, topic])
    if (!nameSchema.optional().safeParse(name).success)
      throw usage(`'${name}' is not the name of a cluster or topic; expected ${nameSchema.description}`);
  const fromWallMs = wallMsOfMoment(from) ?? 0;
  const untilWallMs = wallMsOfMoment(until) ?? LAST_WALL_MS;
  if (fromWallMs > untilWallMs)
    throw usage(`--from (${timeText(fromWallMs)}) is later than --until (${timeText(untilWallMs)})`);
  return { cluster, topic, fromWallMs, untilWallMs };
}

export const periodText = ({ fromWallMs, untilWallMs }: TimeRange): string =>
  `from ${timeText(fromWallMs)} to ${timeText(untilWallMs)}`;

function topicLines(
  paint: Paint,
  { topic, complete, unproven, gaps, erasuresWallMs, hasUnfinishedErasure }: TopicExtent,
): string[] {
  const exception = gaps.length > 0 ? ', except in the gaps below' : '';
  const period =
    complete === null
      ? `The archive of ${topic} may lack messages: no period is proven to be complete yet.`
      : `The archive of ${topic} is complete ${periodText(complete)}${exception}.`;
  const lastErasure = erasuresWallMs.at(-1);
  return [
    period,
    ...(unproven === null
      ? []
      : [
          `  ${paint.warning('NOT PROVEN')} ${periodText(unproven)}: Release 0.5.0 has archived this period, and may have missed gaps.`,
        ]),
    ...gaps.map((gap) => `  ${paint.warning('GAP')} ${periodText(gap)}: ${gap.detail}`),
    ...(lastErasure === undefined
      ? []
      : [
          hasUnfinishedErasure
            ? `  ${paint.warning('UNFINISHED')} The erasure that began at ${timeText(lastErasure)} has not finished. Unless it still runs, run it again.`
            : `  The archive has had ${counted(erasuresWallMs.length, 'erasure')}, the last at ${timeText(lastErasure)}.`,
        ]),
  ];
}

export const extentText = (paint: Paint, { topics }: ArchiveExtent): string =>
  lineList(topics.flatMap((topic) => topicLines(paint, topic)));

export const problemsText = (
  headline: string,
  archive: string,
  { problems }: Pick<ArchiveExtent, 'problems'>,
): string =>
  lineList([
    `pollux: ${headline}`,
    ...problems.map(({ path, message }) => `  ${archive}/${path}: ${message}`),
  ]);

/** Whether the archive is proven to have every message of the range. */
function isProven({ complete, gaps }: TopicExtent, { fromWallMs, untilWallMs }: TimeRange): boolean {
  const isWithin =
    complete !== null && complete.fromWallMs <= fromWallMs && untilWallMs <= complete.untilWallMs;
  return isWithin && !gaps.some((gap) => gap.fromWallMs <= untilWallMs && fromWallMs <= gap.untilWallMs);
}

/** Says that a search has found nothing, and first whether the archive can know. */
export function absenceText({ topics }: ArchiveExtent, range: TimeRange | null): string {
  if (range !== null && topics.every((topic) => isProven(topic, range)))
    return 'The archive has no such message in that time range.';
  const overlaps = ({ complete }: TopicExtent): boolean =>
    complete !== null &&
    (range === null ||
      (complete.fromWallMs <= range.untilWallMs && range.fromWallMs <= complete.untilWallMs));
  if (!topics.some(overlaps))
    return `The archive cannot know, because it is not proven to be complete for ${range === null ? 'any period' : 'that time range'}. It has no such message.`;
  return range === null
    ? 'The archive has no such message. It can know that only for the period below.'
    : 'The archive cannot know for all of that time range. It has no such message.';
}
