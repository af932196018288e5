/**
 * `pollux group release`, or `remove`: stops managing a group, undoes pollux's changes on its servers, and prints how
 * Sentinels can monitor them again.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { Command, Option } from 'commander';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { GroupDetail } from '../../contract/groups.ts';
import type { ReleaseAnswer } from '../../contract/releases.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import { follow, isRefusedWith, orFail } from '../ask.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { done, EXIT, failureOutcome, type Outcome } from '../outcome.ts';
import type { Invocation, Subcommand } from '../register.ts';
import { lineList } from '../terminal.ts';
import { putBackLines } from './group-adopt.ts';

const POLL_MS = 200;
/** How long to wait for the release. Long enough for every node to time out on an unresponsive master and slave. */
const WAIT_MS = 30_000;

type Target = {
  readonly parameters: { readonly group: string };
  readonly query: { readonly cluster: string };
};

const nameOf = ({ parameters, query }: Target): string => `${query.cluster}/${parameters.group}`;

const MASTER_IN_DOUBT = ['lockedOut', 'steeredByHand', 'secondMaster', 'otherTier'];

/** The commands that make Sentinels monitor the released group. Empty for a group that is not Redis. */
function monitorLines({ name, kind, master, watchOnly, fromSentinels, alerts }: GroupDetail): string[] {
  if (kind !== 'redis') return [];
  if (master === null) return ['it has no master that Sentinels could monitor'];
  // Somebody may have promoted another server by hand, as in a break-glass.
  if (!watchOnly && alerts.some((alert) => MASTER_IN_DOUBT.includes(alert.name)))
    return [
      'pollux does not know which server is the master now: ask the servers with ROLE before Sentinels monitor one',
    ];
  if (fromSentinels !== undefined)
    return watchOnly ? [] : ['give it back to its Sentinels', ...putBackLines(fromSentinels.sentinels)];
  const { host, port } = splitAddress(master.address);
  return [`on each Sentinel, with the quorum of your choice: SENTINEL MONITOR ${name} ${host} ${port} 2`];
}

const SENTINELS_FIRST =
  "the nodes stop naming its master at once, so Sentinel clients need the Sentinels' addresses too before the release";

const BETWEEN_MASTERS = 'the group is between two masters, and a fenced server stays fenced';

/**
 * Whether a change of master is in progress. A group that never got its first master does not count, because a release
 * gives its Redis servers their former roles back.
 */
const isBetweenMasters = ({ phase, watchOnly, master }: GroupDetail): boolean =>
  phase.kind !== 'active' && !watchOnly && master !== null;

/** Each warning once, under the servers that it is about. */
function warningLines({ servers }: ReleaseAnswer): string[] {
  const byServers = new Map<string, string[]>();
  for (const warning of new Set(servers.flatMap(({ warnings }) => warnings))) {
    const about = servers.filter(({ warnings }) => warnings.includes(warning));
    const ids = about.map(({ replica }) => replica).join(', ');
    byServers.set(ids, [...(byServers.get(ids) ?? []), `  ${warning}`]);
  }
  return [...byServers].flatMap(([ids, lines]) => [`note on ${ids}:`, ...lines]);
}

const plannedLines = (release: ReleaseAnswer): string[] => [
  ...release.servers
    .filter((server) => !server.done)
    .flatMap(({ replica, address, changes }) => [
      `  ${replica} (${address})`,
      ...changes.map((line) => `    ${line}`),
    ]),
  'passwords, users and settings that you changed meanwhile stay',
  ...warningLines(release),
];

/** A generic description of the release, for when the node returns no plan. */
function outlineOf(group: GroupDetail): string[] {
  if (group.watchOnly) return ['  nothing on any server: the group was only watched'];
  return group.replicas.map(({ id, endpoints, role }) => {
    const as = role === 'master' ? 'a master' : 'a replica of the master';
    return `  ${id} (${endpoints.client}): the users of pollux go, default gets its rights back, the file is written as it runs: ${as}`;
  });
}

