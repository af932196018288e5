/** One round of probe messages from this node's IDC. */
import type { Job } from '../../core/governance/samples.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { JobPorts } from '../job-ports.ts';
import type { JobOutcome } from '../ports.ts';

export async function runProbes(
  _ports: JobPorts,
  _job: Extract<Job, { kind: 'probes' }>,
): Promise<JobOutcome> {
  return { finding: accepted({ kind: 'probes' }), restMs: 0 };
}
