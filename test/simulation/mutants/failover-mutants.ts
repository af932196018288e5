/** Mistakes in failover: in the choice and its proof, in the order of steps, and in what is done to servers. */
import type { Change, Mutant } from './mutant.ts';

/** The repair of links also reattaches a slave that cannot log in, so it would hide a bug in the first guard. */
const NO_LINK_REPAIR: Change = {
  file: 'src/core/failover/redis/maintenance/link-repair.ts',
  find: 'if (absencesOf(run).size === 0 || !hasMaintenance(group)) return;',
  replace: 'if (absencesOf(run).size >= 0 || !hasMaintenance(group)) return;',
};

const CHOICE: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'promote-by-priority',
    file: 'src/core/promotion/candidates.ts',
    find: '    const place = comparePlaces(other.place, one.place);\n',
    replace: `    const priority = replicaOf(group, one.replica).priority - replicaOf(group, other.replica).priority;
    if (priority !== 0) return priority;
    const place = comparePlaces(other.place, one.place);
`,
  },
  {
    name: 'promote-the-one-furthest-behind',
    file: 'src/core/promotion/candidates.ts',
    find: 'const place = comparePlaces(other.place, one.place);',
    replace: 'const place = comparePlaces(one.place, other.place);',
    also: [
      {
        file: 'src/core/promotion/candidates.ts',
        find: 'if (shared >= other.place.offset) return true;',
        replace: 'if (shared >= 0n) return true;',
      },
    ],
  },
  {
    name: 'skip-the-guard-of-the-proof',
    file: 'src/core/promotion/coverage.ts',
    find: '!promisesNothing(set) && !covers(set, counted) && !counted.some((read) => holdsAllOf(set, read, group)),',
    replace: '!promisesNothing(set) && !covers(set, counted) && counted.length < 0,',
  },
  {
    name: 'read-one-member-too-few',
    file: 'src/core/promotion/coverage.ts',
    find: 'set.members.length - acknowledgingCount(set) + 1;',
    replace: 'set.members.length - acknowledgingCount(set);',
  },
  {
    name: 'count-a-rebooted-member',
    file: 'src/core/promotion/coverage.ts',
    find: 'if (masterOfEpoch === null && tried === null && !isMember(group, read)) {',
    replace: 'if (masterOfEpoch === null && read.replica.length === 0) {',
    also: [
      {
        file: 'src/core/promotion/coverage.ts',
        find: 'read.some((one) => one.replica === member.replica && one.incarnation === member.incarnation),',
        replace: 'read.some((one) => one.replica === member.replica),',
      },
    ],
  },
  {
    name: 'take-a-rebooted-master-for-one-that-holds-everything',
    file: 'src/core/promotion/coverage.ts',
    find: 'epochRecord.master === replica && epochRecord.incarnation === report.incarnation',
    replace: 'epochRecord.master === replica',
  },
  {
    name: 'forget-aborted-promotions',
    file: 'src/core/state/groups/failover.ts',
    find: 'return [...givenUp, promotion].slice(-LIMITS.abortedPromotions);',
    replace: 'return [...givenUp, promotion].slice(LIMITS.abortedPromotions);',
    scenario: 'candidate-alone-is-left',
  },
  {
    name: 'drop-older-rules-before-anybody-caught-up',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'return k === 0 ? behind === 0 : behind <= set.members.length - k;',
    replace: 'return behind <= set.members.length;',
  },
  {
    name: 'call-members-caught-up-at-the-begin-of-a-reign',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'return granted !== null && granted.version === view.last.version ? granted.offset : null;',
    replace: 'return granted === null ? view.epochRecord.cut : view.epochRecord.cut;',
  },
];

