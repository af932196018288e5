/** The steps of a search, and which messages it wants. Streams have no index, but the SDK's ids contain their time. */
import { SEARCH_LIMITS } from '../../../core/primitives/message-life.ts';
import type { SearchQuery } from './views.ts';

/**
 * `near`: the entries around the time in an id. `aside`: what is in no queue, and RocketMQ's index. `range`: every message
 * of a time. `delayed`: the messages that become due in a time. Both ends belong to a step.
 */
export type SearchStep = {
  readonly kind: 'near' | 'aside' | 'range' | 'delayed';
  readonly fromWallMs: number;
  readonly untilWallMs: number;
};

/** Null matches every message. Key, trace and body are contents, so only a caller who may read them can search by them. */
export type Wanted = {
  readonly text: string;
  readonly traceId: string | null;
  readonly byContent: boolean;
  readonly inBodies: boolean;
} | null;

const UUID_V7 = /^([\da-f]{8})-([\da-f]{4})-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/;
const TRACE = /^(?:([\da-f]{32})|[\da-f]{2}-([\da-f]{32})-[\da-f]{16}-[\da-f]{2})$/;

/** Each ring around an id's time is eight times as wide as the one before, so a search costs what the send was late. */
const RINGS_MS = [2, 16, 128, 1_024, 8_192, 65_536] as const;
/** The rings before `aside`, in which nearly all messages are. */
const INNER_RINGS = 3;

export function wantedOf(text: string | undefined, byContent: boolean, inBodies = false): Wanted {
  const [, bare, ofHeader] = TRACE.exec(text ?? '') ?? [];
  return text === undefined
    ? null
    : {
        text,
        traceId: byContent ? (bare ?? ofHeader ?? null) : null,
        byContent,
        inBodies: byContent && inBodies,
      };
}

export type Searchable = {
  readonly id: string;
  readonly keys: readonly string[];
  readonly properties: string;
  /** A function, because a body may have to be copied or inflated, and most searches do not look at it. */
  readonly bodyIncludes?: (text: string) => boolean;
};

export const isWanted = (wanted: Wanted, { id, keys, properties, bodyIncludes }: Searchable): boolean =>
  wanted === null ||
  id === wanted.text ||
  (wanted.byContent && keys.includes(wanted.text)) ||
  (wanted.traceId !== null && properties.includes(`-${wanted.traceId}-`)) ||
  (wanted.inBodies && bodyIncludes?.(wanted.text) === true);

export function stepsOf(
  { text, inBodies, delayed, fromWallMs, untilWallMs }: SearchQuery,
  nowMs: number,
): SearchStep[] {
  if (delayed)
    return [
      { kind: 'delayed', fromWallMs: fromWallMs ?? 0, untilWallMs: untilWallMs ?? Number.MAX_SAFE_INTEGER },
    ];
  const hasRange = (fromWallMs ?? untilWallMs) !== undefined;
  const end = Math.floor(untilWallMs ?? nowMs + SEARCH_LIMITS.clockSkewMs);
  const range = {
    fromWallMs: Math.floor(fromWallMs ?? Math.max(0, (untilWallMs ?? nowMs) - SEARCH_LIMITS.defaultRangeMs)),
    untilWallMs: end,
  };
  const aside = {
    kind: 'aside',
    ...range,
    ...(!hasRange && text !== undefined && { fromWallMs: 0 }),
  } as const;
  const [, high, low] = UUID_V7.exec(text ?? '') ?? [];
  // The time in an id says nothing about the messages that quote it.
  if (hasRange || inBodies || high === undefined) return [aside, { kind: 'range', ...range }];
  const sentMs = Number.parseInt(high + low, 16);
  const near = (fromMs: number, untilMs: number): SearchStep => ({
    kind: 'near',
    fromWallMs: Math.max(0, sentMs + fromMs),
    untilWallMs: Math.max(0, sentMs + untilMs),
  });
  const rings = RINGS_MS.map((outer, at) => {
    const inner = RINGS_MS[at - 1];
    return inner === undefined ? [near(-outer, outer)] : [near(inner + 1, outer), near(-outer, -inner - 1)];
  });
  // A delayed message joins its queue at any later time.
  const later = near(Math.max(...RINGS_MS) + 1, end - sentMs);
  return [...rings.slice(0, INNER_RINGS).flat(), aside, ...rings.slice(INNER_RINGS).flat(), later].filter(
    (step) => step.fromWallMs <= step.untilWallMs,
  );
}
