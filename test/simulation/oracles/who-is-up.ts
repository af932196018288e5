/** A node calls no other one up while nothing has reached it for seconds: what others once told it grows old too. */
import { demand } from '../world/violation.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

const LOOK_EVERY_MS = 250;
const NAMED_WITHIN_MS = 3_000;

export function whoIsUp(): Oracle {
  let overview = BEFORE_ANYTHING;
  const counts = { aloneForLong: 0 };
  /** By node, in the time of its own clock: it cannot know of a time for which its machine was suspended. */
  const lives = new Map<string, { lookedMs: number; busyMs: number }>();

  return {
    counts,
    begin(everything) {
      overview = everything;
    },
    crashed(node) {
      lives.delete(node.name);
    },
    stepped(node, input) {
      const now = node.clock.now();
      const life = lives.get(node.name) ?? { lookedMs: 0, busyMs: now.monotonicMs };
      lives.set(node.name, life);
      // Messages that waited for the disk are read when it is done.
      if (input.kind === 'peer' || input.kind === 'persisted') life.busyMs = now.monotonicMs;
      if (overview.nowMs() - life.lookedMs < LOOK_EVERY_MS) return;
      life.lookedMs = overview.nowMs();
      const isAlone = now.monotonicMs - life.busyMs > NAMED_WITHIN_MS;
      if (!isAlone) return;
      counts.aloneForLong += 1;
      const { nodes } = node.loop().nodeHealth(now);
      for (const { node: other, state } of nodes) {
        if (other === node.name) continue;
        const says = (): string => `${node.name} calls ${other} ${state}`;
        demand(state === 'silent' || state === 'unknown', 'a node that hears nobody calls nobody up', says);
      }
    },
  };
}