const STEPS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'fence-by-one-slave-whatever-the-rule',
    file: 'src/core/promotion/write-rule.ts',
    find: 'const minimumSlaves = set.leaving?.k ?? acknowledgingCount(set);',
    replace: 'const minimumSlaves = Math.min(1, acknowledgingCount(set));',
  },
  {
    name: 'leave-the-time-fence-as-it-was-when-the-rule-changes',
    file: 'src/redis/actions/attach.ts',
    find: 'if (action.producer !== null && laterFence === null)',
    replace: 'if (action.producer !== null && settings.length === 0)',
  },
  {
    name: 'attach-before-k-is-raised',
    file: 'src/core/promotion/sync-set-change.ts',
    find: '  if (acknowledgingCount(last) > 0) return false;\n',
    replace: '  if (acknowledgingCount(last) >= 0) return true;\n',
  },
  {
    name: 'remove-a-member-that-is-still-let-in',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'const inbound = [...staying(view).map((member) => member.replica), ...attachedOutsiders(view)].filter(',
    replace:
      'const inbound = [...view.last.members.map((member) => member.replica), ...attachedOutsiders(view)].filter(',
  },
  {
    name: 'ask-for-one-acknowledgement-less',
    file: 'src/core/promotion/write-rule.ts',
    find: "if (!short) return { rule: { kind: 'anyOf', k: wanted }, degraded: false, short };",
    replace:
      "if (!short) return { rule: { kind: 'anyOf', k: Math.max(1, wanted - 1) }, degraded: false, short };",
  },
  {
    name: 'steer-without-a-lease',
    file: 'src/core/leader/context.ts',
    find: 'return this.leadership.leading && now.monotonicMs < this.leadership.leaseUntilMs;',
    replace: 'return this.leadership.leading && now.monotonicMs >= 0;',
  },
];

const SERVERS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'collect-before-revoking',
    file: 'src/redis/actions/fence.ts',
    find: `  const fenced = await fence(session.value, context, action);
  if (!fenced.ok) return failed(fenced);
  if (!action.prepare) return done(fenced.value);`,
    replace: `  const early = await session.value.report();
  const fenced = await fence(session.value, context, action);
  if (!fenced.ok) return failed(fenced);
  if (!action.prepare) return early.ok ? done(early.value) : failed(early);`,
  },
  {
    name: 'revoke-without-leaving-the-master',
    file: 'src/redis/actions/fence.ts',
    find: "    ['REPLICAOF', host, String(port)],\n",
    replace: '',
  },
  {
    name: 'take-half-a-revocation-for-done',
    file: 'src/redis/actions/fence.ts',
    find: `  const fenced = await fence(session.value, context, action);
  if (!fenced.ok) return failed(fenced);`,
    replace: '  await fence(session.value, context, action);',
  },
  {
    name: 'leave-an-observers-user-on-the-candidate',
    file: 'src/redis/actions/promote.ts',
    find: '    ...removals,\n    ...unknownPeers,\n',
    replace: '    ...removals.slice(0, 0),\n    ...unknownPeers.slice(0, 0),\n',
    also: [
      {
        file: 'src/redis/actions/fence.ts',
        find: "if (grants.length > 0) commands.push(['ACL', 'DELUSER', ...grants]);",
        replace: '',
      },
      {
        file: 'src/redis/actions/context.ts',
        find: "return found.join(' ') === asked.join(' ')",
        replace: 'return found.length >= asked.length',
      },
    ],
  },
  {
    name: 'leave-producers-of-an-older-version',
    file: 'src/redis/actions/context.ts',
    find: '!inbound.includes(name) && name !== writer',
    replace: "!inbound.includes(name) && !name.startsWith('w-')",
  },
  {
    name: 'promote-any-process',
    file: 'src/redis/actions/context.ts',
    find: 'if (!report.ok || report.value.incarnation === expected) return report;',
    replace: 'if (!report.ok || report.value.incarnation.length + expected.length > 0) return report;',
  },
  {
    name: 'leave-older-sessions-in-place',
    file: 'src/redis/control-connection.ts',
    find: 'const leftovers = [...others, ...users.value.filter((name) => name === WRITER_USER)];',
    replace: 'const leftovers = users.value.filter((name) => name === WRITER_USER && others.length >= 0);',
  },
  {
    name: 'steer-beside-a-newer-session',
    file: 'src/redis/control-connection.ts',
    find: 'if (knowsNewerSession(others, target)) {',
    replace: 'if (others.length < 0) {',
  },
  {
    name: 'steer-as-one-user-in-all-terms',
    file: 'src/redis/access-rules.ts',
    find: 'export const controlUser = ({ term, path }: SessionOrder): string =>\n  ',
    replace: "export const controlUser = ({ term, path }: SessionOrder): string =>\n  term >= 0 ? 'ns-1' : ",
  },
  {
    name: 'leave-the-file-as-it-was',
    file: 'src/redis/server-file.ts',
    find: '      ...write.value.commands,\n',
    replace: '',
  },
  {
    name: 'keep-the-former-passwords',
    file: 'src/redis/control-connection.ts',
    find: 'if (!isOlder) return session;',
    replace: 'if (target.term >= 0) return session;',
  },
  {
    name: 'one-password-for-a-group',
    file: 'src/redis/access-rules.ts',
    find: 'const subject = version',
    replace: 'replica = replica.slice(0, 0) as ReplicaId;\n  const subject = version',
  },
  {
    name: 'persist-a-grant',
    file: 'src/redis/server-file.ts',
    find: '      ...deleteUsers([...sessions, ...users.filter(endsWithFence)]),\n',
    replace: '',
  },
];

