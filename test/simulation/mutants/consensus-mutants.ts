/** Mistakes in consensus and in the loop around it. The Raft paper, or a known trap, warns of each. */
import type { Change, Mutant } from './mutant.ts';

const VOTES: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'skip-the-persistence-of-a-vote',
    file: 'src/core/raft/durability.ts',
    find: 'votedFor !== this.#written.votedFor',
    replace: 'false',
  },
  {
    name: 'vote-twice-in-a-term',
    file: 'src/core/raft/election.ts',
    find: '(state.votedFor === null || state.votedFor === from) &&',
    replace: '',
  },
  {
    name: 'vote-for-a-log-that-lacks-entries',
    file: 'src/core/raft/election.ts',
    find: `message.term === state.term &&
      (state.votedFor === null || state.votedFor === from) &&
      state.isUpToDate(message.lastIndex, message.lastTerm);`,
    replace: 'message.term === state.term && (state.votedFor === null || state.votedFor === from);',
  },
  {
    name: 'send-a-vote-before-it-is-on-disk',
    file: 'src/core/raft/election.ts',
    find: "state.outbox.sendAfterPersist(from, { type: 'voteReply'",
    replace: "state.outbox.sendNow(from, { type: 'voteReply'",
  },
  {
    name: 'tear-the-vote-from-its-term',
    file: 'src/core/raft/durability.ts',
    find: `    return {
      hardState,
      snapshot,`,
    replace: `    return {
      hardState: { ...hardState, votedFor: this.#written.votedFor },
      snapshot,`,
  },
  {
    name: 'tear-the-term-from-its-entries',
    file: 'src/core/raft/durability.ts',
    find: `    return {
      hardState,
      snapshot,`,
    replace: `    return {
      hardState: from <= lastIndex ? this.#written : hardState,
      snapshot,`,
  },
  {
    name: 'ignore-pre-vote',
    file: 'src/core/raft/election.ts',
    find: 'if (state.nowMs >= state.electionDeadlineMs) return this.startPreVote();',
    replace: 'if (state.nowMs >= state.electionDeadlineMs) this.campaign(false);',
  },
  {
    name: 'grant-every-pre-vote',
    file: 'src/core/raft/election.ts',
    find: '!state.standsByLeader &&',
    replace: '',
  },
  {
    name: 'listen-to-votes-under-a-leader',
    file: 'src/core/raft/election.ts',
    find: 'return this.#state.standsByLeader && !message.transfer;',
    replace: 'return false;',
  },
  {
    name: 'forget-at-a-restart-what-was-promised-to-a-lease',
    file: 'src/core/raft/node-state.ts',
    find: 'hardState.term > 0 && !this.isAlone ? nowMs : Number.NEGATIVE_INFINITY',
    replace: 'Number.NEGATIVE_INFINITY',
  },
  {
    name: 'two-of-five-are-a-majority',
    file: 'src/core/raft/quorum.ts',
    find: 'Math.floor(voters / 2) + 1',
    replace: 'Math.ceil(voters / 2.5)',
  },
  {
    name: 'keep-the-vote-in-a-new-term',
    file: 'src/core/raft/node-state.ts',
    find: `    this.votedFor = null;
    this.leader = null;`,
    replace: '    this.leader = null;',
  },
];

