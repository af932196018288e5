/** Endpoints that show the release of each node, and that finish a rolling upgrade. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { withOlderFiles } from '../../core/state/groups/accounts.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { CONSUMERS_LEVEL, GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import { isUpgraded, type MemberRelease, memberReleases, planRaise } from '../../core/state/tier/upgrade.ts';
import { type HttpListenerPorts, propose, serve } from '../endpoint.ts';

const membersOf = ({ nodeApi, version, peers }: HttpListenerPorts): readonly MemberRelease[] =>
  memberReleases(nodeApi.state(), { node: nodeApi.status().node, release: version }, peers());

const FINISH =
  'Run `pollux tier upgrade finish` once the new release has proven itself. No node can go back to its former release after that.';

const TRIMMED = `messages that all consumer groups have acknowledged are trimmed when they are ${LIMITS.defaultKeepAcknowledgedMs / 60_000} minutes old`;

const TRIMMING = `From then on, ${TRIMMED}. To keep them, add \`--keep-acknowledged 30d\` or \`--keep-acknowledged forever\`.`;

const startsTrimming = ({ featureLevel, topics }: MetadataState): boolean =>
  featureLevel < CONSUMERS_LEVEL && topics.size > 0;

const SERVERS_NAMED = 10;

function afterFinish(state: MetadataState): string {
  const left = [...state.groups.values()].flatMap((group) =>
    withOlderFiles(state, group).map(({ id }) => `${id} of ${group.key}`),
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
  if (finished) return `${afterFinish(state)}${noteOnAbsent(members)}`;
  const raise = planRaise(members);
  if (!raise.ok) return raise.refusal.message;
  return startsTrimming(state) ? `${FINISH} ${TRIMMING}` : FINISH;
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

/** What finishing starts by itself. That depends on the feature level that the tier has before. */
function notesOnFinishing(before: MetadataState, setsRetention: boolean): string[] {
  const notes: string[] = [];
  if (startsTrimming(before) && !setsRetention)
    notes.push(
      `From now on, ${TRIMMED}. To keep them longer, run \`pollux topic set TOPIC --keep-acknowledged DURATION\`.`,
    );
  if (before.featureLevel < GOVERNANCE_LEVEL)
    notes.push(
      'From now on, the nodes write probe messages to the masters that carry topics, unless `governance.probes.enabled` is false.',
    );
  return notes;
}

export const upgradeFinish = serve(ENDPOINTS.upgradeFinish, async ({ query, ports }) => {
  const members = membersOf(ports);
  const state = ports.nodeApi.state();
  const raiseTo = async (level: number, notes: string[]) => {
    const committed = await propose(ports, { type: 'tier.raiseLevel', level, ...query });
    return committed.ok ? accepted({ ...committed.value, notes }) : committed;
  };
  // A repeated request succeeds, even if some nodes are disconnected by now.
  if (isUpgraded(state, members))
    return raiseTo(state.featureLevel, ['Nothing has changed, because no upgrade was left to finish.']);
  const raise = planRaise(members);
  if (!raise.ok) return raise;
  return raiseTo(raise.value.level, notesOnFinishing(state, query.keepAcknowledgedMs !== undefined));
});
