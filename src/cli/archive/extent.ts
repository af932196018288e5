/** The part of an archive that a search or a replay asks for, and the words for what its answer covers. */
import { LAST_WALL_MS } from '../../archive/format/rows.ts';
import type { ArchiveExtent, ArchiveScope, TimeRange, TopicExtent } from '../../archive/reading/extent.ts';
import { nameSchema } from '../../contract/scalars.ts';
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

function topicLines(paint: Paint, { topic, complete, gaps }: TopicExtent): string[] {
  const exception = gaps.length > 0 ? ', except in the gaps below' : '';
  const period =
    complete === null
      ? `The archive of ${topic} may lack messages: the tier has not confirmed a complete period yet.`
      : `The archive of ${topic} is complete ${periodText(complete)}${exception}.`;
  return [period, ...gaps.map((gap) => `  ${paint.warning('GAP')} ${periodText(gap)}: ${gap.detail}`)];
}

export const extentText = (paint: Paint, { topics }: ArchiveExtent): string =>
  lineList(topics.flatMap((topic) => topicLines(paint, topic)));

export const problemsText = (headline: string, archive: string, { problems }: ArchiveExtent): string =>
  lineList([
    `pollux: ${headline}`,
    ...problems.map(({ path, message }) => `  ${archive}/${path}: ${message}`),
  ]);