/** Bugs that the code once had, and that a recorded scenario reproduces. */
const ONCE_THERE: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'wait-for-a-process-that-is-gone',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'settledFrom(view.group, switched, (member) => isGone(view, member));',
    replace: 'settledFrom(view.group, switched);',
    scenario: 'rules-piled-up-over-a-rebooted-member',
  },
  {
    name: 'take-an-answer-of-the-former-process-for-the-end-of-the-new',
    file: 'src/core/promotion/change-view.ts',
    find: 'restarted(input, member) && askedMs >= granted.versionSinceMs;',
    replace: 'restarted(input, member);',
    also: [
      {
        file: 'src/core/failover/redis/active.ts',
        find: 'const isDead = isSlaveDead(context, group, id, now);',
        replace: 'const isDead = false;',
      },
    ],
    scenario: 'second-failover-before-anybody-caught-up',
  },
  {
    name: 'leave-a-member-that-follows-without-effect',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'reattach: view.kept.find((member) => followsWithoutEffect(view, member)) ?? null,',
    replace: 'reattach: null,',
    also: [NO_LINK_REPAIR],
    scenario: 'member-attached-by-hand',
  },
  {
    name: 'leave-a-replica-that-follows-without-effect',
    file: 'src/core/promotion/sync-set-change.ts',
    find: ' || isWaitingLong(view, outsider))',
    replace: ')',
    also: [NO_LINK_REPAIR],
    scenario: 'replica-attached-by-hand',
  },
  {
    name: 'take-every-resync-that-was-seen-for-one-cut-short',
    file: 'src/core/leader/group-run.ts',
    find: 'if (report.lineage === before.lineage) return report.offset <= before.offset;',
    replace: 'if (report.offset >= 0n) return true;',
    scenario: 'resync-that-no-probe-saw-end',
  },
  {
    name: 'know-no-candidate-without-a-backlog',
    file: 'src/core/promotion/history-place.ts',
    find: 'if (secondLineage === null) return isCandidateOf(from, { replica, incarnation }) && began === from.cut;',
    replace: 'if (isCandidateOf(from, { replica, incarnation }) && offset < 0n) return false;',
    scenario: 'candidate-without-a-backlog',
  },
  {
    name: 'leave-the-advice-to-accept-a-loss',
    file: 'src/core/failover/redis/detection/suspicion.ts',
    find: `      // The master is not dead after all, so clear the alerts that advise accepting a loss.
      context.alerts.clear(LEFT_ALONE, aboutGroup(group.key));
`,
    replace: '',
    scenario: 'advice-that-outlived-its-reason',
  },
  {
    name: 'know-a-reign-by-its-first-lineage-only',
    file: 'src/core/promotion/history-place.ts',
    find: 'if (lineage === epochRecord.lineage || secondLineage !== epochRecord.lineage) return null;',
    replace: 'if (lineage.length > 0 || secondLineage !== epochRecord.lineage) return null;',
    scenario: 'failover-ordered-by-hand',
  },
];