function outlookOf(group: GroupDetail): string {
  if (group.watchOnly) return 'nothing was ever changed on its servers';
  return group.phase.kind === 'active'
    ? 'within seconds those of its servers that answer are ordinary ones'
    : `its servers may not be ordinary ones: ${BETWEEN_MASTERS}`;
}

function resultLines(target: Target, release: ReleaseAnswer): string[] {
  const { servers } = release;
  const left = servers.filter((server) => !server.done);
  return [
    `group ${nameOf(target)} is released: ${servers.length - left.length} of ${servers.length} servers are given back`,
    ...left.map(
      ({ replica, address, problem }) =>
        `  ${problem ?? `${replica} (${address}) is not given back yet; 'pollux status' names it if that fails`}`,
    ),
    ...warningLines(release),
  ];
}

/** Fetches the progress of the group's release. Null if the node has no record of it, or does not answer. */
async function readRelease({ client }: Invocation, target: Target): Promise<ReleaseAnswer | null> {
  const answer = await client.call('releaseGet', target);
  return answer.ok ? answer.value : null;
}

/** Waits until pollux's changes are undone on each server, or a problem is reported for that server. */
async function followRelease(invocation: Invocation, target: Target): Promise<ReleaseAnswer | null> {
  await pause(POLL_MS);
  let release: ReleaseAnswer | null = null;
  for await (release of follow(() => readRelease(invocation, target), { everyMs: POLL_MS, forMs: WAIT_MS }))
    if (release === null || release.servers.every((server) => server.done || server.problem !== null)) break;
  return release;
}

const hasManagedServers = ({ kind, watchOnly }: GroupDetail): boolean => kind === 'redis' && !watchOnly;

async function showPlan(
  invocation: Invocation,
  target: Target,
  group: GroupDetail,
  printsCommands: boolean,
): Promise<Outcome> {
  const release = hasManagedServers(group) ? await readRelease(invocation, target) : null;
  const lines = [
    `release of ${nameOf(target)} would change`,
    ...(release === null ? outlineOf(group) : plannedLines(release)),
    ...(isBetweenMasters(group) ? [`  not now: ${BETWEEN_MASTERS}`] : []),
    ...(hasManagedServers(group) ? [SENTINELS_FIRST] : []),
    ...(printsCommands ? monitorLines(group) : []).map((line, at) => (at === 0 ? `then ${line}` : line)),
  ];
  return done({ ...group, ...(release === null ? {} : { release }) }, lineList(lines));
}

/**
 * Releases the group and waits for its servers. `group` is null if an earlier run removed the group but did not
 * reach all of its servers; those are then retried.
 */
async function giveBack(
  invocation: Invocation,
  target: Target,
  group: GroupDetail | null,
  printsCommands: boolean,
): Promise<Outcome> {
  const { ask, progress } = invocation;
  const answer = await ask(
    `releasing ${target.parameters.group}`,
    group === null ? 'releaseRetry' : 'groupRemove',
    target,
  );
  const monitor = group === null ? [] : monitorLines(group);
  // The group is now deleted, so no later command can print the Sentinel commands. Print them on Ctrl-C too.
  invocation.interruption.say(
    [
      `the release of ${nameOf(target)} goes on in the tier, and cannot be aborted; 'pollux status' names servers that are not given back`,
      ...monitor,
    ].join('\n'),
  );
  const release =
    group === null || hasManagedServers(group)
      ? await progress.during('giving its servers back', followRelease(invocation, target))
      : null;
  if (release !== null)
    return done(
      { ...answer, release },
      lineList([...resultLines(target, release), ...(printsCommands ? monitor : [])]),
    );
  const outlook = group === null ? "'pollux status' names the servers that are left" : outlookOf(group);
  return done(answer, lineList([`group ${nameOf(target)} is released: ${outlook}`, ...monitor]));
}

async function forgetServers({ client }: Invocation, target: Target): Promise<Outcome> {
  const answer = orFail(await client.call('releaseForget', target));
  return done(answer, `the servers that the release of ${nameOf(target)} has left are forgotten`);
}