const LOGS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'count-an-entry-of-an-old-term-as-committed',
    file: 'src/core/raft/leadership.ts',
    find: 'if (index <= state.commitIndex || state.log.termAt(index) !== state.term) return;',
    replace: 'if (index <= state.commitIndex) return;',
    seeds: 3_000,
  },
  {
    name: 'forget-the-entry-that-begins-a-term',
    file: 'src/core/raft/leadership.ts',
    find: "state.log.append({ index: this.#firstIndex, term: state.term, kind: 'empty', data: NO_DATA });",
    replace: 'void NO_DATA;',
  },
  {
    name: 'apply-before-the-own-disk-has-it',
    file: 'src/core/raft/durability.ts',
    find: 'this.#batchOut = { hardState, lastIndex };',
    replace: 'this.#batchOut = { hardState, lastIndex }; this.#persistedIndex = lastIndex;',
  },
  {
    name: 'commit-past-the-own-disk',
    file: 'src/core/raft/leadership.ts',
    find: 'Math.min(this.#replication.matchedByMajority(), state.durability.persistedIndex)',
    replace: 'this.#replication.matchedByMajority()',
  },
  {
    name: 'answer-an-append-before-it-is-on-disk',
    file: 'src/core/raft/follower.ts',
    find: "outbox.sendAfterPersist(to, { type: 'appendReply', term, round, outcome });",
    replace: "outbox.sendNow(to, { type: 'appendReply', term, round, outcome });",
  },
  {
    name: 'append-behind-an-entry-of-another-term',
    file: 'src/core/raft/follower.ts',
    find: 'if (log.termAt(previousIndex) !== previousTerm) {',
    replace: 'if (log.termAt(previousIndex) === null) {',
  },
  {
    name: 'claim-the-whole-log-as-matching',
    file: 'src/core/raft/follower.ts',
    find: 'const matchIndex = previousIndex + entries.length;',
    replace: 'const matchIndex = log.lastIndex;',
  },
  {
    name: 'learn-of-commits-past-what-matches',
    file: 'src/core/raft/follower.ts',
    find: 'this.#state.learnCommit(Math.min(commitIndex, matchIndex));',
    replace: 'this.#state.learnCommit(Math.min(commitIndex, log.lastIndex));',
  },
  {
    name: 'keep-on-disk-what-was-cut-from-the-log',
    file: 'src/core/raft/follower.ts',
    find: `        durability.cutFrom(entry.index);
`,
    replace: '',
  },
  {
    name: 'take-for-written-what-came-after-the-batch',
    file: 'src/core/raft/durability.ts',
    find: `    this.#persistedIndex = batch.lastIndex;
    this.#storedIndex`,
    replace: `    this.#persistedIndex = this.#log.lastIndex;
    this.#storedIndex`,
  },
  {
    name: 'compact-one-entry-too-many',
    file: 'src/core/raft/durability.ts',
    find: 'compactBelow: snapshot === null ? null : snapshot.index + 1,',
    replace: 'compactBelow: snapshot === null ? null : snapshot.index + 2,',
  },
  {
    name: 'step-back-from-a-rejection-by-nothing',
    file: 'src/core/raft/replication.ts',
    find: 'progress.probeFrom(Math.max(agreed, progress.matchIndex) + 1);',
    replace: 'progress.probeFrom(Math.max(rejectedIndex, progress.matchIndex) + 1);',
  },
  {
    name: 'commit-at-the-pace-of-the-fastest',
    file: 'src/core/raft/quorum.ts',
    find: 'values[majorityOf(values.length) - 1] ?? 0',
    replace: 'values[Math.max(0, majorityOf(values.length) - 2)] ?? 0',
  },
];

const LEADERS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'confirm-a-read-by-a-round-begun-before-it',
    file: 'src/core/raft/read-queue.ts',
    find: '(this.#reads[count]?.askedInRound ?? answered) < answered',
    replace: '(this.#reads[count]?.askedInRound ?? answered + 1) <= answered',
  },
  {
    name: 'confirm-reads-by-nobody-else',
    file: 'src/core/raft/leadership.ts',
    find: 'this.#reads.confirmedBy(this.#replication.answeredByMajority())',
    replace: 'this.#reads.confirmedBy(this.#replication.currentRound)',
  },
  {
    name: 'read-before-anything-was-committed-in-the-term',
    file: 'src/core/raft/leadership.ts',
    find: 'if (!this.hasCommittedInTerm) return false;',
    replace: '',
  },
  {
    name: 'never-step-down-without-a-majority',
    file: 'src/core/raft/leadership.ts',
    find: "if (!this.#replication.isHeardByMajority()) return 'stepsDown';",
    replace: '',
  },
  {
    name: 'hold-a-lease-longer-than-others-stand-by-it',
    file: 'src/core/raft/leadership.ts',
    find: 'begunMs + electionTimeoutMs * (1 - clockDriftRatio)',
    replace: 'begunMs + electionTimeoutMs * (1 + 2 * clockDriftRatio)',
  },
  {
    name: 'begin-a-lease-when-its-answer-arrives',
    file: 'src/core/raft/leadership.ts',
    find: 'Math.max(this.#leaseUntilMs, begunMs + ',
    replace: 'Math.max(this.#leaseUntilMs, this.#state.nowMs + ',
  },
  {
    name: 'keep-the-lease-over-a-hand-over',
    file: 'src/core/raft/leadership.ts',
    find: 'return this.#timeoutNowSent ? 0 : this.#leaseUntilMs;',
    replace: 'return this.#leaseUntilMs;',
  },
  {
    name: 'tell-of-a-lease-that-ended-only-after-the-batch',
    file: 'src/core/node/node-loop.ts',
    find: `      this.#noticeLeadership(now);
      this.#out.raft(ahead.messagesNow);
      this.#applyAll(ahead, now);`,
    replace: `      this.#out.raft(ahead.messagesNow);
      for (const entry of ahead.committed) this.#apply(entry, now);
      for (const { readId, index } of ahead.confirmedReads) this.#clients.readConfirmed(readId, index, now);
      this.#clients.applied();`,
    seeds: 6_000,
  },
  {
    name: 'go-ahead-as-a-follower',
    file: 'src/core/raft/raft-core.ts',
    find: 'if (this.#leadership === null) return false;',
    replace: 'if (this.#leadership === null) return this.#appliedIndex < this.#state.durableCommitIndex;',
  },
  {
    name: 'never-send-a-lost-chunk-again',
    file: 'src/core/raft/replication.ts',
    find: 'return this.isHeard(progress) && this.#state.nowMs - transfer.chunkSentMs >= electionTimeoutMs;',
    replace: 'return electionTimeoutMs < 0;',
  },
];