/** Mistakes that make a live master look dead. */
const JUDGEMENT: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'condemn-a-master-by-one-word',
    file: 'src/core/detection/confirmation.ts',
    find: `  count.voters.length * 2 > allVoters &&
  new Set(count.voters.map((voter) => voter.site)).size >= 2;`,
    replace: '  count.voters.length > 0 && allVoters > 0;',
    scenario: 'leader-that-reaches-no-server',
  },
  {
    name: 'believe-the-first-suspicion',
    file: 'src/core/detection/confirmation.ts',
    find: "if (verdict === 'notDead') return",
    replace: "if (verdict === 'notDead' && round.confirmId < 0) return",
    scenario: 'leader-that-reaches-no-server',
  },
];

/** Mistakes in evacuating an IDC and returning to it. */
const DRILLS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'call-an-idc-drained-that-is-not',
    file: 'src/core/state/site-moves/drills.ts',
    find: `    if (drill.counts.failed > 0) return 'incomplete';
    // An IDC is drained only if no master is left, including any that a failover put there during the drill.
    const isLeft = drill.kind === 'evacuation' && standingsIn(store, drill.idc).length > 0;
`,
    replace: `    const isLeft = drill.kind === 'return' && standingsIn(store, drill.idc).length > 0;
`,
  },
  {
    name: 'begin-more-groups-than-asked-for',
    file: 'src/core/site-moves/site-moves.ts',
    find: 'let room = drill.parallel - drill.counts.moving - pending.size;',
    replace: 'let room = moves === null ? 0 : 99;',
    also: [
      {
        file: 'src/core/state/site-moves/drills.ts',
        find: 'drill.counts.moving >= drill.parallel',
        replace: 'drill.counts.moving >= 99',
      },
    ],
  },
  {
    name: 'go-on-after-an-abort',
    file: 'src/core/state/site-moves/drills.ts',
    find: "    if (move.state === 'waiting')\n",
    replace: "    if (move.state === 'failed')\n",
    also: [
      {
        file: 'src/core/site-moves/site-moves.ts',
        find: 'drill.abort !== null || syncing',
        replace: 'syncing',
      },
      {
        file: 'src/core/state/site-moves/drills.ts',
        find: 'if (drill.abort !== null && (',
        replace: 'if (drill.abort !== null && drill.parallel === 0 && (',
      },
    ],
  },
  {
    name: 'never-end-a-drill',
    file: 'src/core/state/site-moves/drills.ts',
    find: "  if (state === 'moved') remember(store, drill, kept);\n  endWhenDone(store);\n",
    replace: "  if (state === 'moved') remember(store, drill, kept);\n",
  },
  {
    name: 'put-a-master-into-an-emptied-idc',
    file: 'src/core/promotion/candidates.ts',
    find: 'Number(avoided?.has(replica.site) === true),',
    replace: 'Number(avoided?.has(replica.site) === false),',
  },
];

export const FAILOVER_MUTANTS: readonly Mutant[] = [
  ...CHOICE,
  ...STEPS,
  ...SERVERS,
  ...ONCE_THERE,
  ...JUDGEMENT,
  ...DRILLS,
].map((mutant) => ({
  ...mutant,
  profile: 'failover' as const,
}));
