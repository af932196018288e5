/** The way back: makes the Sentinels that a group came from monitor its master again. */
import type { TimerPort } from '../node/ports.ts';
import type { FromSentinels } from '../state/groups/from-sentinels.ts';
import { masterOf } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { ServerPort } from './server-port.ts';

/** A Sentinel reads the master's INFO within a second of getting its password. */
const LOOKS = { most: 25, pauseMs: 200 } as const;

type HandBack = {
  readonly group: BrokerGroup;
  readonly from: FromSentinels;
  readonly servers: ServerPort;
  readonly timers: TimerPort;
};

type SentinelResult = {
  readonly address: string;
  readonly problem: string | null;
  readonly notSet: string[];
};

const look = ({ group, from, servers }: HandBack, address: string) =>
  servers.sentinelsOf(group.key, group.access).look(address, from.name);

/** Why the Sentinel cannot take the master: it does not answer, or it monitors another server under that name. */
async function objection(handBack: HandBack, address: string): Promise<string | null> {
  const seen = await look(handBack, address);
  if (!seen.ok) return seen.refusal.code === 'unknownMaster' ? null : seen.refusal.message;
  return seen.value.address === masterOf(handBack.group)?.endpoints.client
    ? null
    : `It monitors ${seen.value.address} as ${handBack.from.name}. Send it SENTINEL REMOVE.`;
}

/** A Sentinel learns the slaves from the master's INFO, so knowing one proves that its login works. */
async function findsSlaves(handBack: HandBack, address: string): Promise<boolean> {
  for (let looks = 0; looks < LOOKS.most; looks += 1) {
    const seen = await look(handBack, address);
    if (seen.ok && (seen.value.slaves.length > 0 || handBack.group.replicas.length === 1)) return true;
    await new Promise<void>((resolve) => handBack.timers.after(LOOKS.pauseMs, resolve));
  }
  return false;
}

export const handBackToSentinels = (handBack: HandBack, planOnly: boolean): Promise<SentinelResult[]> =>
  Promise.all(
    handBack.from.sentinels.map(async (sentinel) => {
      const { address } = sentinel;
      const problem = await objection(handBack, address);
      if (problem !== null || planOnly) return { address, problem, notSet: [] };
      const monitored = await handBack.servers.monitor(handBack.group, sentinel);
      if (!monitored.ok) return { address, problem: monitored.refusal.message, notSet: [] };
      const blind = 'It monitors the master, but finds no slave. Check its auth-user and auth-pass.';
      return {
        address,
        problem: (await findsSlaves(handBack, address)) ? null : blind,
        notSet: [...monitored.value],
      };
    }),
  );
