/**
 * Decides how a node starts to take part in its tier (the Raft group):
 *
 *  - If its data directory holds the list of members, or the node was admitted before, it starts at once.
 *  - If it bootstraps (founds) a new tier with a majority of the nodes in its configuration file, those nodes vote.
 *  - If it joins a running tier, it records its admission, and then learns the voters from the log.
 */
import type { NodeApi } from '../core/node/node-api.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { RestoredLog, SnapshotMeta } from '../core/raft/types.ts';
import { isRetired } from '../core/state/tier/members.ts';
import { awaitAdmission, type FirstStartPorts, type NodeAdmission } from './first-start.ts';
import { hasNeverTakenPart } from './join-gate.ts';
import {
  type ConfiguredNodes,
  compareWithFile,
  differenceMessage,
  type Membership,
  otherNodesMessage,
} from './membership.ts';
import type { RunnableLoop, Runtime } from './runtime.ts';

export type TakingPartPorts = Omit<FirstStartPorts, 'nowMs' | 'hasTakenPart'> & {
  readonly runtime: Pick<Runtime, 'start'>;
  readonly nodeApi: Pick<NodeApi, 'state' | 'onApplied'>;
  readonly transport: { reconnect(): void; followMembers(): void };
  readonly configured: ConfiguredNodes;
  /** The admission that the data directory holds. */
  readonly admission: SnapshotMeta | undefined;
  readonly recordAdmission: (admission: SnapshotMeta) => Promise<void>;
  /** Builds the loop of a node that was admitted. */
  readonly makeLoop: (admission: SnapshotMeta) => RunnableLoop;
  /**
   * Called when this node is about to bootstrap a new Raft group. If it returns false, it must also end the process.
   */
  readonly mayFound: () => boolean;
  /** The process has to end. */
  readonly onFatal: (message: string, error?: unknown) => void;
  /** The process has to end, because the node was removed or replaced. */
  readonly onRetired: () => void;
};

export type TakingPart = {
  /** The log index that admitted this node: 0 for a founder, and null while it does not take part. */
  admittedIndex(): number | null;
  /** Call this when the process stops. */
  cancel(): void;
};

export const retiredMessage = (node: string, dataDirectory: string): string =>
  `${node} was removed from its tier, or replaced by another machine, and takes no part any more. What to do: disable ` +
  `this service. To use this machine again, delete ${dataDirectory}, and run \`pollux member add\` or \`pollux member replace\`.`;

/** Compares the file with the members once, as soon as a node that started without them has caught up. */
function compareOnceKnown(ports: TakingPartPorts, admittedIndex: number): void {
  const { nodeApi, configured, dataDirectory, logger } = ports;
  const end = nodeApi.onApplied(() => {
    const { members, appliedIndex } = nodeApi.state();
    if (members.size === 0 || appliedIndex < admittedIndex) return;
    end();
    const found = compareWithFile([...members.values()], configured);
    if (!found.ok) ports.onFatal(otherNodesMessage(found.refusal, configured, dataDirectory));
    else logDifferences(found.value, logger);
  });
}

function logDifferences({ differences }: Membership, logger: TakingPartPorts['logger']): void {
  for (const difference of differences)
    logger.warn({ event: 'membershipDiffers', ...difference }, differenceMessage(difference));
}

/**
 * Lets the node take part in Raft as soon as that is safe. `restored` and `membership` must be those from which the
 * runtime's current loop was built.
 */
export function takePart(restored: RestoredLog, membership: Membership, ports: TakingPartPorts): TakingPart {
  const { runtime, nodeApi, transport, onFatal } = ports;
  let admittedIndex: number | null = null;
  let isCancelled = false;
  const start = (index: number, loop?: RunnableLoop): void => {
    admittedIndex = index;
    if (membership.decidedBy === 'file') compareOnceKnown(ports, index);
    nodeApi.onApplied(() => {
      transport.followMembers();
      if (isRetired(nodeApi.state(), ports.node, index)) ports.onRetired();
    });
    runtime.start(loop);
  };
  const begin = async (admission: NodeAdmission): Promise<void> => {
    if (admission.kind === 'founds' && ports.mayFound()) start(0);
    if (admission.kind === 'refused') onFatal(admission.message);
    if (admission.kind !== 'admitted') return;
    await ports.recordAdmission(admission.at);
    if (isCancelled) return;
    start(admission.at.index, ports.makeLoop(admission.at));
    transport.reconnect();
  };
  logDifferences(membership, ports.logger);
  if (membership.decidedBy === 'tier') {
    start(ports.admission?.index ?? 0);
    return { admittedIndex: () => admittedIndex, cancel: () => undefined };
  }
  const hasTakenPart = !hasNeverTakenPart(restored);
  const waiting = awaitAdmission({ ...ports, hasTakenPart, nowMs: () => performance.now() });
  waiting.admission.then(begin).catch((error: unknown) => onFatal(messageOf(error), error));
  return {
    admittedIndex: () => admittedIndex,
    cancel: () => {
      isCancelled = true;
      waiting.cancel();
    },
  };
}
