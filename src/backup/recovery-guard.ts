/**
 * Judges whether a tier has really lost its majority. A recovery stops the old tier, and it is run on the very node that
 * has paged `noMajority`, perhaps only because of a firewall, a certificate or a secret. So a node that refuses the
 * handshake is not lost, and a silent one is lost only if the brokers agree.
 */
import { counted } from '../core/primitives/figure-text.ts';
import type { NodeName, SiteName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { majorityOf } from '../core/raft/quorum.ts';

/** What a voter's address has answered. `absent`: its host answers, and no node of this tier listens there. */
export type VoterFinding = { readonly node: NodeName; readonly site: SiteName } & (
  | { readonly kind: 'self' | 'running' | 'absent' | 'silent' }
  | { readonly kind: 'refusing'; readonly why: string }
);

/** Whether a node still probes a Redis server. */
export type ServerFinding = { readonly server: string } & (
  | { readonly kind: 'probed'; readonly from: string }
  | { readonly kind: 'refusing'; readonly why: string }
  | { readonly kind: 'unprobed' | 'silent' }
);

/** A RocketMQ broker cannot say which nodes control it. Its answer shows only that its site can be reached. */
export type BrokerFinding = {
  readonly broker: string;
  readonly site: SiteName | null;
  readonly answers: boolean;
};

type Findings = {
  readonly voters: readonly VoterFinding[];
  readonly servers: readonly ServerFinding[];
  readonly brokers: readonly BrokerFinding[];
};

const OVERRIDE = 'If you know that the other nodes are lost or stopped, add --assume-lost.';
const CHECK_FIREWALL = 'Check the firewall between the nodes, and start this node again.';

const refuse = (why: string) => refused('preflightFailed', `Nothing was changed, because ${why}`);

const namesOf = (voters: readonly VoterFinding[], ...kinds: VoterFinding['kind'][]): NodeName[] =>
  voters.filter(({ kind }) => kinds.includes(kind)).map(({ node }) => node);

/** How many more voters would give the tier a majority, beyond those that are known to be left. */
const missingVoters = (voters: readonly VoterFinding[]): number =>
  majorityOf(voters.length) - namesOf(voters, 'self', 'running').length;

const refusalsOf = (voters: readonly VoterFinding[]): string[] =>
  voters.flatMap((voter) => (voter.kind === 'refusing' ? `${voter.node} (${voter.why})` : []));

/** The line for the plan, or the reason why the recovery must not begin. No option overrides a proven majority. */
export function judgeVoters(voters: readonly VoterFinding[], assumesLost: boolean): Result<string> {
  const running = namesOf(voters, 'running');
  const missing = missingVoters(voters);
  if (running.length > 0 && missing <= 0)
    return refuse(
      `the tier has not lost its majority: this machine reaches ${running.join(' and ')}. Start this node again. To replace the tier all the same, stop those nodes first.`,
    );
  const refusals = refusalsOf(voters);
  if (refusals.length > 0 && refusals.length >= missing && !assumesLost)
    return refuse(
      `the tier may still have its majority: the handshake fails with ${refusals.join(' and ')}, so a process runs there. Check the certificates and the peerSecret of this node and the others, and start this node again. ${OVERRIDE}`,
    );
  const parts = [
    ['No answer comes from', namesOf(voters, 'silent')],
    ['No node of this tier listens at the address of', namesOf(voters, 'absent')],
    ['The handshake fails with', refusals],
    ['Still running, but without a majority:', running],
  ] as const;
  const sentences = parts.flatMap(([text, nodes]) =>
    nodes.length === 0 ? [] : `${text} ${nodes.join(', ')}.`,
  );
  return accepted(sentences.join(' ') || 'The tier has no other voter.');
}

/** The line for the plan, or the reason why the recovery must not begin. Only a Redis server can prove either. */
export function judgeBrokers(findings: Findings): Result<string> {
  const { voters, servers } = findings;
  const probed = servers.find((finding) => finding.kind === 'probed');
  if (probed !== undefined)
    return refuse(
      `other nodes still manage the brokers: ${probed.server} is probed from ${probed.from}. ${CHECK_FIREWALL} To replace the tier all the same, stop those nodes first. If you cannot, add --assume-lost.`,
    );
  const unprobed = servers.filter(({ kind }) => kind === 'unprobed').length;
  if (unprobed > 0)
    return accepted(
      `No node probes the Redis servers that answer (${unprobed} of ${counted(servers.length, 'server')}).`,
    );
  // A firewall that rejects connections looks like a host on which no node listens.
  const unreached = namesOf(voters, 'silent', 'refusing', 'absent');
  const mayBeHidden = unreached.length >= Math.max(1, missingVoters(voters));
  const doubt = mayBeHidden ? doubtAboutSilence(findings) : null;
  return doubt === null
    ? accepted(
        'No Redis server was reached, and only such a server can confirm that no other node manages it.',
      )
    : refuse(`${doubt} ${OVERRIDE}`);
}

/** Why the silent nodes may only be hidden from this machine. Null if nothing suggests that. */
function doubtAboutSilence({ voters, servers, brokers }: Findings): string | null {
  const refusing = servers.find((finding) => finding.kind === 'refusing');
  if (refusing !== undefined)
    return `no Redis server can be asked whether other nodes still manage it: ${refusing.server} refuses this machine (${refusing.why}). Check the section redis of the configuration.`;
  const answering = brokers.filter(({ answers }) => answers);
  if (answering.length === 0 && servers.length + brokers.length > 0)
    return 'this machine reaches none of the brokers either, so it may be the one that is cut off. Check its network and its certificates, and start this node again.';
  const atLivingSites = voters.flatMap(({ kind, node, site }) => {
    const beside = kind === 'silent' ? answering.find((broker) => broker.site === site) : undefined;
    return beside === undefined ? [] : `${node} is silent, but ${beside.broker} at its site ${site} answers`;
  });
  if (atLivingSites.length === 0 || atLivingSites.length + refusalsOf(voters).length < missingVoters(voters))
    return null;
  return `the tier may still have its majority: ${atLivingSites.join('; ')}. ${CHECK_FIREWALL}`;
}
