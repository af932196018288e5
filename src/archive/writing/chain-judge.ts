/**
 * Judges whether a topic's archive is complete, by comparing positions. A *mark* has the end of each queue at one moment,
 * from the tier's samples. If the archive's files fill all positions between its checkpoint and a mark, that mark is the
 * new checkpoint. If the consumer group has passed positions that no file fills, there is a gap, whatever has caused it.
 */
import type { TopicPositions } from '../../contract/flows.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { isSubstitutes, queueName } from '../file-positions.ts';
import type { QueueEnds } from '../format/coverage.ts';
import { holesIn, type Span, type SpanMap, sizeOf } from '../format/spans.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';

const { marks: MOST_MARKS, sampleMs, unseenQueueMs, undoneChecks } = ARCHIVE_LIMITS.proof;

type Mark = QueueEnds & {
  /** Since when the consumer group is known to have passed all of this mark's positions that no file fills. */
  passedSinceWallMs: number | null;
};

/** Messages that were stored between the former checkpoint and `checkpoint` may be missing if there is a `break`. */
export type Verdict = { readonly checkpoint: QueueEnds; readonly break: string | null };

export type SampledEnds = {
  readonly positions: TopicPositions;
  readonly askedWallMs: number;
  /** How long a position that the group has passed may stay unfilled, before that counts as a gap. */
  readonly patienceMs: number;
};

const groupOf = (name: string): string => name.slice(0, name.lastIndexOf('/'));
const queueText = (name: string): string =>
  `queue ${name.slice(groupOf(name).length + 1)} of ${groupOf(name)}`;
const queuesOf = ({ ends }: QueueEnds): string[] => Object.keys(ends).filter((name) => !isSubstitutes(name));
const checkpointOf = ({ passedSinceWallMs: _, ...checkpoint }: Mark): QueueEnds => checkpoint;

/**
 * The positions between two checkpoints that no file fills. A queue that is new is expected from its beginning, and one
 * that returns from where it had ended.
 */
function holesBetween(from: QueueEnds, until: QueueEnds, filled: SpanMap): [name: string, holes: Span[]][] {
  return queuesOf(until).flatMap((name) => {
    const end = until.ends[name] ?? 0;
    const retiredEnd = from.retired[name] ?? 0;
    const holes = holesIn([from.ends[name] ?? (retiredEnd <= end ? retiredEnd : 0), end], filled[name]);
    return holes.length === 0 ? [] : [[name, holes] satisfies [string, Span[]]];
  });
}

/** Uses up `count` substitutes. Returns how far each archiver's are used then, or null if there are too few. */
function useSubstitutes(from: QueueEnds, filled: SpanMap, count: number): Record<string, number> | null {
  const used = Object.fromEntries(Object.entries(from.ends).filter(([name]) => isSubstitutes(name)));
  let left = count;
  for (const name of Object.keys(filled).filter(isSubstitutes))
    for (const [first, end] of filled[name] ?? []) {
      const start = Math.max(first, used[name] ?? 0);
      const taken = Math.min(left, Math.max(0, end - start));
      if (taken > 0) used[name] = start + taken;
      left -= taken;
    }
  return left === 0 ? used : null;
}

export class ChainJudge {
  /** The marks beyond the checkpoint, oldest first. */
  #marks: Mark[] = [];
  /** This archiver's last marks, oldest first, also those that are proven. */
  #recent: Mark[] = [];
  /** The substitutes that were known at the last observation. They cannot stand in for a message of a later mark. */
  #substitutes: Readonly<Record<string, number>> = {};

  /**
   * Takes a new mark. Returns a verdict only if there is no checkpoint yet, or if a queue has started over or is gone, so
   * that the older positions no longer apply.
   */
  observe(checkpoint: QueueEnds | null, filled: SpanMap, observation: SampledEnds): Verdict | null {
    this.#marks = this.#marks.filter(({ wallMs }) => wallMs > (checkpoint?.wallMs ?? 0));
    const last = this.#marks.at(-1) ?? checkpoint;
    const mark = this.#markOf(observation, filled, last);
    if (last === null) {
      this.#recent = [mark];
      return { checkpoint: checkpointOf(mark), break: null };
    }
    // Another node may have older samples, in which the queues are shorter.
    if (mark.wallMs <= last.askedWallMs) return null;
    const reason = this.#whyChainEnds(last, mark);
    this.#recent = [...this.#recent, mark].slice(-undoneChecks);
    if (reason !== null) {
      this.#marks = [];
      return { checkpoint: checkpointOf(mark), break: reason };
    }
    // A new master lacks the writes that nobody has acknowledged, and uses their positions again.
    const lowered = <Point extends QueueEnds>(point: Point): Point => ({
      ...point,
      ends: Object.fromEntries(
        Object.entries(point.ends).map(([name, end]) => [
          name,
          isSubstitutes(name) ? end : Math.min(end, mark.ends[name] ?? end),
        ]),
      ),
    });
    const thinned = this.#marks.filter((_, index, all) => all.length < MOST_MARKS || index % 2 === 1);
    this.#marks = [...thinned.map(lowered), mark];
    return null;
  }

