/** Mistakes in changes of members, and in the recovery of a last survivor. */
import type { Mutant } from './mutant.ts';

const MISTAKES: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'change-members-before-the-last-change-is-committed',
    file: 'src/core/raft/leadership.ts',
    find: 'if (!this.hasCommittedInTerm || configurations.latest.index > commitIndex) return null;',
    replace: 'if (!this.hasCommittedInTerm || commitIndex < 0) return null;',
    also: [
      {
        file: 'src/core/node/member-changes.ts',
        find: 'status.configuration.index <= state.appliedIndex',
        replace: 'true',
      },
      {
        file: 'src/core/raft/leadership.ts',
        find: 'assert(isSingleChange(configurations.latest, next),',
        replace: 'assert(isSingleChange(next, next),',
      },
    ],
  },
  {
    name: 'change-members-before-anything-was-committed-in-the-term',
    file: 'src/core/raft/leadership.ts',
    find: 'if (!this.hasCommittedInTerm || configurations.latest.index',
    replace: 'if (configurations.latest.index',
    also: [
      {
        file: 'src/core/node/member-changes.ts',
        find: 'mayDecide(status, state) &&',
        replace: "status.role === 'leader' &&",
      },
      {
        file: 'src/core/node/request-router.ts',
        find: 'else if (mayDecide(raft.status(), applied.state())) decide',
        replace:
          "else if (request.type === 'changeMembers' || mayDecide(raft.status(), applied.state())) decide",
      },
    ],
  },
  {
    name: 'count-a-learner-for-commits',
    file: 'src/core/raft/replication.ts',
    find: 'if (voters.includes(peer)) this.#scratch',
    replace: 'if (voters.includes(peer) || peer.length > 0) this.#scratch',
  },
  {
    name: 'let-a-learner-campaign',
    file: 'src/core/raft/node-state.ts',
    find: 'this.voters.includes(this.options.self) &&',
    replace: 'this.voters.length > 0 &&',
  },
  {
    name: 'keep-a-configuration-that-was-cut-from-the-log',
    file: 'src/core/raft/follower.ts',
    find: 'configurations.truncatedFrom(entry.index);',
    replace: 'void configurations;',
    seeds: 2_000,
  },
  {
    name: 'count-the-votes-of-removed-members-after-a-snapshot',
    file: 'src/core/node/node-loop.ts',
    find: 'this.#raft.restoreConfiguration(configurationOfState(this.state()));',
    replace: '',
    scenario: 'members-from-a-snapshot',
  },
  {
    name: 'use-a-renewed-lease-before-the-commits-are-applied',
    file: 'src/core/node/leader-watch.ts',
    find: 'if (leaseUntilMs > limitMs) return limitMs;',
    replace: '',
    scenario: 'leader-that-resumes-behind-its-commits',
  },
  {
    name: 'vote-for-a-log-that-lacks-the-own-admission',
    file: 'src/core/raft/node-state.ts',
    find: 'this.log.isCoveredBy(lastIndex, lastTerm) && this.#coversAdmission(lastIndex, lastTerm)',
    replace: 'this.log.isCoveredBy(lastIndex, lastTerm)',
    seeds: 2_000,
  },
  {
    name: 'keep-a-removed-member-in-the-state',
    file: 'src/core/state/tier/members.ts',
    find: 'store.members = members;',
    replace: 'store.members = new Map([...store.members, ...members]);',
  },
  {
    name: 'recover-in-the-term-of-the-survivor',
    file: 'src/backup/recovery.ts',
    find: 'const term = lowestTerm(next);',
    replace: 'const term = log.hardState.term + 1; Object.assign(next, { restoredEpoch: lowestTerm(held) });',
  },
  {
    name: 'recover-only-what-is-known-to-be-committed',
    file: 'src/backup/recovery.ts',
    find: 'const held = stateOf(log);',
    replace:
      'const held = stateOf({ ...log, entries: log.entries.filter(({ index }) => index <= log.hardState.commitIndex) });',
  },
];

export const MEMBER_MUTANTS: readonly Mutant[] = MISTAKES.map((mutant) => ({
  ...mutant,
  profile: 'members',
}));
