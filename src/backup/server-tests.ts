/** Chooses the brokers that a restore, a recovery or a resumption asks first, and judges a restore's results. */
import type { ServerTest } from '../contract/backup.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { firstNames } from '../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { Command } from '../core/state/command.ts';
import { accountsOf } from '../core/state/groups/accounts.ts';
import { isManagedRedis } from '../core/state/queries.ts';
import type { Broker } from '../core/state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../core/state/state.ts';
import type { RestoreStep } from './restore-plan.ts';

const SERVERS_NAMED = 3;

export const restoresRedisGroup = (
  command: Command | null,
): command is Extract<Command, { type: 'group.add' }> =>
  command?.type === 'group.add' && command.kind === 'redis' && !command.watchOnly;

/** A tier probes all groups, and has one steering secret for all. So in a large tier an even sample of them is enough. */
function sampleOf<Group>(groups: readonly Group[]): readonly Group[] {
  const stride = Math.ceil(groups.length / LIMITS.groupsTestedForRestore);
  return groups.filter((_, position) => position % stride === 0);
}

export const stepsToTest = (steps: readonly RestoreStep[]): readonly RestoreStep[] =>
  sampleOf(steps.filter(({ command }) => restoresRedisGroup(command)));

/** The Redis servers of this tier that are asked whether other nodes probe them. */
export function serversToAsk(state: MetadataState) {
  const groups = [...state.groups.values()].filter(({ key }) => isManagedRedis(state, key));
  return sampleOf(groups).flatMap((group) =>
    group.replicas.map(({ id, endpoints }) => ({
      group: group.key,
      replica: id,
      address: endpoints.client,
      accounts: accountsOf(state, group, id),
    })),
  );
}

/** The RocketMQ brokers of this tier that are asked whether their sites can be reached. */
export const brokersToAsk = ({ brokerSets }: MetadataState): readonly Broker[] =>
  sampleOf([...brokerSets.values()]).flatMap(({ brokers }) => [...brokers.values()]);

const namesOf = (tests: readonly ServerTest[]): string =>
  firstNames(
    tests.map(({ server }) => server),
    SERVERS_NAMED,
  );

/** The lines for the plan, or the reason why the restore must not begin. */
export function judgeServerTests(tests: readonly ServerTest[]): Result<readonly string[]> {
  const having = (...results: ServerTest['result'][]) =>
    tests.filter(({ result }) => results.includes(result));
  const [inUse] = having('otherTier');
  if (inUse !== undefined)
    return refused(
      'preflightFailed',
      `Nothing was changed. The steering secret is right, but ${inUse.server} of ${inUse.group} is in use: ${inUse.detail}. If this is a rehearsal, it ends here.`,
    );
  const accepting = having('accepted', 'otherPassword');
  if (accepting.length === 0 && having('otherSecret').length > 0)
    return refused(
      'preflightFailed',
      `Nothing was changed. No server accepts the steering secret of these nodes (tried: ${namesOf(having('otherSecret'))}). Give every node the lost tier's redis.steeringSecret, which is the file steering-secret of 'pollux init', and restart the nodes. If all these groups were released since the backup, add --skip-server-test.`,
    );
  const lineOn = (result: ServerTest['result'], text: string): string[] => {
    const found = having(result);
    return found.length === 0 ? [] : [`${text}: ${namesOf(found)} (${found[0]?.detail}).`];
  };
  return accepted([
    `The steering secret is accepted by ${accepting.length} of the ${tests.length} Redis servers that were tried.`,
    ...lineOn(
      'otherSecret',
      'These servers refuse it, and may have been released or replaced since the backup',
    ),
    ...lineOn('otherPassword', 'Check redis.applicationPassword and redis.admin, or the login of the group'),
    ...lineOn('untested', 'These servers could not be tested, and their groups will wait for them'),
  ]);
}
