/**
 * The alerts about nodes. Each node keeps its own, because they matter most when there is no leader. They are kept beside
 * the loop, because they also tell of a loop that stands still, and of what only the transport knows.
 */

import type { NodeFace } from '../core/node/face.ts';
import { type NodeAlert, type NodeFinding, nodeFindings } from '../core/node/node-health.ts';
import type { ClockPort } from '../core/node/ports.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import type { Logger } from '../platform/logger.ts';

/** An alert is dated and logged although nobody asks for the status. */
const REFRESH_EVERY_MS = 500;

type NodeAlertPorts = {
  readonly face: Pick<NodeFace, 'nodeHealth'>;
  readonly peers: () => ReadonlyMap<NodeName, { readonly problem: string | null }>;
  readonly clock: ClockPort;
  readonly logger: Pick<Logger, 'warn' | 'info'>;
};

export type NodeAlerts = { list(): readonly NodeAlert[]; close(): Promise<void> };

/** `sources`: further findings. Each is an alert for as long as its source lists it. */
export function watchNodeAlerts(
  { face, peers, clock, logger }: NodeAlertPorts,
  ...sources: readonly (() => readonly NodeFinding[])[]
): NodeAlerts {
  let alerts = new Map<string, NodeAlert>();
  const list = (): readonly NodeAlert[] => {
    const before = alerts;
    const own = nodeFindings(face.nodeHealth(), (node) => peers().get(node)?.problem ?? null);
    alerts = new Map();
    for (const { node, cause, message } of [...own, ...sources.flatMap((source) => source())]) {
      const key = `${node} ${cause}`;
      const sinceWallMs = before.get(key)?.sinceWallMs ?? clock.now().wallMs;
      const earlier = alerts.get(key)?.message;
      alerts.set(key, {
        node,
        cause,
        sinceWallMs,
        message: earlier === undefined ? message : `${earlier} ${message}`,
      });
      if (!before.has(key)) logger.warn({ event: 'nodeAlert.raised', peer: node, cause }, message);
    }
    for (const [key, { node, cause }] of before)
      if (!alerts.has(key))
        logger.info({ event: 'nodeAlert.lowered', peer: node, cause }, 'nodeAlert.lowered');
    return [...alerts.values()];
  };
  const timer = setInterval(list, REFRESH_EVERY_MS).unref();
  return { list, close: async () => clearInterval(timer) };
}
