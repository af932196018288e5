/**
 * What a node does once it knows its tier: ties its directory to it, leaves the mark by which the tier would know a
 * lost disk, and says whether the tier has this node's operator token. The founder raises the tier's feature level.
 */
import type { ClientReply, ClientRequest } from '../core/context/requests.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import type { MetadataState } from '../core/state/state.ts';
import { CONSUMERS_LEVEL, FEATURE_LEVEL } from '../core/state/state-parts.ts';
import { memberReleases, type PeerRelease, planRaise } from '../core/state/tier/upgrade.ts';
import type { Logger } from '../platform/logger.ts';
import { type JoiningNode, joinCommand, lostDiskMessage } from './join-gate.ts';
import {
  announceWhenValid,
  configuredTokenWarning,
  type StandardOutput,
  type TokenCandidate,
} from './operator-token.ts';

export const MARK_LOOK_INTERVAL_MS = 50;
/** After a refusal or a leader that is not there yet. */
const RETRY_INTERVAL_MS = 500;

type Known = Pick<MetadataState, 'joined' | 'tierId'>;

/**
 * The mark by which the tier knows the directory of a node. A node leaves its mark where there is none; a mark of another
 * directory tells it that its disk was lost. Pure: {@link tieToTier} brings the time and carries the requests.
 */
export class TierMark {
  readonly #joining: JoiningNode;
  #retryMs = Number.NEGATIVE_INFINITY;

  constructor(joining: JoiningNode) {
    this.#joining = joining;
  }

