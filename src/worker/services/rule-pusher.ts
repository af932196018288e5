/**
 * Keeps the rules of every host as its application declares them. Rules go only to a process that has shown that it is
 * the service. The node that takes a heartbeat sends them at once. The leader sends a change to each host that still
 * holds the service's earlier rules, so a change neither waits for a heartbeat nor depends on the node that takes it.
 */

import pLimit from 'p-limit';
import { containBug } from '../../brokers/contain-bug.ts';
import { SERVICE_LIMITS } from '../../core/applications/services/limits.ts';
import {
  differingTypes,
  holdsRulesOf,
  type RuleHistory,
  type RuleVersions,
  unrecognisedText,
} from '../../core/applications/services/rule-history.ts';
import type { HeartbeatViews } from '../../core/applications/services/traffic.ts';
import { APPLICATION_LIMITS } from '../../core/primitives/applications.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ServiceHost } from '../../core/state/applications/service.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { CommandPort } from './command-port.ts';

type Ports = Pick<FeaturePorts, 'applications' | 'onBug'> & {
  readonly node: Pick<FeaturePorts['node'], 'serviceHosts' | 'propose' | 'log'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'isServiceAddress'>;
};

type Watch = {
  /** The rules of the last check. */
  checked: RuleVersions | null;
  checkedMs: number;
  answeredMs: number;
  problem: string | null;
  isBusy: boolean;
};

export class RulePusher implements Feature {
  readonly views: HeartbeatViews = { serviceHeartbeat: (host) => this.#takeHeartbeat(host) };
  readonly #ports: Ports;
  readonly #history: RuleHistory;
  readonly #inTurn = pLimit(SERVICE_LIMITS.callsAtOnce);
  /** A queue of its own, because a heartbeat would expire behind the checks of dead hosts. */
  readonly #afterHeartbeat = pLimit(SERVICE_LIMITS.callsAtOnce);
  /** The addresses whose heartbeat is being acted on. */
  readonly #heard = new Set<string>();
  #watches = new Map<string, Watch>();

  constructor(ports: Ports, history: RuleHistory) {
    this.#ports = ports;
    this.#history = history;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, applications } = this.#ports;
    const hosts = isLeader ? await node.serviceHosts(null) : [];
    const services = this.#history.update(applications().all);
    const nowMs = this.#nowMs();
    const periodMs = Math.max(
      SERVICE_LIMITS.checkEveryMs,
      (1_000 * hosts.length) / SERVICE_LIMITS.checksPerSecond,
    );
    const before = this.#watches;
    this.#watches = new Map();
    for (const host of hosts) {
      const watch = before.get(host.address) ?? {
        checked: null,
        checkedMs: nowMs,
        answeredMs: nowMs,
        problem: null,
        isBusy: false,
      };
      this.#watches.set(host.address, watch);
      if (nowMs - watch.answeredMs > SERVICE_LIMITS.forgetAfterMs) {
        await node.propose({ type: 'serviceHost.remove', address: host.address });
        continue;
      }
      const versions = services.get(host.application);
      const isDue = versions !== watch.checked || nowMs - watch.checkedMs >= periodMs;
      if (versions === undefined || watch.isBusy || !isDue) continue;
      Object.assign(watch, { checked: versions, checkedMs: nowMs, isBusy: true });
      void this.#inTurn(() => this.#check(host, watch));
    }
  }

  /** Failures are not logged here, because the leader's check meets them too. */
  #takeHeartbeat(host: ServiceHost): void {
    if (this.#heard.has(host.address) || this.#heard.size >= APPLICATION_LIMITS.serviceHosts) return;
    this.#heard.add(host.address);
    const provenUntilMs = this.#nowMs() + SERVICE_LIMITS.heartbeatProvesMs;
    void this.#afterHeartbeat(async () => {
      if (this.#nowMs() < provenUntilMs) await containBug(this.#align(host, true), this.#ports.onBug);
      this.#heard.delete(host.address);
    });
  }

  async #check(host: ServiceHost, watch: Watch): Promise<void> {
    const { node, onBug } = this.#ports;
    const aligned = await containBug(this.#align(host, false), onBug);
    const problem = aligned.ok ? null : aligned.refusal.message;
    if (aligned.ok) watch.answeredMs = this.#nowMs();
    if (problem !== null && problem !== watch.problem)
      void node.log('info', { event: 'service.hostFailed', ...host }, problem);
    Object.assign(watch, { problem, isBusy: false });
  }

  /** Sends only the types of rules that differ, because a client that loads rules restarts their warm-up. */
  async #align(host: ServiceHost, followsHeartbeat: boolean): Promise<Result<null>> {
    const { node, brokers, applications } = this.#ports;
    const port = new CommandPort(host, brokers.isServiceAddress);
    const held = await port.rules();
    if (!held.ok) return held;
    const versions = this.#history.update(applications().all).get(host.application);
    if (versions === undefined) return accepted(null);
    const differing = differingTypes(versions.current, held.value);
    if (differing.length === 0) return accepted(null);
    if (!followsHeartbeat && !holdsRulesOf(versions, held.value))
      return refused('stale', unrecognisedText(host.address));
    const sent = await port.setRules(versions.current, differing);
    if (sent.ok)
      void node.log('info', { event: 'service.rulesSent', ...host }, `${host.address} has got its rules`);
    return sent;
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
