/**
 * Answers that grow with the state or the request, up to tens of MB. Anybody may request them, and they are built on
 * the consensus thread. Each endpoint therefore builds one at a time, and encodes it in time slices.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Steps } from '../core/primitives/steps.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';

const ITEMS_PER_STEP = 64;

/** Produces the bytes of `visibleJson(answer)`, and yields regularly while it encodes the top-level arrays. */
export function* encodeAnswer(answer: object): Steps<Buffer> {
  const chunks = [Buffer.from('{')];
  for (const [name, value] of Object.entries(answer)) {
    if (value === undefined) continue;
    chunks.push(Buffer.from(`${chunks.length === 1 ? '' : ','}${visibleJson(name)}:`));
    if (!Array.isArray(value)) {
      chunks.push(Buffer.from(visibleJson(value)));
      continue;
    }
    chunks.push(Buffer.from('['));
    for (let at = 0; at < value.length; at += ITEMS_PER_STEP) {
      const items = visibleJson(value.slice(at, at + ITEMS_PER_STEP)).slice(1, -1);
      chunks.push(Buffer.from(at === 0 ? items : `,${items}`));
      yield items.length;
    }
    chunks.push(Buffer.from(']'));
  }
  return Buffer.concat([...chunks, Buffer.from('}')]);
}

/**
 * Runs jobs in the order of their arrival, with a turn of the event loop before each. A job that waits has built nothing yet,
 * so it holds no memory. The caller limits how many wait.
 */
export function oneAtATime(): <Value>(job: () => Promise<Value>) => Promise<Value> {
  let last: Promise<unknown> = Promise.resolve();
  return (job) => {
    const result = last.then(() => nextTurn()).then(job);
    // The result is dropped here, or the last answer would stay in memory.
    last = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  };
}
