/**
 * Changes the tier's members on the leader. It appends an operator's change once `planMemberChange` allows it, and
 * promotes a learner that has caught up. These commands bypass the batch of proposals, because each is valid only for the
 * configuration against which it was checked.
 */
import type { Requester } from '../leader/effects.ts';
import type { ClientRequest } from '../leader/requests.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import type { RaftConfiguration, RaftEntry } from '../raft/types.ts';
import { checkLevel } from '../state/command.ts';
import { checkCommand, decodeCommand, encodeCommand, isMemberChange } from '../state/command-codec.ts';
import type { MetadataState, TierMember } from '../state/state.ts';
import { planMemberChange, planPromotion } from '../state/tier/member-plan.ts';
import type { MemberChange } from '../state/tier/members.ts';
import { mayDecide } from './leader-watch.ts';
import type { OutgoingEffects, PendingRequests } from './pending-requests.ts';

const configurationOf = (members: readonly TierMember[]): RaftConfiguration => ({
  voters: members.flatMap(({ name, isLearner }) => (isLearner ? [] : name)),
  learners: members.flatMap(({ name, isLearner }) => (isLearner ? name : [])),
});

/** Raft's configuration in this state; null before the tier is founded. */
export const configurationOfState = ({ members }: MetadataState): RaftConfiguration | null =>
  members.size === 0 ? null : configurationOf([...members.values()]);

/** The members that a log entry names, if any. Only a log's first `tier.bootstrap` counts: the rule refuses others. */
export function membersIn({ data, index }: RaftEntry, isFirst: boolean): readonly TierMember[] | null {
  if (!isFirst && !isMemberChange(data)) return null;
  const command = decodeCommand(data, index);
  return command.type === 'member.change' || command.type === 'tier.bootstrap' ? command.members : null;
}

export function configurationIn(entry: RaftEntry, isFirst: boolean): RaftConfiguration | null {
  const members = membersIn(entry, isFirst);
  return members && configurationOf(members);
}

const UNDER_WAY = refused(
  'noLeader',
  'Another change of members or of the leader is under way; nothing was changed. Try again shortly.',
);

type Parts = {
  readonly self: NodeName;
  readonly electionTimeoutMs: number;
  readonly raft: RaftCore;
  readonly state: () => MetadataState;
  readonly pending: PendingRequests;
  readonly out: OutgoingEffects;
};

export class MemberChanges {
  readonly #parts: Parts;
  /** The learner has to reach `index` within an election timeout, or else the next round begins (thesis §4.2.1). */
  #round: { readonly index: number; readonly beganMs: number } | null = null;
  #isHandOverDue = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  request(
    requester: Requester,
    request: Extract<ClientRequest, { type: 'changeMembers' }>,
    now: Instant,
  ): void {
    const { self, raft, state, pending, out } = this.#parts;
    const { lastIndex, term } = raft.status();
    const view = { up: [self, ...raft.following()], index: lastIndex + 1 };
    const planned = this.#isSettled() ? planMemberChange(state(), request, view) : UNDER_WAY;
    if (!planned.ok || request.planOnly) {
      out.answer(requester, planned.ok ? accepted({ kind: 'memberPlan', plan: planned.value }) : planned);
      return;
    }
    const { warnings: _, ...change } = planned.value;
    const appended = this.#append(
      { type: 'member.change', ...change, by: request.by, wallMs: now.wallMs },
      now,
    );
    if (appended.ok) pending.waitForCommit(appended.value, term, requester, now.monotonicMs);
    else out.answer(requester, appended);
  }

  /** Whether a request has asked to remove or replace this leader since the last call. Its successor carries that out. */
  takeHandOver(): boolean {
    const isDue = this.#isHandOverDue;
    this.#isHandOverDue = false;
    return isDue;
  }

  /** Promotes the learner once it has caught up. */
  tick(now: Instant): void {
    const { raft, state, electionTimeoutMs } = this.#parts;
    const { configuration, matchIndex, lastIndex } = raft.status();
    const [learner] = configuration.learners;
    if (learner === undefined || !this.#isSettled() || !state().joined.has(learner)) {
      this.#round = null;
      return;
    }
    if (this.#round === null || now.monotonicMs - this.#round.beganMs > electionTimeoutMs)
      this.#round = { index: lastIndex, beganMs: now.monotonicMs };
    if ((matchIndex.get(learner) ?? 0) < this.#round.index || !raft.following().includes(learner)) return;
    const promotion = planPromotion(state(), learner);
    this.#append({ type: 'member.change', ...promotion, by: 'pollux', wallMs: now.wallMs }, now);
  }

  /** Whether this node leads, and its applied state has the configuration that Raft uses. */
  #isSettled(): boolean {
    const status = this.#parts.raft.status();
    const state = this.#parts.state();
    return (
      mayDecide(status, state) && state.tierId !== null && status.configuration.index <= state.appliedIndex
    );
  }

  #append(command: MemberChange, now: Instant): Result<number> {
    const { self, raft, state } = this.#parts;
    for (const checked of [checkLevel(command, state().featureLevel), checkCommand(command)])
      if (!checked.ok) return checked;
    if (!configurationOf(command.members).voters.includes(self)) {
      this.#isHandOverDue = true;
      return UNDER_WAY;
    }
    const index = raft.reconfigure(encodeCommand(command), now.monotonicMs);
    return index === null ? UNDER_WAY : accepted(index);
  }
}