  /** Returns the newest mark up to which the files fill every position, if there is one. */
  proven(checkpoint: QueueEnds, filled: SpanMap): QueueEnds | null {
    let reached: QueueEnds | null = null;
    for (const mark of this.#marks.filter(({ wallMs }) => wallMs > checkpoint.wallMs)) {
      const from: QueueEnds = reached ?? checkpoint;
      const missing = sum(holesBetween(from, mark, filled).map(([, holes]) => sizeOf(holes)));
      const used = useSubstitutes(from, filled, missing);
      if (used === null) break;
      for (const name of Object.keys(used)) used[name] = Math.max(used[name] ?? 0, mark.ends[name] ?? 0);
      reached = { ...checkpointOf(mark), ends: { ...mark.ends, ...used } };
    }
    return reached;
  }

  /** Returns the oldest mark if the group has passed its unfilled positions for so long that no file will fill them. */
  overdue(checkpoint: QueueEnds, filled: SpanMap, observation: SampledEnds): Verdict | null {
    const { positions, askedWallMs, patienceMs } = observation;
    // On RocketMQ the first queue's backlog includes the messages that wait for their redelivery.
    const passed = new Map(
      positions.queues.map((queue) => [queueName(queue), Math.min(queue.done, queue.end - queue.backlog)]),
    );
    const awaitsRetries = positions.queues.some(({ end, done, backlog }) => backlog > end - done);
    const open = this.#marks.filter(({ wallMs }) => wallMs > checkpoint.wallMs);
    for (const mark of open) {
      const hasPassed = queuesOf(mark).every(
        (name) => (passed.get(name) ?? Infinity) >= (mark.ends[name] ?? 0),
      );
      mark.passedSinceWallMs = hasPassed && !awaitsRetries ? (mark.passedSinceWallMs ?? askedWallMs) : null;
    }
    const [oldest] = open;
    if (oldest?.passedSinceWallMs == null || askedWallMs - oldest.passedSinceWallMs < patienceMs) return null;
    const holes = holesBetween(checkpoint, oldest, filled);
    const [first] = holes;
    if (first === undefined) return null;
    const count = sum(holes.map(([, spans]) => sizeOf(spans)));
    const where = `${queueText(first[0])}${holes.length > 1 ? ` and ${counted(holes.length - 1, 'other queue')}` : ''}`;
    return {
      checkpoint: checkpointOf(oldest),
      break: `The consumer group has passed up to ${counted(count, 'message')} in ${where} that no file has.`,
    };
  }

  #markOf(
    { positions: { queues, sampledMsAgo }, askedWallMs }: SampledEnds,
    filled: SpanMap,
    last: QueueEnds | null,
  ): Mark {
    const ends = Object.fromEntries(queues.map((queue) => [queueName(queue), queue.end]));
    const former = Object.entries({ ...last?.retired, ...last?.ends });
    const substitutes = this.#substitutes;
    this.#substitutes = Object.fromEntries(
      Object.keys(filled)
        .filter(isSubstitutes)
        .map((name) => [name, filled[name]?.at(-1)?.[1] ?? 0]),
    );
    return {
      wallMs: Math.max(0, askedWallMs - sampledMsAgo - sampleMs),
      askedWallMs,
      ends: { ...substitutes, ...ends },
      retired: Object.fromEntries(former.filter(([name]) => !isSubstitutes(name) && !(name in ends))),
      masters: Object.fromEntries(queues.map(({ group, master }) => [group, master])),
      passedSinceWallMs: null,
    };
  }

  #whyChainEnds(last: QueueEnds, mark: Mark): string | null {
    for (const name of queuesOf(last)) {
      const end = mark.ends[name];
      const isNewMaster = mark.masters[groupOf(name)] !== last.masters[groupOf(name)];
      // Only the newest writes can be unacknowledged. A master that lacks older ones has lost messages.
      const lowest = (isNewMaster ? this.#recent[0]?.ends[name] : undefined) ?? last.ends[name] ?? 0;
      if (end === undefined && mark.wallMs - last.askedWallMs > unseenQueueMs)
        return `The topic has lost ${queueText(name)} while no archiver was watching.`;
      if (end !== undefined && end < Math.min(lowest, last.ends[name] ?? 0))
        return `The positions of ${queueText(name)} have started over, so it was deleted or has lost messages.`;
    }
    return null;
  }
}
