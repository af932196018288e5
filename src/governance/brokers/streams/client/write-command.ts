/** The command that writes one message. The simulator's producers use it too. */
import type { RouteAnswer } from '../../../../contract/routes.ts';
import { delayedKey, SCHEDULE_SCRIPT } from '../../../../core/streams/delayed.ts';
import { streamKey } from '../../../../core/streams/keys.ts';
import {
  APPEND_HEX_SCRIPT,
  APPEND_SCRIPT,
  behindFence,
  ROUTE_TRUSTED_MS,
  routeFenceKey,
} from '../../../../core/streams/queue-changes.ts';

const FENCED_APPEND = behindFence(APPEND_SCRIPT);
const FENCED_HEX_APPEND = behindFence(APPEND_HEX_SCRIPT);
const FENCED_SCHEDULE = behindFence(SCHEDULE_SCRIPT);

/**
 * Whether a write has to run in a script that rejects it if the producer's route is outdated (the route fence). The
 * script costs the master more than XADD, so it is used only if an outdated route could do harm: on an ordered topic,
 * or if the route is so old that a queue may have been retired.
 */
export const needsFence = ({ order }: RouteAnswer, confirmedMsAgo: number): boolean =>
  order || Math.abs(confirmedMsAgo) > ROUTE_TRUSTED_MS;

type Write<Field> = {
  readonly queue: number;
  readonly fields: readonly Field[];
  readonly delayMs: number;
  readonly isFenced: boolean;
  /** Only for a fenced write without a delay. */
  readonly hasHexBody?: boolean;
};

export function writeCommand<Field>(
  { cluster, topic, revision }: RouteAnswer,
  { queue, fields, delayMs, isFenced, hasHexBody }: Write<Field>,
): { readonly command: 'xadd' | 'eval'; readonly words: (string | Field)[] } {
  const stream = streamKey(cluster, topic, queue);
  if (!isFenced && delayMs <= 0) return { command: 'xadd', words: [stream, '*', ...fields] };
  const [key, values] =
    delayMs > 0 ? [delayedKey(cluster), [String(delayMs), stream, ...fields]] : [stream, fields];
  if (!isFenced) return { command: 'eval', words: [SCHEDULE_SCRIPT, '1', key, ...values] };
  const append = hasHexBody ? FENCED_HEX_APPEND : FENCED_APPEND;
  const script = delayMs > 0 ? FENCED_SCHEDULE : append;
  const ofRoute = [revision.incarnation, String(revision.index)];
  return { command: 'eval', words: [script, '2', routeFenceKey(cluster, topic), key, ...ofRoute, ...values] };
}

/** Builds the fields of a message's Stream entry. `sdk/stream-message.ts` describes the fields, and reads them. */
export function entryFields<Body>(
  id: string,
  bornWallMs: number,
  body: Body,
  {
    key,
    properties = {},
    delayMs = 0,
  }: {
    readonly key?: string | undefined;
    readonly properties?: Readonly<Record<string, string>> | undefined;
    readonly delayMs?: number | undefined;
  },
): (string | Body)[] {
  const fields = ['id', id, 'born', String(bornWallMs), 'body', body];
  if (key !== undefined) fields.push('key', key);
  if (Object.keys(properties).length > 0) fields.push('properties', JSON.stringify(properties));
  if (delayMs > 0) fields.push('delay', String(delayMs));
  return fields;
}
