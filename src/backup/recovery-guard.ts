/**
 * Judges whether a tier has really lost its majority. A recovery stops the old tier, and it is run on the very node that
 * has paged `noMajority`, perhaps only because of a firewall, a certificate or a secret. So only silence counts as a loss.
 */
import { counted } from '../core/primitives/figure-text.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { majorityOf } from '../core/raft/quorum.ts';

/** What a voter's address has answered. `lost`: nothing, or a node that is not of this tier. */
export type VoterFinding = { readonly node: NodeName } & (
  | { readonly kind: 'self' | 'running' | 'lost' }
  | { readonly kind: 'refusing'; readonly why: string }
);

/** Whether a node still probes a Redis server. */
export type ServerFinding = { readonly server: string } & (
  | { readonly kind: 'probed'; readonly from: string }
  | { readonly kind: 'refusing'; readonly why: string }
  | { readonly kind: 'unprobed' | 'silent' }
);

const OVERRIDE = 'If you know that the other nodes are lost, add --assume-lost.';

const refuse = (why: string) => refused('preflightFailed', `Nothing was changed, because ${why}`);

/** The line for the plan, or the reason why the recovery must not begin. No option overrides a proven majority. */
export function judgeVoters(voters: readonly VoterFinding[], assumesLost: boolean): Result<string> {
  const named = (kind: VoterFinding['kind']): string[] =>
    voters.filter((voter) => voter.kind === kind).map(({ node }) => node);
  const running = named('running');
  const missing = majorityOf(voters.length) - named('self').length - running.length;
  if (running.length > 0 && missing <= 0)
    return refuse(
      `the tier has not lost its majority: this machine reaches ${running.join(' and ')}. Start this node again. To replace the tier all the same, stop those nodes first.`,
    );
  const refusals = voters.flatMap((voter) => (voter.kind === 'refusing' ? `${voter.node} (${voter.why})` : []));
  if (refusals.length > 0 && refusals.length >= missing && !assumesLost)
    return refuse(
      `the tier may still have its majority: the handshake fails with ${refusals.join(' and ')}, so a process runs there. Check the certificates and the peerSecret of this node and the others, and start this node again. ${OVERRIDE}`,
    );
  const parts = [
    ['No node of this tier answers for', named('lost')],
    ['The handshake fails with', refusals],
    ['Still running, but without a majority:', running],
  ] as const;
  const sentences = parts.flatMap(([text, nodes]) => (nodes.length === 0 ? [] : `${text} ${nodes.join(', ')}.`));
  return accepted(sentences.join(' ') || 'The tier has no other voter.');
}

/** The line for the plan, or the reason why the recovery must not begin. */
export function judgeServers(servers: readonly ServerFinding[]): Result<string> {
  const probed = servers.find((finding) => finding.kind === 'probed');
  if (probed !== undefined)
    return refuse(
      `other nodes still manage the brokers: ${probed.server} is probed from ${probed.from}. Check the firewall between the nodes, and start this node again. To replace the tier all the same, stop those nodes first. If you cannot, add --assume-lost.`,
    );
  const unprobed = servers.filter(({ kind }) => kind === 'unprobed').length;
  if (unprobed > 0)
    return accepted(
      `No node probes a Redis server that answers (${unprobed} of ${counted(servers.length, 'server')} asked).`,
    );
  const refusing = servers.find((finding) => finding.kind === 'refusing');
  if (refusing !== undefined)
    return refuse(
      `no Redis server can be asked whether other nodes still manage it: ${refusing.server} refuses this machine (${refusing.why}). Check the section redis of the configuration. ${OVERRIDE}`,
    );
  const why = servers.length === 0 ? 'This node manages no Redis server' : 'No Redis server answers';
  return accepted(`${why}, so a firewall around this machine would look like the loss of the other nodes.`);
}
