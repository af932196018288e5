/** The nodes of one client: their order, hedged requests to the next node, and backoff for nodes that are down. */
import { setMaxListeners } from 'node:events';
import { SDK_LIMITS } from './limits.ts';
import { askNode, type NodeQuestion, type NodeResponse } from './node-http.ts';
import { untraced } from './tracing/open-telemetry.ts';

type Outage = { readonly sinceMs: number; readonly nextTryMs: number; readonly detail: string };

type Search<Answer> = {
  /** `turn` is 0 for the first node. */
  readonly ask: (node: string, turn: number, signal: AbortSignal) => Promise<NodeResponse<Answer>>;
  /** Judges an answer. True ends the search, and makes this node the first one to be asked next time. */
  readonly isFinal: (asked: NodeResponse<Answer>, node: string) => boolean;
  /** How long a node is waited for before the next one is asked too. */
  readonly hedgeAfterMs: (turn: number) => number;
  /** True if the answers so far are enough, once every node has been asked and waited for. */
  readonly isEnough: () => boolean;
  readonly signal?: AbortSignal;
};

export class NodeList {
  readonly #nodes: readonly string[];
  readonly #outages = new Map<string, Outage>();
  #preferred = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = [...nodes];
  }

  /** The nodes in the order in which to ask them: first the one that answered last, and last those that are down. */
  inTurn(): readonly string[] {
    return [...this.#nodes.slice(this.#preferred), ...this.#nodes.slice(0, this.#preferred)].sort(
      (left, right) => Number(this.#outages.has(left)) - Number(this.#outages.has(right)),
    );
  }

  /**
   * Asks a node, unless it is down and in backoff. The backoff grows with the length of the outage, not with the
   * number of requests. So many topics cost no more requests than one, and the end of a short outage is noticed soon.
   */
  async ask<Answer>(node: string, question: NodeQuestion<Answer>): Promise<NodeResponse<Answer>> {
    const outage = this.#outages.get(node);
    const nowMs = performance.now();
    // Forget an old outage. The node may be back, and the next failover may need it for many topics at once.
    if (outage === undefined || nowMs > outage.nextTryMs + SDK_LIMITS.outageForgottenMs)
      this.#outages.delete(node);
    else {
      if (nowMs < outage.nextTryMs)
        return { kind: 'unreachable', detail: outage.detail, mayHaveActed: false };
      const pauseMs = Math.min((nowMs - outage.sinceMs) / 2, SDK_LIMITS.downNodeLongestMs);
      this.#outages.set(node, { ...outage, nextTryMs: nowMs + pauseMs * (1 - Math.random() / 2) });
    }
    const asked = await askNode(node, question);
    if (asked.kind !== 'unreachable') this.#outages.delete(node);
    else if (question.signal?.aborted !== true) {
      const failedMs = performance.now();
      const known = this.#outages.get(node) ?? { sinceMs: failedMs, nextTryMs: failedMs };
      this.#outages.set(node, { ...known, detail: asked.detail });
    }
    return asked;
  }

  /** Asks node after node until an answer is final. A slow node may still answer while the next one is asked. */
  search<Answer>({ ask, isFinal, hedgeAfterMs, isEnough, signal }: Search<Answer>): Promise<void> {
    const nodes = this.inTurn();
    const over = new AbortController();
    setMaxListeners(SDK_LIMITS.nodesPerClient, over.signal);
    let timer: NodeJS.Timeout | undefined;
    let turns = 0;
    let open = 0;
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', finish);
        if (open > 0) over.abort();
        resolve();
      };
      const askNext = async (): Promise<void> => {
        const turn = turns;
        const node = nodes[turn];
        if (node === undefined) return;
        turns += 1;
        open += 1;
        waitFor(turn);
        const asked = await untraced(() => ask(node, turn, over.signal));
        open -= 1;
        if (over.signal.aborted) return;
        if (isFinal(asked, node)) {
          this.#preferred = this.#nodes.indexOf(node);
          finish();
        } else if (turns < nodes.length) void askNext();
        else if (open === 0) finish();
        else waitFor(turn);
      };
      const waitFor = (turn: number): void => {
        clearTimeout(timer);
        const goOn = (): void => (turns === nodes.length && isEnough() ? finish() : void askNext());
        timer = setTimeout(goOn, hedgeAfterMs(turn)).unref();
      };
      signal?.addEventListener('abort', finish);
      void askNext();
    });
  }
}
