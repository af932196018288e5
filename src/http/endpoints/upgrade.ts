/** Endpoints that show the release of each node, and that finish a rolling upgrade. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { withOlderFiles } from '../../core/state/groups/accounts.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { BASE_LEVEL } from '../../core/state/state-parts.ts';
import {
  AWAITS_RAISE,
  AWAITS_RETENTION,
  awaitsRetention,
  isBelowBaseLevel,
  isUpgraded,
  type MemberRelease,
  memberReleases,
  planRaise,
} from '../../core/state/tier/upgrade.ts';
import { type HttpListenerPorts, propose, serve } from '../endpoint.ts';

const membersOf = ({ nodeApi, version, peers }: HttpListenerPorts): readonly MemberRelease[] =>
  memberReleases(nodeApi.state(), { node: nodeApi.status().node, release: version }, peers());

const FINISH =
  'Run `pollux tier upgrade finish` once the new release has proven itself. No node can go back to its former release after that.';

const SERVERS_NAMED = 10;

function afterFinish(state: MetadataState): string {
  const left = [...state.groups.values()].flatMap((group) =>
    withOlderFiles(group).map(({ id }) => `${id} of ${group.key}`),
  );
  if (left.length === 0) return 'Nothing: all features of this release are enabled.';
  return (
    `The files of these Redis servers still hold the former passwords: ${firstNames(left, SERVERS_NAMED)}. ` +
    'A slave gets its new file once it is in the sync set. For a master, run `pollux group switchover GROUP`.'
  );
}

/** A node with an older release is refused in the handshake, so it looks like a stopped node with its last known release. */
function noteOnAbsent(members: readonly MemberRelease[]): string {
  const away = members.filter(({ connected }) => !connected).map(({ node }) => node);
  if (away.length === 0) return '';
  return (
    ` The node that was asked has no connection to ${away.join(', ')}, and cannot tell which release runs there now. ` +
    'A release with a lower feature level cannot join the tier.'
  );
}

function nextStepOf(state: MetadataState, finished: boolean, members: readonly MemberRelease[]): string {
  if (isBelowBaseLevel(state)) return awaitsRetention(state) ? AWAITS_RETENTION : AWAITS_RAISE;
  if (finished) return `${afterFinish(state)}${noteOnAbsent(members)}`;
  const raise = planRaise(members);
  if (!raise.ok) return raise.refusal.message;
  return FINISH;
}

export const upgrade = serve(ENDPOINTS.upgrade, ({ ports }) => {
  const members = membersOf(ports);
  const state = ports.nodeApi.state();
  const finished = isUpgraded(state, members);
  return accepted({
    featureLevel: state.featureLevel,
    finished,
    nextStep: nextStepOf(state, finished, members),
    members: members.map(({ node, ...member }) => ({ name: node, ...member })),
  });
});

export const upgradeFinish = serve(ENDPOINTS.upgradeFinish, async ({ query, ports }) => {
  const members = membersOf(ports);
  const state = ports.nodeApi.state();
  const raiseTo = async (level: number, notes: string[] = []) => {
    const committed = await propose(ports, { type: 'tier.raiseLevel', level, ...query });
    return committed.ok ? accepted({ ...committed.value, notes }) : committed;
  };
  // A repeated request succeeds, even if some nodes are disconnected by now.
  if (isUpgraded(state, members))
    return raiseTo(state.featureLevel, ['Nothing has changed, because no upgrade was left to finish.']);
  const raise = planRaise(members);
  if (raise.ok) return raiseTo(raise.value.level);
  if (!awaitsRetention(state)) return raise;
  // A missing node must not keep the tier from working.
  const raised = await raiseTo(BASE_LEVEL);
  if (!raised.ok) return raised;
  const { code, message } = raise.refusal;
  return refused(
    code,
    `The retention is set and the tier works again, but the upgrade is not finished. ${message}`,
  );
});
