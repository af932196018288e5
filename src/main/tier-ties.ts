/**
 * The steps that a node takes once it knows its tier (the Raft group). It binds its data directory to the tier, and
 * commits the directory's id (its "mark") so that the tier can detect a lost disk later. It warns if the configured
 * operator token is not valid.
 */
import type { ClientReply, ClientRequest } from '../core/leader/requests.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { MetadataState } from '../core/state/state.ts';
import type { Logger } from '../platform/logger.ts';
import { type JoiningNode, joinCommand, lostDiskMessage } from './join-gate.ts';
import {
  announceWhenValid,
  configuredTokenWarning,
  type StandardOutput,
  type TokenCandidate,
} from './operator-token.ts';

export const MARK_LOOK_INTERVAL_MS = 50;
/** The wait before a retry, after a refusal or while there is no leader. */
const RETRY_INTERVAL_MS = 500;

type Known = Pick<MetadataState, 'joined' | 'tierId'>;

/**
 * Commits the id of this node's data directory, unless the tier has one for this node already. A different id
 * means that the node's disk was lost. The class is pure: {@link tieToTier} supplies the time and submits the
 * requests.
 */
export class TierMark {
  readonly #joining: JoiningNode;
  #retryMs = Number.NEGATIVE_INFINITY;

  constructor(joining: JoiningNode) {
    this.#joining = joining;
  }

  /** The request to submit to the local node now, if there is one. */
  look({ joined, tierId }: Known, isCurrent: boolean, nowMs: number): ClientRequest | 'wait' | 'done' {
    const { node, directoryId } = this.#joining;
    const joinedWith = joined.get(node);
    if (joinedWith === directoryId) return 'done';
    if (tierId === null || !isCurrent || nowMs < this.#retryMs) return 'wait';
    this.#retryMs = nowMs + RETRY_INTERVAL_MS;
    // After `--rejoin` the node replays the id of its former directory first. A read barrier makes sure that it has
    // applied every committed entry before it compares the ids.
    if (joinedWith !== undefined) return { type: 'readBarrier' };
    return { type: 'propose', command: joinCommand(this.#joining) };
  }

  /** Whether the reply proves that the replicated state has another data directory's id for this node. */
  isOfAnother(request: ClientRequest, reply: ClientReply, { joined }: Known): boolean {
    const { node, directoryId } = this.#joining;
    return request.type === 'readBarrier' && reply.ok && joined.get(node) !== directoryId;
  }
}

/**
 * Applies `--auto-declare` to a tier that was founded without it. It acts once per start, so an operator can
 * overrule it.
 */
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
    if (this.#isDone || nowMs < this.#retryMs) return;
    this.#retryMs = nowMs + RETRY_INTERVAL_MS;
    // A node that is still replaying its log would read an outdated policy.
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
  StandardOutput & {
    /** Set by `pollux serve --auto-declare`. */
    readonly autoDeclare?: boolean;
    readonly nodeApi: NodeApi;
    readonly bindTier: (tierId: string) => Promise<void>;
    readonly candidate: TokenCandidate;
    readonly dataDirectory: string;
    /** The process has to end. */
    readonly onFatal: (message: string) => void;
    readonly logger: Logger;
  };

/** Returns a function that cancels the steps. They stop by themselves once all are done. */
export function tieToTier(ports: TierTiesPorts): () => void {
  const { nodeApi, bindTier, candidate, dataDirectory, print, onFatal, logger } = ports;
  const mark = new TierMark(ports);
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
    // A node that is still replaying its log would compare with outdated tokens.
    if (!isTokenJudged && nodeApi.isCurrent()) {
      isTokenJudged = true;
      const warning = configuredTokenWarning(state, candidate);
      if (warning !== null) {
        logger.warn({ event: 'configuredTokenUnknown' }, warning);
        print(warning);
      }
    }
    const next = mark.look(state, nodeApi.isCurrent(), performance.now());
    autoDeclare.look(nodeApi, performance.now()).catch((error: unknown) => onFatal(String(error)));
    if (next === 'done' && isTokenJudged && autoDeclare.isDone()) end();
    if (typeof next === 'string') return;
    nodeApi.submit(next).then(
      (reply) => {
        if (mark.isOfAnother(next, reply, nodeApi.state())) {
          end();
          onFatal(lostDiskMessage(ports.node, dataDirectory));
        } else if (!reply.ok)
          logger.debug({ refusal: reply.refusal }, 'a request at start-up was refused, and will be retried');
      },
      (error: unknown) => onFatal(String(error)),
    );
  };
  const timer = setInterval(look, MARK_LOOK_INTERVAL_MS);
  return end;
}
