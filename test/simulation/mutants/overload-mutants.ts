/** Mistakes that let a node's own load cause an election or a failover, or prevent one that is needed. */
import type { Mutant } from './mutant.ts';

export const OVERLOAD_MUTANTS: readonly Mutant[] = [
  {
    name: 'send-heartbeats-only-at-ticks',
    file: 'src/core/raft/raft-core.ts',
    find: 'this.#leadership.collectHeartbeats()',
    replace: 'false',
  },
  {
    name: 'leave-the-leader-without-a-sign-of-life',
    file: 'src/core/raft/raft-core.ts',
    find: 'this.#follower.repeatReply()',
    replace: '[]',
  },
  {
    name: 'count-own-lateness-against-the-leader',
    file: 'src/core/raft/raft-core.ts',
    find: 'this.#state.electionDeadlineMs += lateMs;',
    replace: '',
  },
  {
    name: 'count-own-lateness-against-the-followers',
    file: 'src/core/raft/leadership.ts',
    find: 'progress.heardMs += lateMs;',
    replace: 'progress.heardMs += 0;',
  },
  {
    name: 'count-own-lateness-against-servers',
    file: 'src/core/detection/lateness.ts',
    find: ' - this.since(sinceMs);',
    replace: ';',
    also: [
      // Otherwise the node would take its disk for stuck, and an election would hide the failover.
      {
        file: 'src/core/node/node-loop.ts',
        find: 'return waitedMs >= this.#options.raft.electionTimeoutMs;',
        replace: 'return false;',
      },
    ],
  },
  {
    name: 'take-own-lateness-for-a-slow-disk',
    file: 'src/core/node/node-loop.ts',
    find: ' && lateness.since(batch.sinceMs) === 0',
    replace: '',
  },
  {
    name: 'abstain-for-as-long-as-the-load-lasts',
    file: 'src/core/node/coordinator.ts',
    find: 'const STALLS_APART_MS = 5_000;',
    replace: 'const STALLS_APART_MS = 0;',
  },
].map((mutant) => ({ ...mutant, profile: 'overload' as const, seeds: 100 }));
