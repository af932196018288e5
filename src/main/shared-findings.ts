/**
 * Tells the other nodes of the problems that only this node can see, such as the expiry of its certificate,
 * so that any node can report the alerts of the whole tier. The findings are piggybacked on the periodic
 * messages between nodes.
 */
import { entryOf } from '../core/alerts/catalogue.ts';
import type { NodeFinding } from '../core/node/node-health.ts';
import type { ClockPort, TransportPort } from '../core/node/ports.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import { CERTIFICATE_ALERTS } from './security/certificate-alerts.ts';

/**
 * A node's findings are dropped when it has sent nothing for this long. Those in `CAUSES_OF_SILENCE` are
 * kept, because they may explain why the node is silent.
 */
const KEPT_MS = 10_000;
const CAUSES_OF_SILENCE: readonly NodeFinding['name'][] = [...CERTIFICATE_ALERTS, 'nodeDiskLow'];

type Link = Pick<TransportPort, 'send' | 'onMessage'>;

export class SharedFindings {
  /**
   * The transport that the node's loop has to use. It adds this node's findings to outgoing messages, and
   * records the findings in incoming ones.
   */
  readonly link: Link;
  readonly #clock: ClockPort;
  #own: readonly NodeFinding[] = [];
  /**
   * The latest findings received from each other node. The number of the tier's members bounds the size of
   * this map.
   */
  readonly #told = new Map<NodeName, { readonly findings: readonly NodeFinding[]; readonly atMs: number }>();

  constructor(transport: Link, clock: ClockPort) {
    this.#clock = clock;
    this.link = {
      send: (to, message) =>
        transport.send(
          to,
          message.settings === undefined || this.#own.length === 0
            ? message
            : { ...message, findings: this.#own },
        ),
      onMessage: (receive) =>
        transport.onMessage((from, message) => {
          if (message.settings !== undefined) {
            // Ignore unknown alerts, which a node of a later release may send.
            const known = (message.findings ?? []).filter(({ name }) =>
              entryOf(name)?.subjects.includes('node'),
            );
            this.#told.set(from, {
              findings: known.map((one) => ({ ...one, node: from }) as NodeFinding),
              atMs: clock.now().monotonicMs,
            });
          }
          receive(from, message);
        }),
    };
  }

  /**
   * Sets the findings that this node sends from now on. Returns them together with the findings received from
   * the other members.
   */
  exchange(own: readonly NodeFinding[], members: ReadonlyMap<NodeName, unknown>): readonly NodeFinding[] {
    this.#own = own;
    for (const node of this.#told.keys()) if (!members.has(node)) this.#told.delete(node);
    const nowMs = this.#clock.now().monotonicMs;
    const told = [...this.#told.values()].flatMap(({ findings, atMs }) =>
      findings.filter(({ name }) => nowMs - atMs < KEPT_MS || CAUSES_OF_SILENCE.includes(name)),
    );
    return [...own, ...told];
  }
}
