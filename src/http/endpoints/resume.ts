/** `pollux tier resume`: takes back the stop of a tier whose successor no longer runs. */
import { serversToAsk } from '../../backup/server-tests.ts';
import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import { refuseOtherSuccessor } from '../../core/state/tier/succession.ts';
import { RESUME_LEVEL } from '../../core/state/tier/succession-state.ts';
import { memberReleases, planRaise } from '../../core/state/tier/upgrade.ts';
import { type HttpListenerPorts, serveBody } from '../endpoint.ts';

type Checked = Pick<AnswerOf<'tierResume'>, 'askedServers' | 'silentServers'>;

async function checkNoOtherTierProbes({ nodeApi, servers }: HttpListenerPorts): Promise<Result<Checked>> {
  if (servers === undefined) return accepted({ askedServers: 0, silentServers: [] });
  const tests = await Promise.all(
    serversToAsk(nodeApi.state()).map(async (target) => ({
      target,
      ...(await servers.testTakeover(target)),
    })),
  );
  const inUse = tests.find(({ result }) => result === 'otherTier');
  if (inUse === undefined) {
    const silent = tests.filter(({ result }) => result === 'untested' || result === 'otherSecret');
    return accepted({
      askedServers: tests.length,
      silentServers: silent.map(({ target }) => target.replica),
    });
  }
  const { replica, group } = inUse.target;
  return refused(
    'preflightFailed',
    `This tier stays stopped, because ${replica} of ${group} is in use: ${inUse.detail}.`,
  );
}

/** A stopped tier refuses `pollux tier upgrade finish`, so a tier that stopped under 0.5.0 finishes its upgrade here. */
function upgradeFirst({ nodeApi, version, peers }: HttpListenerPorts): Result<readonly Command[]> {
  const state = nodeApi.state();
  if (state.featureLevel >= RESUME_LEVEL) return accepted([]);
  const members = memberReleases(state, { node: nodeApi.status().node, release: version }, peers());
  // A node that was recovered never connects again. The handshake keeps out any absent node of an older release.
  const raise = planRaise(members.filter(({ connected }) => connected));
  if (raise.ok) return accepted([raise.value]);
  return refused(
    raise.refusal.code,
    'This tier stays stopped, because a running node has an older release. Upgrade it, and try again.',
  );
}

export const tierResume = serveBody(ENDPOINTS.tierResume, async ({ body, by, ports }) => {
  const { nodeApi, clock } = ports;
  const successor = nodeApi.successor?.() ?? null;
  if (successor === null)
    return refused(
      'invalidRequest',
      `Nothing was changed, because the tier of ${nodeApi.status().node} has not stopped.`,
    );
  if (successor.rank.id !== body.successor) return refuseOtherSuccessor(successor.rank, body.successor);
  const upgrade = upgradeFirst(ports);
  if (!upgrade.ok) return upgrade;
  const isGone = await checkNoOtherTierProbes(ports);
  if (!isGone.ok) return isGone;
  const plan = { finishesUpgrade: upgrade.value.length > 0, ...isGone.value };
  if (!body.unsafe) return { ...accepted({ resumed: false, ...plan }), lookedOnly: true } as const;
  const resume = {
    type: 'tier.resume',
    successorId: body.successor,
    by,
    wallMs: clock.now().wallMs,
  } as const;
  for (const command of [...upgrade.value, resume]) {
    const committed = await nodeApi.submit({ type: 'propose', command, untilApplied: true });
    if (!committed.ok) return committed;
  }
  return accepted({ resumed: true, ...plan });
});
