/** A governance worker that has sampled nothing, and whose masters take every change. */

import { accepted, refused } from '../../src/core/primitives/refusal.ts';
import type { GovernancePort } from '../../src/governance/worker/governance-port.ts';

export const IDLE_GOVERNANCE: GovernancePort = {
  view: async () => refused('overloaded', 'This worker has no views.'),
  backlogs: async () => accepted({ backlogs: [], next: null, problems: [] }),
  clients: async () => accepted({ clients: [], leftOff: 0, undeclared: [], problems: [] }),
  reconcile: async () => accepted(null),
  queueChangeObstacles: async () => accepted([]),
  serverCertificates: async () => ({ problems: [], unread: 0, examples: [] }),
  runMoveStep: async () => ({ kind: 'silent', waitedMs: 0 }),
};
