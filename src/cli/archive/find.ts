/** `pollux message find --archive`. It asks no node. */

import { ARCHIVE_LIMITS } from '../../archive/limits.ts';
import { type ArchiveHit, searchArchive } from '../../archive/reading/search.ts';
import { openStore } from '../../archive/stores/open-store.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { usage } from '../connection.ts';
import { bodySection } from '../message-body.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { BODIES_HINT, LIMIT_NOTE, TOLD_IN_FULL } from '../search-words.ts';
import { facts, type Paint, progressBar, section, table } from '../terminal.ts';
import { timeText } from '../words.ts';
import { absenceText, extentText, problemsText, type RangeOptions, scopeOf } from './extent.ts';
import { archiveOutcome } from './outcomes.ts';

type FindOptions = RangeOptions & {
  readonly archive: string;
  readonly topic?: string;
  readonly inBodies?: true;
  readonly limit: number;
};

const SHOWN_BODY_BYTES = 64 * 1024;

function hitText(paint: Paint, hit: ArchiveHit): string {
  const place = hit.position === null ? hit.group : `queue ${hit.queue} of ${hit.group} at ${hit.position}`;
  const head = facts([
    ['message', `${hit.id} in topic ${hit.topic}`],
    ['sent', timeText(hit.sentWallMs)],
    ['archived', `${timeText(hit.archivedWallMs)} from ${place}`],
    ['key', hit.key ?? '-'],
    ['properties', Object.keys(hit.properties).length === 0 ? '-' : JSON.stringify(hit.properties)],
    ...(hit.kafkaRecord === null ? [] : [['Kafka record', hit.kafkaRecord] as const]),
  ]);
  return `${head}\n${section(paint, ...bodySection(hit.body.subarray(0, SHOWN_BODY_BYTES), hit.body.length))}`;
}

function hitsText(paint: Paint, hits: readonly ArchiveHit[]): string {
  if (hits.length <= TOLD_IN_FULL) return hits.map((hit) => hitText(paint, hit)).join('\n');
  const rows = hits.map((hit) => [
    timeText(hit.sentWallMs),
    hit.topic,
    hit.id,
    hit.key ?? '-',
    String(hit.body.length),
  ]);
  const hint = `${counted(hits.length, 'message')}; search for an id to see that message's body`;
  return `${table(paint, ['SENT', 'TOPIC', 'ID', 'KEY', 'BYTES'], rows)}\n${hint}\n`;
}

const hitJson = ({ body, ...hit }: ArchiveHit) => ({ ...hit, bodyBase64: body.toString('base64') });

export function findInArchive(
  invocation: Invocation,
  text: string | undefined,
  options: FindOptions,
): Promise<Outcome> {
  const { paint, progress, cluster } = invocation;
  const { topic, inBodies = false, limit } = options;
  if (limit > ARCHIVE_LIMITS.hits)
    throw usage(
      `--limit may be at most ${ARCHIVE_LIMITS.hits} in an archive; for more, query its Parquet files`,
    );
  const search = { ...scopeOf(cluster, topic, options), text, inBodies, limit };
  return archiveOutcome(invocation, async (signal) => {
    const store = await openStore(options.archive, 'reading');
    let searched = 0;
    const onProgress = (part: number): void => {
      searched = part;
    };
    const found = await progress.during(
      () => `searching ${progressBar(searched)}`,
      searchArchive(store, search, { signal, onProgress }),
    );
    const isAbsent = found.messages.length === 0;
    const json = { ...found, messages: found.messages.map(hitJson) };
    const shown = [
      ...(isAbsent ? [] : [hitsText(paint, found.messages)]),
      extentText(paint, found),
      ...(found.isComplete ? [] : [LIMIT_NOTE]),
      ...(isAbsent && text !== undefined && !inBodies ? [BODIES_HINT] : []),
    ].join('\n');
    if (found.problems.length > 0) {
      const headline = `${isAbsent ? 'no message was found, but ' : ''}some files could not be searched`;
      return { exit: EXIT.refused, json, shown, text: problemsText(headline, store.name, found) };
    }
    if (!isAbsent) return done(json, shown);
    const range = (options.from ?? options.until) === undefined ? null : search;
    const error = { code: 'unknownRecord', message: absenceText(found, range) };
    return { exit: EXIT.refused, json: { error, ...json }, text: `pollux: ${error.message}\n${shown}` };
  });
}
