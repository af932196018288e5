/** Judges the logs of applications. It asks neither the tier nor a server, and shares no code with the product. */
import { type Handling, handlingsIn, type LogLine, queueOf } from './log.ts';

/** Ids of acknowledged messages that no handler has finished. */
export function neverHandled(log: readonly LogLine[]): string[] {
  const done = new Set(handlingsIn(log).flatMap(({ id, isDone }) => (isDone ? [id] : [])));
  return log.flatMap(({ kind, id }) => (kind === 'acknowledged' && !done.has(id) ? [id] : []));
}

/** How often a message was finished that had been finished before. */
export function repeats(log: readonly LogLine[]): number {
  const done = handlingsIn(log).filter(({ isDone }) => isDone);
  return done.length - new Set(done.map(({ id }) => id)).size;
}

/** From the first handler's start to the last handler's end, of one member under one generation of one queue. */
type Tenure = {
  readonly queue: string;
  readonly member: string;
  readonly generation: number;
  fromMs: number;
  toMs: number;
};

function tenuresOf(handlings: readonly Handling[]): Tenure[] {
  const tenures = new Map<string, Tenure>();
  for (const handling of handlings) {
    const { member, generation, beganMs, atMs } = handling;
    const queue = queueOf(handling);
    const key = `${queue} ${generation} ${member}`;
    const tenure = tenures.get(key) ?? { queue, member, generation, fromMs: beganMs, toMs: atMs };
    tenure.fromMs = Math.min(tenure.fromMs, beganMs);
    tenure.toMs = Math.max(tenure.toMs, atMs);
    tenures.set(key, tenure);
  }
  return [...tenures.values()];
}

/** One sentence for each queue on which a handler ran after a later generation had begun, or two members shared one. */
export function readUnderTwoGenerations(log: readonly LogLine[]): string[] {
  const tenures = tenuresOf(handlingsIn(log));
  const found = new Map<string, string>();
  for (const old of tenures) {
    for (const next of tenures.filter((one) => one !== old && one.queue === old.queue)) {
      const who = `${old.queue}: ${old.member} read under generation ${old.generation}`;
      if (next.generation === old.generation) found.set(old.queue, `${who}, and so did ${next.member}`);
      if (next.generation > old.generation && next.fromMs < old.toMs) {
        const lateMs = Math.ceil(old.toMs - next.fromMs);
        found.set(old.queue, `${who}, ${lateMs} ms after ${next.member} began under ${next.generation}`);
      }
    }
  }
  return [...found.values()];
}

/** How often a queue was read on under another generation. Without one, the judge had nothing to look at. */
export function generationChanges(log: readonly LogLine[]): number {
  const tenures = tenuresOf(handlingsIn(log));
  return tenures.length - new Set(tenures.map(({ queue }) => queue)).size;
}
