/** The main simulation has no RocketMQ brokers. Bugs of controller and name server are planted for the tiers of `test/core`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { PlantedCopy } from '../simulation/mutants/plant.ts';
import { longFile } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';
import { RUN_VARIABLE } from '../support/run-length.ts';

longFile('planted-bugs');

/**
 * `file`: seen from `src/core/failover/rocketmq`. `shownBy`: a file of `test/core/failover/rocketmq`, and the beginning of the name of
 * a test or suite in it.
 */
type Bug = {
  readonly name: string;
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  readonly shownBy: readonly [string, string];
};

const BUGS: readonly Bug[] = [
  {
    name: 'move-an-open-master',
    file: 'master-closure.ts',
    find: 'isReachable ? master : null',
    replace: 'null',
    shownBy: ['master-closure', 'an operator'],
  },
  {
    name: 'reopen-before-the-master-steps-down',
    file: 'master-closure.ts',
    find: 'isDeposed && run.tellings.get(master.id)?.done === true',
    replace: 'isDeposed',
    shownBy: ['master-closure', 'a drill closes'],
  },
  {
    name: 'trust-a-closure-that-has-ended',
    file: 'master-closure.ts',
    find: "answer.kind === 'acknowledged' && record",
    replace: 'record',
    shownBy: ['master-closure', 'a master that somebody reopens'],
  },
  {
    name: 'elect-only-who-answers',
    file: 'choose-master.ts',
    find: "typeof why !== 'string' || heard === undefined",
    replace: 'true',
    shownBy: ['broker-sets-unaskable', 'acl'],
  },
  {
    name: 'elect-by-a-heartbeat-from-before-the-death',
    file: 'search-master.ts',
    find: 'sinceMs - ONE_HEARTBEAT_MS : sinceMs',
    replace: 'sinceMs - ONE_HEARTBEAT_MS : 0',
    shownBy: ['broker-sets-unaskable', 'a member that died'],
  },
  {
    name: 'elect-whoever-is-heard-first',
    file: 'search-master.ts',
    find: 'chosen !== null && chosen.byHeartbeat === undefined;',
    replace: 'chosen !== null; if (hasAnswer) return false;',
    shownBy: ['broker-sets-unaskable', 'of members that'],
  },
  {
    name: 'suspect-after-one-heartbeat',
    file: 'periods.ts',
    find: 'wantedMs, missedHeartbeatsMs(periods))',
    replace: 'wantedMs)',
    shownBy: ['periods', 'a master with a heartbeat every five'],
  },
  {
    name: 'tell-an-old-master-before-it-has-asked',
    file: 'tell-roles.ts',
    find: 'sets.rolePollMs(sets.refOf(set, broker))',
    replace: '5_000',
    shownBy: ['periods', 'an old master'],
  },
  {
    name: 'elect-an-outsider-while-a-member-is-heard',
    file: 'eligibility.ts',
    find: '(member) => sets.isHeard(',
    replace: '(member) => false && sets.isHeard(',
    shownBy: ['broker-sets-unclean', 'a member goes before'],
  },
  {
    name: 'wait-for-a-silent-slave',
    file: 'broker-sets.ts',
    find: 'dropStuckMembers(sets, set, run, now);',
    replace: '',
    shownBy: ['stuck-members', 'with the link'],
  },
  {
    name: 'leave-a-waiting-master-alone',
    file: 'stuck-members.ts',
    find: 'staying.length === 1',
    replace: 'staying.length === 0',
    shownBy: ['stuck-members', 'a master that no slave'],
  },
  {
    name: 'drop-a-slave-that-only-pauses',
    file: 'stuck-members.ts',
    find: 'run.dropTriedMs) >= timeoutMs',
    replace: 'run.dropTriedMs) > 0',
    shownBy: ['stuck-members', 'a pause shorter'],
  },
  {
    name: 'take-a-known-data-version-for-no-news',
    file: '../../state/rocketmq/registration-plan.ts',
    find: 'if (!standing.value.isAuthor) return true;',
    replace: 'return true;',
    shownBy: ['broker-sets-registrations', 'a body of a data version'],
  },
  {
    name: 'take-two-bodies-of-one-data-version-for-one',
    file: 'registrations.ts',
    find: 'canonicalJson(one) === canonicalJson(other)',
    replace: 'canonicalJson(one.dataVersion) === canonicalJson(other.dataVersion)',
    shownBy: ['broker-sets-registrations', 'two bodies of one data version'],
  },
  {
    name: 'leave-topics-out-in-silence',
    file: 'route-alerts.ts',
    find: 'if (set.leftOut !== undefined)',
    replace: "if (set.leftOut !== undefined && set.name === '')",
    shownBy: ['broker-sets-registrations', 'topics that are left out'],
  },
  {
    name: 'give-a-wiped-permission-back-with-a-new-topic',
    file: '../../state/rocketmq/registrations.ts',
    find: 'return kept === undefined && brokerId === 0;',
    replace: 'return true;',
    shownBy: ['broker-sets-registrations', 'a wiped write permission outlasts'],
  },
  {
    name: 'forget-a-known-fault',
    file: 'known-faults.ts',
    find: '!FAULTS.has(registration.version)',
    replace: 'true',
    shownBy: ['known-faults', 'a release with a known fault'],
  },
  {
    name: 'wait-for-a-quorum-that-never-heard-the-broker',
    file: 'routes-only.ts',
    find: 'nodes.includes(self) && nodes.length * 2 > voters.length ? [] : nodes',
    replace: '[]',
    shownBy: ['routes-only', 'a broker that was given one address'],
  },
  {
    name: 'remove-a-broker-that-another-node-reaches',
    file: 'routes-only.ts',
    find: ' || [...answers.values()].some(hasAnswered)',
    replace: '',
    shownBy: ['routes-only', 'a broker that was given one address'],
  },
  {
    name: 'trust-the-epoch-files',
    file: 'election-risks.ts',
    find: 'start === null || chosen.maxOffset <= start',
    replace: 'false',
    shownBy: ['admit-slaves', 'by probes, a broker'],
  },
  {
    name: 'give-a-diverged-broker-the-address',
    file: '../../state/rocketmq/broker-set-queries.ts',
    find: 'slave !== null && isKeptFromMaster(slave)',
    replace: 'false',
    shownBy: ['admit-slaves', 'by probes, a broker'],
  },
  {
    name: 'let-a-diverged-broker-join',
    file: '../../state/rocketmq/forks.ts',
    find: 'broker.fork.mayBeHidden && isKeptFromMaster(broker)',
    replace: 'false',
    shownBy: ['admit-slaves', 'a diverged broker'],
  },
  {
    name: 'forget-a-fork-at-the-next-election',
    file: '../../state/rocketmq/forks.ts',
    find: 'return unjudged;',
    replace: 'return null;',
    shownBy: ['admit-slaves', 'a hidden tail'],
  },
  {
    name: 'assume-that-an-unaskable-slave-truncates',
    file: 'compare-logs.ts',
    find: ': isRecorded;',
    replace: ': true;',
    shownBy: ['admit-slaves', 'by heartbeats, a broker'],
  },
  {
    name: 'leave-the-address-to-the-registration',
    file: 'admit-slaves.ts',
    find: 'slave.hasPlugIn ||',
    replace: 'true ||',
    shownBy: ['admit-slaves', 'a slave whose registration'],
  },
  {
    name: 'give-a-restarted-master-its-old-epoch',
    file: 'set-requests.ts',
    find: '&& hasTakenMasterRole(sets, set)',
    replace: '&& false',
    shownBy: ['master-role', 'a restarted master'],
  },
  {
    name: 'notify-a-restarted-master-of-its-old-epoch',
    file: 'tell-roles.ts',
    find: '|| hasBegun',
    replace: '',
    shownBy: ['master-role', 'a restarted master'],
  },
  {
    name: 'keep-a-master-that-lost-messages',
    file: 'choose-master.ts',
    find: 'other.maxOffset <= one.maxOffset',
    replace: 'true',
    shownBy: ['master-role', 'a master that has lost'],
  },
  {
    name: 'predict-the-loss-of-a-cut-off-stock-master',
    file: 'election-risks.ts',
    find: 'waitsForConsent(state, set, former)',
    replace: 'true',
    shownBy: ['broker-sets-losses', 'a long cut'],
  },
  {
    name: 'drop-the-last-slave-of-a-stock-master',
    file: 'stuck-members.ts',
    find: 'waitsForConsent(sets.context.state(), set, master)',
    replace: 'true',
    shownBy: ['stuck-members', 'the last slave'],
  },
  {
    name: 'ignore-a-master-without-its-epoch',
    file: 'stuck-members.ts',
    find: 'said.epoch > set',
    replace: 'said.epoch !== set',
    shownBy: ['stuck-members', 'a master that could not'],
  },
  {
    name: 'elect-a-member-below-the-floor',
    file: 'eligibility.ts',
    find: ' || floorObjection(set, floor, broker) !== null) return false;',
    replace: ') return false;',
    shownBy: ['broker-sets-lives', 'nothing is lost with older'],
  },
  {
    name: 'elect-a-member-with-a-fault',
    file: 'eligibility.ts',
    find: 'fault !== null && !isForced',
    replace: 'false',
    shownBy: ['broker-sets-lives', 'nothing is lost with older'],
  },
  {
    name: 'hand-over-without-a-hold',
    file: 'send-hold.ts',
    find: 'askToHold(sets, run, master, HOLD_MS,',
    replace: 'askToHold(sets, run, master, 0,',
    shownBy: ['hand-over', 'a stop'],
  },
  {
    name: 'leave-a-hold-to-expire',
    file: 'send-hold.ts',
    find: 'set.masterEpoch === closure.masterEpoch &&',
    replace: 'false &&',
    shownBy: ['hand-over', 'a move'],
  },
  {
    name: 'hand-over-to-a-stopping-slave',
    file: 'eligibility.ts',
    find: 'broker.isStopping || ',
    replace: '',
    shownBy: ['hand-over', 'a stop'],
  },
  {
    name: 'hand-over-outside-the-sync-state-set',
    file: 'hand-over.ts',
    find: 'set.syncStateSet.includes(id) && ',
    replace: '',
    shownBy: ['hand-over', 'a stop'],
  },
  {
    name: 'pass-a-damaged-log-around',
    file: 'hand-over.ts',
    find: '(isStopping || !wasDamaged(id))',
    replace: 'true',
    shownBy: ['hand-over', 'a fault'],
  },
  {
    name: 'take-a-short-loss-for-a-lost-host',
    file: '../../detection/pulse-watch.ts',
    find: 'HOST_CHECK_MS = 500',
    replace: 'HOST_CHECK_MS = 100',
    shownBy: ['master-hosts', 'no election'],
  },
  {
    name: 'take-a-paused-process-for-a-lost-host',
    file: '../../detection/pulse-watch.ts',
    find: 'this.#found = { host, sinceMs }',
    replace: "this.#found = { host: 'gone', sinceMs }",
    shownBy: ['master-hosts', 'no election'],
  },
  {
    name: 'trust-the-check-of-a-stalled-node',
    file: '../../detection/pulse-watch.ts',
    find: 'latenessMs > TOLERATED_LATENESS_MS',
    replace: 'false',
    shownBy: ['master-hosts', 'no election'],
  },
  {
    name: 'outvote-the-node-that-hears-the-master',
    file: 'judge-set.ts',
    find: 'round.subject.byHost ? nodesInContact(sets, now) : []',
    replace: '[]',
    shownBy: ['master-hosts', 'no election'],
  },
  {
    name: 'take-a-firewall-for-a-lost-host',
    file: '../../detection/pulse-watch.ts',
    find: ': this.#isReachable &&',
    replace: ': true &&',
    shownBy: ['master-hosts', 'a lost host'],
  },
];

let copy: PlantedCopy | null = null;
before(() => {
  copy = new PlantedCopy(repositoryRoot);
});
after(() => copy?.remove());

for (const { name, file, find, replace, shownBy } of BUGS)
  test(`simulated broker sets show: ${name}`, () => {
    assert.ok(copy !== null);
    const uproot = copy.plant({ file: `src/core/failover/rocketmq/${file}`, find, replace });
    const tests = path.join(copy.directory, 'test/core/failover/rocketmq', `${shownBy[0]}.test.js`);
    const line = ['--test-reporter=tap', `--test-name-pattern=^${shownBy[1]}`, tests];
    // Without the variables of node:test, so that it reports as a program of its own. A few lives have to suffice.
    const env = { [RUN_VARIABLE]: 'planted-bugs' };
    const { stdout } = spawnSync(process.execPath, line, { encoding: 'utf8', env });
    uproot();
    assert.match(stdout, /code: 'ERR_ASSERTION'/);
  });