  /** What to ask the own node for now. */
  look({ joined, tierId }: Known, isCurrent: boolean, nowMs: number): ClientRequest | 'wait' | 'done' {
    const { node, directoryId } = this.#joining;
    const joinedWith = joined.get(node);
    if (joinedWith === directoryId) return 'done';
    if (tierId === null || !isCurrent || nowMs < this.#retryMs) return 'wait';
    this.#retryMs = nowMs + RETRY_INTERVAL_MS;
    // A node that was let in again first finds the mark of its former directory in the log, until it has caught up
    // with everything that is committed now.
    if (joinedWith !== undefined) return { type: 'readBarrier' };
    return { type: 'propose', command: joinCommand(this.#joining) };
  }

  /** Whether the answer means that the directory is not the one that the tier knows. Whether a mark was left shows in the state. */
  isOfAnother(request: ClientRequest, reply: ClientReply, { joined }: Known): boolean {
    const { node, directoryId } = this.#joining;
    return request.type === 'readBarrier' && reply.ok && joined.get(node) !== directoryId;
  }
}

type Founding = {
  /** What the tier is called if this process founded it. */
  readonly ownTierId: string;
  /** `pollux serve --auto-declare`. Without it, a new tier refuses undeclared consumer groups. */
  readonly autoDeclare?: boolean;
  readonly peers: () => ReadonlyMap<NodeName, PeerRelease>;
};

/**
 * A new tier has nothing to go back to, so the process that founded it raises its level as soon as all members know it. The
 * level of any other tier is raised by an operator.
 */
export class FirstRaise {
  readonly #node: NodeName;
  readonly #founding: Founding;
  #retryMs = Number.NEGATIVE_INFINITY;

  constructor(node: NodeName, founding: Founding) {
    this.#node = node;
    this.#founding = founding;
  }

  /** What to ask the own node for now. */
  look(
    state: Pick<MetadataState, 'tierId' | 'featureLevel' | 'members'>,
    nowMs: number,
  ): ClientRequest | 'wait' | 'done' {
    const { ownTierId, peers, autoDeclare } = this.#founding;
    if (state.tierId !== ownTierId || state.featureLevel >= FEATURE_LEVEL) return 'done';
    const raise = planRaise(memberReleases(state, { node: this.#node, release: '' }, peers()));
    if (!raise.ok || nowMs < this.#retryMs) return 'wait';
    this.#retryMs = nowMs + RETRY_INTERVAL_MS;
    return {
      type: 'propose',
      command: autoDeclare ? raise.value : { ...raise.value, refusesUndeclared: true },
    };
  }
}

/** What `--auto-declare` does to a tier that was founded without it. It acts once a start, so an operator can overrule it. */
class AutoDeclare {
  #isDone: boolean;
  #retryMs = Number.NEGATIVE_INFINITY;

  constructor(isWanted: boolean) {
    this.#isDone = !isWanted;
  }

  isDone(): boolean {
    return this.#isDone;
  }

  async look(nodeApi: NodeApi, nowMs: number): Promise<void> {
    if (this.#isDone || nodeApi.state().featureLevel < CONSUMERS_LEVEL || nowMs < this.#retryMs) return;
    this.#retryMs = nowMs + RETRY_INTERVAL_MS;
    // A node that still replays its log knows the policy of the past.
    const current = await nodeApi.submit({ type: 'readBarrier' });
    if (!current.ok) return;
    this.#isDone ||= !nodeApi.state().refusesUndeclared;
    if (this.#isDone) return;
    const author = { by: `--auto-declare of ${nodeApi.status().node}`, wallMs: Date.now() };
    const command = { type: 'consumerGroup.setUndeclared', refusesUndeclared: false, ...author } as const;
    if ((await nodeApi.submit({ type: 'propose', command })).ok) this.#isDone = true;
  }
}

type TierTiesPorts = JoiningNode &
  Founding &
  StandardOutput & {
    readonly nodeApi: NodeApi;
    readonly bindTier: (tierId: string) => Promise<void>;
    readonly candidate: TokenCandidate;
    readonly dataDirectory: string;
    /** The process has to end. */
    readonly onFatal: (message: string) => void;
    readonly logger: Logger;
  };

/** Returns what ends it early; it ends by itself when everything is done. */
export function tieToTier(ports: TierTiesPorts): () => void {
  const { nodeApi, bindTier, candidate, dataDirectory, print, onFatal, logger } = ports;
  const mark = new TierMark(ports);
  const firstRaise = new FirstRaise(ports.node, ports);
  const autoDeclare = new AutoDeclare(ports.autoDeclare === true);
  let boundTo: string | null = null;
  let isTokenJudged = candidate.isMade;
  const end = (): void => clearInterval(timer);
  const look = (): void => {
    const state = nodeApi.state();
    if (state.tierId === null) return;
    if (boundTo === null) {
      boundTo = state.tierId;
      bindTier(boundTo).catch((error: unknown) => onFatal(String(error)));
      announceWhenValid(state, candidate, dataDirectory, ports);
    }
    // A node that still replays its log knows the tokens of the past.
    if (!isTokenJudged && nodeApi.isCurrent()) {
      isTokenJudged = true;
      const warning = configuredTokenWarning(state, candidate);
      if (warning !== null) {
        logger.warn({ event: 'configuredTokenUnknown' }, warning);
        print(warning);
      }
    }
    // The level goes first: whoever waits for this node's readiness then finds a tier that has all its features.
    const raising = firstRaise.look(state, performance.now());
    const next =
      typeof raising === 'string' ? mark.look(state, nodeApi.isCurrent(), performance.now()) : raising;
    autoDeclare.look(nodeApi, performance.now()).catch((error: unknown) => onFatal(String(error)));
    if (next === 'done' && raising === 'done' && isTokenJudged && autoDeclare.isDone()) end();
    if (typeof next === 'string') return;
    nodeApi.submit(next).then(
      (reply) => {
        if (mark.isOfAnother(next, reply, nodeApi.state())) {
          end();
          onFatal(lostDiskMessage(ports.node, dataDirectory));
        } else if (!reply.ok) logger.debug({ refusal: reply.refusal }, 'the tier is looked at again');
      },
      (error: unknown) => onFatal(String(error)),
    );
  };
  const timer = setInterval(look, MARK_LOOK_INTERVAL_MS);
  return end;
}
