/** `pollux tier resume`: takes back the stop of a tier whose successor no longer runs. */
import { serversToAsk } from '../../backup/server-tests.ts';
import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { refuseOtherSuccessor } from '../../core/state/tier/succession.ts';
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

export const tierResume = serveBody(ENDPOINTS.tierResume, async ({ body, by, ports }) => {
  const { nodeApi, clock } = ports;
  const successor = nodeApi.successor?.() ?? null;
  if (successor === null)
    return refused(
      'invalidRequest',
      `Nothing was changed, because the tier of ${nodeApi.status().node} has not stopped.`,
    );
  if (successor.rank.id !== body.successor) return refuseOtherSuccessor(successor.rank, body.successor);
  const isGone = await checkNoOtherTierProbes(ports);
  if (!isGone.ok) return isGone;
  const plan = { finishesUpgrade: false, ...isGone.value };
  if (!body.unsafe) return { ...accepted({ resumed: false, ...plan }), lookedOnly: true } as const;
  const command = {
    type: 'tier.resume',
    successorId: body.successor,
    by,
    wallMs: clock.now().wallMs,
  } as const;
  const committed = await nodeApi.submit({ type: 'propose', command, untilApplied: true });
  return committed.ok ? accepted({ resumed: true, ...plan }) : committed;
});
