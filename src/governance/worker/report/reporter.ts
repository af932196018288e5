/**
 * Collects the findings of the week, and writes the report on its schedule. Every node collects for itself, so a
 * change of leader loses nothing.
 */

import { messageOf } from '../../../core/primitives/error-message.ts';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { WEEK_MS } from '../../../core/primitives/finding-kinds.ts';
import { ClientWeek } from '../../applications/report/client-week.ts';
import { byOwner, topicFindings } from '../../applications/report/findings.ts';
import { WEEKLY_LIMITS } from '../../applications/report/limits.ts';
import type {
  ClusterSummary,
  ReportFilter,
  ReportViews,
  WeeklyReport,
} from '../../applications/report/views.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { Flows } from '../flows.ts';
import type { Inspection } from '../inspection/inspection.ts';
import { ReportFiles } from './report-files.ts';

export class Reporter implements Feature {
  readonly views: ReportViews = {
    weeklyReport: async (filter) => {
      await this.#collect(WEEKLY_LIMITS.freshMs);
      return this.#report(filter);
    },
  };
  readonly #ports: FeaturePorts;
  readonly #flows: Pick<Flows, 'topicActivity'>;
  readonly #inspection: Pick<Inspection, 'views'>;
  readonly #clients: ClientWeek;
  readonly #files: ReportFiles | null;
  readonly #startedMs: number;
  #collected = { atMs: Number.NEGATIVE_INFINITY, hasSessions: true };
  #writeNotBeforeMs = 0;

  constructor(
    ports: FeaturePorts,
    flows: Pick<Flows, 'topicActivity'>,
    inspection: Pick<Inspection, 'views'>,
  ) {
    const { report, self, clock } = ports.brokers;
    this.#ports = ports;
    this.#flows = flows;
    this.#inspection = inspection;
    this.#clients = new ClientWeek(report.clients, ports.applications);
    this.#files = report.schedule && new ReportFiles(report.schedule, self);
    this.#startedMs = clock.now().monotonicMs;
  }

  async tick(): Promise<void> {
    await this.#collect(WEEKLY_LIMITS.collectEveryMs);
    const { node, brokers } = this.#ports;
    const { monotonicMs, wallMs } = brokers.clock.now();
    if (this.#files === null || monotonicMs < this.#writeNotBeforeMs) return;
    try {
      if (!(await this.#files.isDue(wallMs, monotonicMs - this.#startedMs))) return;
      const path = await this.#files.write(await this.#report({}));
      void node.log('info', { event: 'report.written', path }, 'the weekly report was written');
    } catch (error) {
      this.#writeNotBeforeMs = monotonicMs + WEEKLY_LIMITS.writeRetryMs;
      void node.log(
        'error',
        { event: 'report.failed' },
        `the weekly report was not written: ${messageOf(error)}`,
      );
    }
  }

  /** Looks at the clients, unless the last look is younger than `maxAgeMs`. */
  async #collect(maxAgeMs: number): Promise<void> {
    const { node, results, brokers } = this.#ports;
    const { monotonicMs, wallMs } = brokers.clock.now();
    if (monotonicMs - this.#collected.atMs < maxAgeMs) return;
    this.#collected.atMs = monotonicMs;
    const { sessions, sets } = await node.reportSources();
    this.#collected.hasSessions = sessions !== null;
    this.#clients.noteSessions(sessions ?? [], wallMs);
    if (sets.length > 0) this.#clients.noteJavaClients(await node.javaClients(), wallMs);
    for (const set of sets) {
      const sample = results.lastFinding({ kind: 'rocketmq', set });
      if (sample !== null) this.#clients.noteSample(sample.value, wallMs - sample.ageMs);
    }
  }

  async #report(filter: ReportFilter): Promise<WeeklyReport> {
    const { self, clock, report } = this.#ports.brokers;
    const { monotonicMs, wallMs } = clock.now();
    const applications = this.#ports.applications();
    const watchedMs = Math.min(WEEK_MS, Math.round(monotonicMs - this.#startedMs));
    const topics = this.#flows.topicActivity();
    const findings = [
      ...this.#clients.findings(applications),
      ...topics.flatMap((activity) => topicFindings(activity, applications, wallMs, report.idleMs)),
    ];
    const hasVersionRule = Object.values(report.clients).some(
      ({ oldest, barred }) => oldest !== undefined || barred.length > 0,
    );
    const clusters = await this.#clusters(filter);
    const { cluster, owner, businessLine } = filter;
    const notes = [
      cluster !== undefined &&
        clusters.length === 0 &&
        `No broker group of cluster ${cluster} carries topics.`,
      owner !== undefined &&
        !applications.all.some((one) => one.owner === owner) &&
        `No application has the owner ${owner}.`,
      businessLine !== undefined &&
        !applications.all.some((one) => one.businessLine === businessLine) &&
        `No application has the business line ${businessLine}.`,
      !this.#collected.hasSessions && "The leader did not answer, so the SDK's clients are as last seen.",
      watchedMs < report.idleMs &&
        `Unused and unread topics are named after ${durationText(report.idleMs)} of watching.`,
      !hasVersionRule &&
        'Client versions are not checked, because `governance.report` sets no rule for them.',
      topics.some(({ kind }) => kind === 'rocketmq') &&
        "RocketMQ's producers report how long a send takes only with pollux's Java library.",
    ].filter((note) => note !== false);
    const period = { fromWallMs: wallMs - watchedMs, toWallMs: wallMs };
    return { node: self, ...period, ...byOwner(findings, filter), clusters, notes };
  }

  async #clusters({ cluster }: ReportFilter): Promise<ClusterSummary[]> {
    const { clusters, groups } = await this.#inspection.views.inspection({
      cluster,
      limit: WEEKLY_LIMITS.findingsListed,
    });
    return clusters.map(({ cluster: name, brokers, written }) => ({
      cluster: name,
      brokersPresent: brokers.present,
      brokersExpected: brokers.expected,
      writtenPerSecond: written.perSecond,
      provenPerSecond: written.provenPerSecond,
      failedProbes: groups.flatMap((one) =>
        one.cluster === name && one.probes.some(({ light }) => light === 'failed') ? one.group : [],
      ),
    }));
  }
}
