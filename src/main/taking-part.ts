/**
 * Decides how a node starts to take part in its tier (the Raft group), with the voters that `membership.ts` names:
 *
 *  - If its data directory holds the list of members, it starts at once.
 *  - If it bootstraps (founds) a new tier with a majority of the nodes in its configuration file, those nodes vote.
 *  - If it joins a tier whose members it does not know yet, it only follows until it has applied the bootstrap command.
 *    With the voters from a wrong configuration file, it could otherwise become a second leader.
 *
 * Once the bootstrap command is applied, a node whose file names other voters pauses, reloads its log, and starts
 * again with the replicated members. For Raft this is like a restart of the process.
 */
import type { RestoredLog } from '../core/raft/types.ts';
import type { MetadataState } from '../core/state/state.ts';
import { type Admission, awaitAdmission, type FirstStartPorts } from './first-start.ts';
import { hasNeverTakenPart } from './join-gate.ts';
import {
  type ConfiguredNodes,
  type Membership,
  type MembershipRefusal,
  membershipOf,
  otherNodesMessage,
  type Voter,
} from './membership.ts';
import type { RunnableLoop, Runtime } from './runtime.ts';

export type TakingPartPorts = Omit<FirstStartPorts, 'nowMs' | 'hasTakenPart'> & {
  readonly runtime: Pick<Runtime, 'start' | 'follow' | 'onFounded' | 'pause' | 'resume'>;
  readonly configured: ConfiguredNodes;
  readonly load: () => Promise<RestoredLog>;
  readonly makeLoop: (restored: RestoredLog, membership: Membership) => RunnableLoop;
  /**
   * Called when this node is about to bootstrap a new Raft group. If it returns false, it must also end the process.
   */
  readonly mayFound: () => boolean;
  /** The process has to end. */
  readonly onFatal: (message: string, error?: unknown) => void;
};

export type TakingPart = {
  /** Resolves once no rebuild of the loop is in progress. A rebuild needs exclusive use of the log. */
  settled(): Promise<void>;
  /** Call this when the process stops. */
  cancel(): void;
};

const sameNames = (voters: readonly Voter[], members: MetadataState['members']): boolean =>
  voters.length === members.size && voters.every(({ node }) => members.has(node));

const sameSites = (voters: readonly Voter[], members: MetadataState['members']): boolean =>
  voters.every(({ node, site }) => members.get(node)?.site === site);

/**
 * Lets the node take part in Raft as soon as that is safe. `restored` and `membership` must be those from which the
 * runtime's current loop was built.
 */
export function takePart(restored: RestoredLog, membership: Membership, ports: TakingPartPorts): TakingPart {
  const { runtime, configured, dataDirectory, onFatal } = ports;
  let isCancelled = false;
  let follows = false;
  let anew: Promise<void> = Promise.resolve();

  const startAnew = async (): Promise<void> => {
    runtime.pause();
    const held = await ports.load();
    if (isCancelled) return;
    const found = membershipOf(held, configured);
    if (found.ok) runtime.resume(ports.makeLoop(held, found.value));
    else refuse(found.refusal);
  };
  const refuse = (refusal: MembershipRefusal): void =>
    onFatal(otherNodesMessage(refusal, configured, dataDirectory));
  const failed = (error: unknown): void =>
    onFatal(error instanceof Error ? error.message : String(error), error);

  runtime.onFounded((members) => {
    if (!follows && sameNames(membership.voters, members)) return;
    // The existing loop already has the right voters. Building a second one would hold a large state in
    // memory twice.
    if (follows && sameNames(membership.voters, members) && sameSites(membership.voters, members))
      runtime.start();
    else anew = startAnew().catch(failed);
  });
  const begin = (admission: Admission): void => {
    switch (admission.kind) {
      case 'founds':
        if (ports.mayFound()) runtime.start();
        return;
      case 'admitted':
        follows = true;
        runtime.follow();
        return;
      case 'refused':
        onFatal(admission.message);
        return;
      case 'cancelled':
        return;
    }
  };
  const cancel = (): void => {
    isCancelled = true;
  };
  if (membership.decidedBy === 'tier') {
    runtime.start();
    return { settled: () => anew, cancel };
  }
  const hasTakenPart = !hasNeverTakenPart(restored);
  const waiting = awaitAdmission({ ...ports, hasTakenPart, nowMs: () => performance.now() });
  waiting.admission.then(begin).catch(failed);
  return {
    settled: () => anew,
    cancel: () => {
      cancel();
      waiting.cancel();
    },
  };
}