const SNAPSHOTS_AND_ANSWERS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'accept-a-stale-snapshot',
    file: 'src/core/raft/follower.ts',
    find: 'if (index <= state.commitIndex) {',
    replace: 'if (index < 0) {',
  },
  {
    name: 'take-chunks-in-any-order',
    file: 'src/core/raft/snapshot-assembly.ts',
    find: 'if (chunk.offset === partial.receivedBytes) {',
    replace: 'if (chunk.offset >= 0) {',
  },
  {
    name: 'acknowledge-a-snapshot-before-it-is-on-disk',
    file: 'src/core/raft/follower.ts',
    find: `    state.outbox.sendAfterPersist(from, {
      type: 'snapshotReply',`,
    replace: `    state.outbox.sendNow(from, {
      type: 'snapshotReply',`,
  },
  {
    name: 'forget-to-restore-a-snapshot',
    file: 'src/core/node/node-loop.ts',
    find: '      this.#snapshots.restore();\n',
    replace: '',
  },
  {
    name: 'write-each-field-as-it-is-when-its-slice-comes',
    file: 'src/core/state/snapshot.ts',
    find: 'yield* pieces;',
    replace: 'yield* fieldNamed(name).write(state[name]);',
  },
  {
    name: 'name-a-snapshot-by-the-index-at-its-end',
    file: 'src/core/node/snapshots.ts',
    find: 'this.#raft.compact(index, data);',
    replace: 'this.#raft.compact(this.#applied.state().appliedIndex, data);',
  },
  {
    name: 'send-a-snapshot-whose-bytes-were-freed',
    file: 'src/core/raft/replication.ts',
    find: 'snapshot.data !== RELEASED_BYTES',
    replace: 'true',
  },
  {
    name: 'free-a-snapshot-that-is-being-sent',
    file: 'src/core/raft/raft-core.ts',
    find: 'this.#leadership?.sends(snapshot) === true',
    replace: 'false',
  },
  {
    name: 'forget-a-snapshot-that-was-staged-during-a-batch',
    file: 'src/core/node/node-loop.ts',
    find: 'this.#snapshots.beginIfDue();\n    this.#snapshots.compactIfStaged();',
    replace: 'this.#snapshots.beginIfDue();',
  },
  {
    name: 'answer-a-barrier-before-it-is-applied',
    file: 'src/core/node/pending-requests.ts',
    find: 'barriers.filter(({ value }) => value.index <= appliedIndex)',
    replace: 'barriers.filter(({ value }) => value.index <= appliedIndex + 3)',
  },
  {
    name: 'read-at-once-on-the-leader',
    file: 'src/core/node/request-router.ts',
    find: "if (request.type === 'readBarrier') this.#readBarrier(requester, request.isLeaseEnough === true, now);",
    replace:
      "if (request.type === 'readBarrier') out.answer(requester, accepted({ kind: 'current', index: applied.state().appliedIndex }));",
  },
  {
    name: 'never-give-up-on-a-request',
    file: 'src/core/node/pending-requests.ts',
    find: 'if (nowMs < nextDeadlineCheckMs) return [];',
    replace: 'if (nowMs < Number.POSITIVE_INFINITY) return [];',
  },
  {
    name: 'step-anything-in-the-middle-of-a-batch',
    file: 'src/core/node/node-loop.ts',
    find: "return input.message.kind === 'raft' && !raft.mayStepAhead(input.message.message);",
    replace: 'return false;',
  },
  {
    name: 'apply-refused-commands-all-the-same',
    file: 'src/core/state/tier/tier.ts',
    find: 'store.keyValues.delete(',
    replace: 'store.keyValues.clear(); store.keyValues.delete(',
  },
];

const ROUNDS_ANEW: Change = {
  file: 'src/core/raft/replication.ts',
  find: 'this.#roundsBefore = state.rounds.current;',
  replace: `Object.assign(state, { rounds: new Rounds(state.limits.roundsRemembered) });
    this.#roundsBefore = 0;`,
};
const ROUNDS_IMPORT: Change = {
  file: 'src/core/raft/replication.ts',
  find: "import { reachedByMajority } from './quorum.ts';",
  replace: "import { reachedByMajority } from './quorum.ts';\nimport { Rounds } from './rounds.ts';",
};

