/**
 * What this node measures of each server while it probes it: answer times, failures, and full resyncs that begin. Only
 * declared servers are shown, up to a limit. Each node shows its own measurements.
 */
import type { Observation, ReplicaRef } from '../core/detection/evidence.ts';
import type { DriverPort } from '../core/node/ports.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { findGroup, findReplica } from '../core/state/queries.ts';
import type { BrokerGroupKind, MetadataState } from '../core/state/state.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';

export type BrokerMeasures = {
  observed(observation: Observation): void;
  /** Forgets servers that are not declared any more. */
  keepOnly(state: MetadataState): void;
};

export const measuredDrivers = (
  drivers: ReadonlyMap<BrokerGroupKind, DriverPort>,
  observed: (observation: Observation) => void,
): ReadonlyMap<BrokerGroupKind, DriverPort> =>
  new Map([...drivers].map(([kind, driver]) => [kind, measured(driver, observed)]));

/** Wraps the driver, and measures the results of its probes. */
function measured(driver: DriverPort, observed: (observation: Observation) => void): DriverPort {
  return {
    watch: (targets) => driver.watch(targets),
    watchMore: (targets) => driver.watchMore?.(targets),
    pace: (paces) => driver.pace?.(paces),
    loseSites: (sites) => driver.loseSites?.(sites),
    onObservation: (handler) =>
      driver.onObservation((observation) => {
        observed(observation);
        handler(observation);
      }),
    probeFresh: (target, timeoutMs) => driver.probeFresh(target, timeoutMs),
    probeEarly: (ref) => driver.probeEarly?.(ref),
    control: (request) => driver.control(request),
    close: () => driver.close(),
  };
}

const FAILURES = ['refused', 'silent', 'disconnected', 'answeredError'] as const;

export function brokerMeasures(measures: MetricsRegistry, vantage: () => string): BrokerMeasures {
  const seen = new Map<string, { readonly ref: ReplicaRef; readonly vantage: string; syncing: boolean }>();
  const labelsOf = ({ ref, vantage: node }: { readonly ref: ReplicaRef; readonly vantage: string }) => ({
    group: ref.group,
    replica: ref.replica,
    vantage: node,
  });
  const measuredOf = (ref: ReplicaRef) => {
    const key = `${ref.group} ${ref.replica}`;
    let measured = seen.get(key);
    if (measured === undefined && seen.size < LIMITS.replicasMeasured) {
      measured = { ref, vantage: vantage(), syncing: false };
      seen.set(key, measured);
    }
    return measured;
  };
  return {
    observed({ ref, outcome }) {
      // A check of the host alone does not count as a probe.
      if ('host' in outcome) return;
      const measured = measuredOf(ref);
      if (measured === undefined) return;
      const labels = labelsOf(measured);
      if (outcome.kind === 'answered' || outcome.kind === 'answeredError')
        measures.observe('pollux_replica_probe_seconds', labels, outcome.answerMs / 1_000);
      if (outcome.kind !== 'answered') {
        measures.add('pollux_replica_probe_failures_total', { ...labels, outcome: outcome.kind }, 1);
        return;
      }
      const syncing = outcome.report.follows?.syncing === true;
      if (syncing && !measured.syncing) measures.add('pollux_replica_resyncs_total', labels, 1);
      measured.syncing = syncing;
    },
    keepOnly(state) {
      for (const [key, measured] of seen) {
        const group = findGroup(state, measured.ref.group);
        if (group !== null && findReplica(group, measured.ref.replica) !== null) continue;
        seen.delete(key);
        const labels = labelsOf(measured);
        measures.forget('pollux_replica_probe_seconds', labels);
        measures.forget('pollux_replica_resyncs_total', labels);
        for (const outcome of FAILURES)
          measures.forget('pollux_replica_probe_failures_total', { ...labels, outcome });
      }
    },
  };
}
