/** Mistakes in telling a busy master, a lost one and one that cannot serve apart. */
import type { Mutant } from './mutant.ts';

const SUSPICION = 'src/core/detection/suspicion.ts';

export const DETECTION_MUTANTS: readonly Mutant[] = [
  {
    name: 'take-a-full-backlog-for-a-lost-host',
    file: 'src/core/detection/evidence-store.ts',
    find: " && draft.host !== 'there'",
    replace: '',
    scenario: 'busy-master-with-a-full-backlog',
  },
  {
    name: 'remove-the-slaves-of-a-busy-master',
    file: SUSPICION,
    find: 'if (awaitsPing(input, master))',
    replace: 'if (false)',
    scenario: 'busy-master-with-a-full-backlog',
  },
  {
    name: 'hurry-without-a-flow-of-writes',
    file: 'src/core/detection/evidence.ts',
    find: 'const FLOWING_RISES = 8;',
    replace: 'const FLOWING_RISES = 0;',
    scenario: 'nodes-shut-out-under-sparse-writes',
  },
  {
    name: 'overlook-writes-after-the-last-answer',
    file: SUSPICION,
    find: 'stillReceiving(followers, masterAddress, lostMs, lostMs, input) !== null',
    replace: 'false',
    scenario: 'nodes-shut-out-before-writes-end',
  },
  {
    name: 'wait-for-a-slave-that-drains-its-socket',
    profile: 'outages',
    file: 'src/core/detection/outrun.ts',
    find: 'offset > report.offset',
    replace: 'false',
  },
  {
    name: 'leave-a-master-that-cannot-save',
    file: 'src/redis/probe.ts',
    find: "ping.detail.includes('MISCONF')",
    replace: 'false',
    scenario: 'master-that-cannot-save',
  },
  {
    name: 'wait-for-a-slave-whose-host-is-gone',
    file: 'src/core/failover/redis/detection/dead-slave.ts',
    find: ' || hasLostItsHost(context, group, id, now)',
    replace: '',
  },
  {
    name: 'drop-a-slave-that-was-hidden-with-its-master',
    file: 'src/core/failover/redis/detection/dead-slave.ts',
    find: ' || (master.returnedAtMs ?? 0) > heardMs',
    replace: '',
  },
  {
    name: 'let-an-answer-hold-while-a-probe-is-overdue',
    file: 'src/redis/server-watcher.ts',
    find: ' || this.#resultHolds) this.#observe',
    replace: ') this.#observe',
  },
  {
    name: 'keep-a-doubt-from-the-followers',
    file: 'src/core/node/evidence-sharing.ts',
    find: 'message.closeWatch ?? []',
    replace: '[]',
  },
  {
    name: 'overlook-a-slave-that-owes-an-acknowledgement',
    file: 'src/redis/server-watcher.ts',
    find: "news === 'unacknowledged'",
    replace: 'false',
  },
].map((mutant) => ({ ...mutant, profile: mutant.profile ?? 'detection' }));