const OLD_NEWS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'campaign-at-once-when-asked-in-another-term',
    file: 'src/core/raft/raft-core.ts',
    find: 'if (message.term === this.#state.term && this.#state.leader === from) this',
    replace: 'if (this.#state.leader === from) this',
    seeds: 2_000,
  },
  {
    name: 'campaign-at-once-for-somebody-else-than-the-leader',
    file: 'src/core/raft/raft-core.ts',
    find: 'if (message.term === this.#state.term && this.#state.leader === from) this',
    replace: 'if (message.term === this.#state.term) this',
    seeds: 2_000,
  },
  {
    name: 'count-the-answers-of-another-term',
    file: 'src/core/raft/raft-core.ts',
    find: 'if (message.term === this.#state.term) this.#leadership?.onReply(from, message);',
    replace: 'this.#leadership?.onReply(from, message);',
    // The round numbers also prevent this bug, so that check is removed too.
    also: [ROUNDS_ANEW, ROUNDS_IMPORT],
    seeds: 2_000,
  },
];

/** Bugs that the first release had. */
const RELEASED: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'number-the-rounds-anew-in-each-term',
    ...ROUNDS_ANEW,
    also: [ROUNDS_IMPORT],
    seeds: 1_000,
    scenario: 'lease-renewed-by-answers-to-the-former-term',
  },
  {
    name: 'let-the-file-decide-who-votes',
    file: 'src/main/membership.ts',
    find: 'const members = membersHeldBy(restored);',
    replace: `if (nodes.length > 0) return { ok: true, value: { decidedBy: 'file', voters: nodes, differences: [] } };
  const members = membersHeldBy(restored);`,
    seeds: 200,
    scenario: 'node-that-was-started-alone',
  },
  {
    name: 'overlook-an-older-copy-of-a-disk',
    file: 'src/core/raft/replication.ts',
    find: 'else if (this.#isRegression(progress, round, outcome)) this.#regressed.add(from);',
    replace: '',
    seeds: 1_000,
    scenario: 'follower-with-an-older-copy-of-its-disk',
  },
  {
    name: 'call-a-state-current-by-when-messages-arrive',
    file: 'src/core/node/node-loop.ts',
    find: 'this.#leaderWatch.heard(from, raftMessage, this.#raft.status(), now.monotonicMs);',
    replace: `this.#leaderWatch.heard(from, raftMessage, this.#raft.status(), now.monotonicMs);
        const { leader, term } = this.#raft.status();
        if (raftMessage.type === 'append' && raftMessage.commitIndex > 0 && leader === from && term === raftMessage.term) {
          this.#currency.ask(0, now.monotonicMs);
          this.#currency.answered(0, raftMessage.commitIndex, this.#applied.state().appliedIndex);
        }`,
    seeds: 100,
    scenario: 'news-that-were-long-on-their-way',
  },
  {
    name: 'lose-the-own-wake-up-in-a-full-inbox',
    file: 'src/core/node/node-loop.ts',
    find: `    if (input.kind === 'settle') {
      // Once the batch is on disk, it is asked for again.
      this.#isSettleAsked = false;
      return;
    }
`,
    replace: '',
    seeds: 1_000,
    scenario: 'flood-during-a-stalled-disk',
  },
  {
    name: 'trust-a-clock-that-stood-still',
    file: 'src/platform/clock.ts',
    find: 'if (missingMs > APART_MS) suspendedMs += missingMs;',
    replace: 'void missingMs;',
    seeds: 200,
    scenario: 'leader-on-a-suspended-machine',
  },
];

const LOST_DISKS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'forget-nothing-of-a-node-that-lost-its-disk',
    file: 'src/core/node/node-loop.ts',
    find: "if (applied.command.type === 'member.join') this.#raft.forget(applied.command.node);",
    replace: '',
    seeds: 2_000,
  },
  {
    name: 'take-part-at-once-without-a-disk',
    file: 'src/main/join-gate.ts',
    find: 'restored.hardState.term === 0;',
    replace: 'restored.hardState.term < 0;',
  },
  {
    name: 'take-part-at-the-first-answer-whatever-it-says',
    file: 'src/main/join-gate.ts',
    find: 'switch (reply.refusal.code) {',
    replace: `if (reply.refusal.code === 'noLeader') return { kind: 'admitted', at: { index: 0, term: 0 } };
    switch (reply.refusal.code) {`,
  },
];

export const CONSENSUS_MUTANTS: readonly Mutant[] = [
  ...VOTES,
  ...LOGS,
  ...LEADERS,
  ...SNAPSHOTS_AND_ANSWERS,
  ...OLD_NEWS,
  ...LOST_DISKS,
  ...RELEASED,
].map((mutant) => ({ ...mutant, profile: 'consensus' as const }));
