/**
 * Answers that grow with the state or the request, up to tens of MB. Anybody may request them, and they are built on
 * the consensus thread. Each endpoint therefore builds one at a time, and encodes it in time slices.
 */

import type { Steps } from '../core/primitives/steps.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';
import { joinInSteps, sharedJobs } from '../platform/turns.ts';
import type { HttpListenerPorts } from './endpoint.ts';

const ITEMS_PER_STEP = 64;
/** An answer of at least `fromBytes` is kept for `forMs`. A smaller one costs too little to be worth its age. */
const KEPT_ANSWERS = { fromBytes: 256 * 1024, forMs: 1_000 } as const;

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
  return yield* joinInSteps([...chunks, Buffer.from('}')]);
}

/**
 * For an answer that is the same for all callers: those who wait together share one. A large answer is also kept
 * briefly, unless the replicated state changes, so that a caller always reads what it has written.
 */
export function sharedAnswer<Answer>(
  { nodeApi, timers }: Pick<HttpListenerPorts, 'nodeApi' | 'timers'>,
  bytesOf: (answer: Answer) => number,
): (build: () => Promise<Answer>) => Promise<Answer> {
  const share = sharedJobs<Answer>();
  let kept: { readonly answer: Answer; readonly appliedIndex: number; cancel(): void } | null = null;
  const forget = (): void => {
    kept?.cancel();
    kept = null;
  };
  return (build) =>
    share('', async () => {
      const { appliedIndex } = nodeApi.state();
      if (kept?.appliedIndex === appliedIndex) return kept.answer;
      forget();
      const answer = await build();
      if (bytesOf(answer) >= KEPT_ANSWERS.fromBytes)
        kept = { answer, appliedIndex, cancel: timers.after(KEPT_ANSWERS.forMs, forget) };
      return answer;
    });
}