export async function planOrRelease(
  invocation: Invocation,
  target: Target,
  plan: boolean,
  printsCommands: boolean,
): Promise<Outcome> {
  const shown = await invocation.client.call('groupGet', target);
  if (shown.ok)
    return plan
      ? showPlan(invocation, target, shown.value, printsCommands)
      : giveBack(invocation, target, shown.value, printsCommands);
  const { failure } = shown;
  const isRemoved = isRefusedWith(failure, 'unknownGroup');
  const begun = isRemoved ? await readRelease(invocation, target) : null;
  if (begun === null) return failureOutcome(failure);
  if (begun.servers.every((server) => server.done))
    return done({ release: begun }, lineList(resultLines(target, begun)));
  if (!plan) return giveBack(invocation, target, null, printsCommands);
  return done(
    { release: begun },
    lineList([`release of ${nameOf(target)} would still change`, ...plannedLines(begun)]),
  );
}

/** Checks the Sentinels, releases the group, and makes them monitor it. It continues a release that was interrupted. */
async function releaseToSentinels(invocation: Invocation, target: Target, plan: boolean): Promise<Outcome> {
  const { client, progress } = invocation;
  const askSentinels = (body: { readonly plan: boolean }) =>
    progress.during('asking the Sentinels', client.call('releaseToSentinels', { ...target, body }));
  const problemsIn = ({ sentinels }: AnswerOf<'releaseToSentinels'>): string[] =>
    sentinels.flatMap(({ address, problem }) => (problem === null ? [] : `  ${address}: ${problem}`));
  const checked = orFail(await askSentinels({ plan: true }));
  if (problemsIn(checked).length > 0) {
    const text = lineList([
      `pollux: nothing was changed, because Sentinels cannot take ${nameOf(target)} back`,
      ...problemsIn(checked),
    ]);
    return { exit: EXIT.refused, json: checked, text };
  }
  const released = await planOrRelease(invocation, target, plan, false);
  if (released.exit !== EXIT.done) return released;
  const addresses = checked.sentinels.map(({ address }) => address).join(', ');
  if (plan)
    return done(
      Object.assign({}, released.json, checked),
      `${released.text}\nthen these Sentinels monitor it again: ${addresses}`,
    );
  const told = await askSentinels({ plan: false });
  const json = Object.assign({}, released.json, told.ok && told.value);
  const problems = told.ok ? lineList(problemsIn(told.value)) : failureOutcome(told.failure).text;
  if (!told.ok || problems !== '') {
    const text = `pollux: ${nameOf(target)} is released, but not every Sentinel monitors it\n${problems}\n  next: repeat this command within two minutes, or send SENTINEL MONITOR yourself`;
    return { exit: EXIT.outcomeUnknown, json, shown: released.text, text };
  }
  const notSet = told.value.sentinels.flatMap(({ address, notSet }) =>
    notSet.map((setting) => `  put into the file of ${address}: ${setting}`),
  );
  return done(
    json,
    `${released.text}\n${lineList([`these Sentinels monitor it again: ${addresses}`, ...notSet])}`,
  );
}

export const groupRelease: Subcommand = (register) =>
  forGroups(register, SCOPES.any)(
    new Command('release')
      .description(
        "stop managing a group that no topic uses, and undo pollux's changes on its servers; the servers keep their data; try --plan first",
      )
      .argument('<group>')
      .option('--plan', 'only show what would change on each server')
      .option(
        '--to-sentinels',
        "hand the group back to the Sentinels from which it was adopted, with their former settings and the group's password",
      )
      .addOption(
        new Option(
          '--forget',
          "for a group that is already released: stop trying to undo pollux's changes on servers that are permanently gone",
        ).conflicts(['plan', 'toSentinels']),
      ),
    (invocation, { positionals: [group], options: { plan = false, forget, toSentinels } }) => {
      const target = {
        parameters: { group },
        query: { cluster: invocation.cluster },
      };
      if (forget) return forgetServers(invocation, target);
      return toSentinels
        ? releaseToSentinels(invocation, target, plan)
        : planOrRelease(invocation, target, plan, true);
    },
  );
