/** Orders the probe rounds, and keeps what they say about each broker group. */

import { type AlertFinding, alertId } from '../../../core/alerts/board.ts';
import { holderKey } from '../../brokers/host.ts';
import { inspectionOf } from '../../topics/inspection/clusters.ts';
import { GroupRecord, type Judging } from '../../topics/inspection/group-record.ts';
import { INSPECTION_LIMITS } from '../../topics/inspection/limits.ts';
import { type InspectedGroup, targetKey, type Usage } from '../../topics/inspection/probes.ts';
import { lastingRefusal } from '../../topics/inspection/refused-writes.ts';
import type { InspectionViews } from '../../topics/inspection/views.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import { aboutHolder } from '../../topics/readings.ts';
import { sampleJobOf } from '../../topics/samples.ts';
import type { ExternalWatch } from '../external-watch.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { Flows } from '../flows.ts';
import type { InspectionPlan } from '../node-side/inspection.ts';

const PROBE_ALERTS = ['probeFails', 'masterRefuses'] as const;

const jobOf = (idc: string) => ({ kind: 'probes', idc }) as const;

export class Inspection implements Feature {
  readonly views: InspectionViews = {
    inspection: async (query) => {
      // If this request has just started the worker, there is no plan yet. Read it now, or the answer would say that no
      // group carries topics.
      if (this.#groups.size === 0) await this.#plan();
      const judging = this.#judging();
      const groups = [...this.#groups.values()].map(({ group, record }) =>
        record.health(group, judging, this.#sampledUsage(group)),
      );
      return { probeEveryMs: this.#everyMs(), ...inspectionOf(groups, query) };
    },
  };
  readonly #ports: FeaturePorts;
  readonly #flows: Pick<Flows, 'masterRates'>;
  readonly #external: Pick<ExternalWatch, 'answering'>;
  readonly #startedMs: number;
  /** The newest round that is recorded, by IDC. */
  readonly #recorded = new Map<string, number>();
  #idcs: InspectionPlan['idcs'] = [];
  #groups = new Map<string, { readonly group: InspectedGroup; readonly record: GroupRecord }>();
  #plannedMs = Number.NEGATIVE_INFINITY;

  constructor(
    ports: FeaturePorts,
    flows: Pick<Flows, 'masterRates'>,
    external: Pick<ExternalWatch, 'answering'>,
  ) {
    this.#external = external;
    this.#ports = ports;
    this.#flows = flows;
    this.#startedMs = this.#nowMs();
  }

  async tick(isLeader: boolean): Promise<void> {
    const { planEveryMs, planMsPerGroup } = INSPECTION_LIMITS;
    const isPlanDue =
      this.#nowMs() - this.#plannedMs >= Math.max(planEveryMs, planMsPerGroup * this.#groups.size);
    if (isPlanDue) await this.#plan();
    this.#recordRounds();
    if (isLeader) this.#orderRounds();
    if (!isPlanDue) return;
    const judging = this.#judging();
    const rates = new Map(this.#flows.masterRates().map((rate) => [`${rate.cluster}/${rate.group}`, rate]));
    for (const { group, record } of this.#groups.values()) {
      record.noteRates(rates.get(`${group.cluster}/${group.group}`), judging);
      for (const { idc, isExcused } of this.#idcs)
        if (isExcused || group.isKnownDown || !group.isProbed) record.excuse(idc);
    }
    if (isLeader) await this.#raiseAlerts(judging);
  }

  async #plan(): Promise<void> {
    const { node, brokers } = this.#ports;
    const { idcs, groups } = await node.inspectionPlan(brokers.probes.probesAllSets);
    const isOn = brokers.probes.everyMs !== null;
    this.#plannedMs = this.#nowMs();
    this.#idcs = isOn ? idcs : [];
    this.#groups = new Map(
      groups.map((planned) => {
        const key = targetKey(planned);
        const present = planned.brokers.present ?? this.#external.answering(holderKey(planned));
        const group = { ...planned, brokers: { ...planned.brokers, present } };
        return [key, { group, record: this.#groups.get(key)?.record ?? new GroupRecord() }];
      }),
    );
  }

  #sampledUsage(group: InspectedGroup): Usage | null {
    const sample = this.#ports.results.lastFinding(sampleJobOf(group));
    if (sample?.value.kind !== 'rocketmq') return null;
    const { ageMs, usage } = sample.value.runtime;
    return sample.ageMs + ageMs <= GOVERNANCE_LIMITS.masterStatus.outdatedMs ? usage : null;
  }

  #orderRounds(): void {
    const { results } = this.#ports;
    const everyMs = this.#everyMs();
    if (everyMs === null || ![...this.#groups.values()].some(({ group }) => group.isProbed)) return;
    for (const { idc, nodes } of this.#idcs) {
      const job = jobOf(idc);
      if (nodes.length > 0 && (results.outcomeOf(job)?.ageMs ?? everyMs) >= everyMs)
        void results.refresh({ job, nodes });
    }
  }

  #recordRounds(): void {
    const { nowMs, freshMs } = this.#judging();
    for (const { idc } of this.#idcs) {
      const round = this.#ports.results.lastFinding(jobOf(idc));
      if (round === null || this.#recorded.get(idc) === round.value.wallMs) continue;
      this.#recorded.set(idc, round.value.wallMs);
      for (const probe of round.value.probes)
        this.#groups.get(probe.target)?.record.noteProbe(idc, probe, nowMs - round.ageMs, freshMs);
    }
  }

  async #raiseAlerts(judging: Judging): Promise<void> {
    const { node } = this.#ports;
    const raisedIds = await node.raisedIds(PROBE_ALERTS);
    const unsampledIds = await node.raisedIds(['brokerSetNotSampled']);
    // A worker that has just started knows no round yet, and must not clear alerts whose cause persists.
    const isBlind =
      this.#recorded.size < this.#idcs.length && judging.nowMs - this.#startedMs < judging.freshMs;
    const alerts = [...this.#groups.values()].flatMap(({ group, record }): AlertFinding[] => {
      const subject = aboutHolder(group);
      const refusal = lastingRefusal(record, raisedIds.has(alertId('masterRefuses', subject)), judging);
      if (refusal !== null) {
        const noun = subject.kind === 'brokerSet' ? 'Broker set' : 'Group';
        return [
          { name: 'masterRefuses', subject, message: `${noun} ${group.group} takes no writes. ${refusal}` },
        ];
      }
      // An alert about the nodes' access replaces only the warning. It does not explain a master that refuses every producer.
      if (unsampledIds.has(alertId('brokerSetNotSampled', subject))) return [];
      const forMs = raisedIds.has(alertId('probeFails', subject)) ? 0 : INSPECTION_LIMITS.failingMs;
      const failures = this.#idcs.flatMap(({ idc, isLockedOut }) => {
        const error = isLockedOut ? null : record.lastingError(idc, forMs, judging);
        return error === null ? [] : { idc, error };
      });
      const from = failures.map(({ idc }) => idc).join(' and ');
      const message = `Probe messages from ${from} to ${group.group} fail. ${failures[0]?.error}`;
      return failures.length === 0 ? [] : [{ name: 'probeFails', subject, message }];
    });
    if (!isBlind && alerts.length + raisedIds.size > 0)
      await node.setAlerts(
        PROBE_ALERTS,
        PROBE_ALERTS.flatMap((name) =>
          alerts.filter((alert) => alert.name === name).slice(0, GOVERNANCE_LIMITS.alertsPerName),
        ),
      );
  }

  /** The period of the probe rounds. Null if probes are switched off. */
  #everyMs(): number | null {
    const { everyMs } = this.#ports.brokers.probes;
    return everyMs === null
      ? null
      : Math.max(everyMs, INSPECTION_LIMITS.periodMsPerGroup * this.#groups.size);
  }

  #judging(): Judging {
    const { slowMs } = this.#ports.brokers.probes;
    const problemOf = (idc: string): string | null => {
      const finding = this.#ports.results.outcomeOf(jobOf(idc))?.finding;
      return finding?.ok === false ? finding.refusal.message : null;
    };
    return {
      nowMs: this.#nowMs(),
      slowMs,
      freshMs: INSPECTION_LIMITS.freshPeriods * (this.#everyMs() ?? 0) + INSPECTION_LIMITS.lateMs,
      idcs: new Map(this.#idcs.map(({ idc }) => [idc, problemOf(idc)])),
    };
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
