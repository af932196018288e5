/**
 * Keeps the rules of every host as its application declares them. Rules go only to a process that has shown that it is
 * the service. The node that takes a heartbeat sends them at once. The leader sends a change to each host that still
 * holds the service's earlier rules, so a change neither waits for a heartbeat nor depends on the node that takes it.
 * The removal of a service is such a change too, after which the leader forgets the host.
 */

import pLimit from 'p-limit';
import { APPLICATION_LIMITS } from '../../../core/primitives/applications.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { ServiceHost } from '../../../core/state/applications/service.ts';
import { SERVICE_LIMITS } from '../../applications/services/limits.ts';
import {
  changesFor,
  holdsRulesOf,
  type RuleHistory,
  unrecognisedText,
} from '../../applications/services/rule-history.ts';
import type { SentinelRules } from '../../applications/services/sentinel-rules.ts';
import type { HeartbeatViews } from '../../applications/services/traffic.ts';
import { containBug } from '../../brokers/contain-bug.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { CommandPort } from './command-port.ts';

type Ports = Pick<FeaturePorts, 'onBug'> & {
  readonly node: Pick<FeaturePorts['node'], 'serviceHosts' | 'propose' | 'log'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'isServiceAddress'>;
};

/** Hears how each of the leader's checks of a declared service's host has ended. */
type OnChecked = (host: ServiceHost, checked: Result<null>) => Promise<void>;

type Watch = {
  /** The rules of the last check. */
  checked: SentinelRules | null;
  checkedMs: number;
  answeredMs: number;
  problem: string | null;
  isBusy: boolean;
};

export class RulePusher implements Feature {
  readonly views: HeartbeatViews = { serviceHeartbeat: (host) => this.#takeHeartbeat(host) };
  readonly #ports: Ports;
  readonly #history: RuleHistory;
  readonly #onChecked: OnChecked;
  readonly #inTurn = pLimit(SERVICE_LIMITS.callsAtOnce);
  /** A queue of its own, because a heartbeat would expire behind the checks of dead hosts. */
  readonly #afterHeartbeat = pLimit(SERVICE_LIMITS.callsAtOnce);
  /** The addresses whose heartbeat is being acted on. */
  readonly #heard = new Set<string>();
  #watches = new Map<string, Watch>();

  constructor(ports: Ports, history: RuleHistory, onChecked: OnChecked) {
    this.#ports = ports;
    this.#history = history;
    this.#onChecked = onChecked;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node } = this.#ports;
    const hosts = isLeader ? await node.serviceHosts(null) : [];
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
      const { current } = this.#history.of(host);
      const isDue = current !== watch.checked || nowMs - watch.checkedMs >= periodMs;
      if (watch.isBusy || !isDue) continue;
      Object.assign(watch, { checked: current, checkedMs: nowMs, isBusy: true });
      void this.#inTurn(() => this.#check(host, watch))
        .catch(this.#ports.onBug)
        .finally(() => {
          watch.isBusy = false;
        });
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
    const before = this.#history.of(host);
    const aligned = await containBug(this.#align(host, false), onBug);
    const problem = aligned.ok ? null : aligned.refusal.message;
    if (aligned.ok) watch.answeredMs = this.#nowMs();
    if (problem !== null && problem !== watch.problem)
      void node.log('info', { event: 'service.hostFailed', ...host }, problem);
    watch.problem = problem;
    if (this.#history.of(host).isDeclared) await this.#onChecked(host, aligned);
    else if (aligned.ok && !before.isDeclared)
      await node.propose({ type: 'serviceHost.remove', address: host.address });
  }

  async #align(host: ServiceHost, followsHeartbeat: boolean): Promise<Result<null>> {
    const { node, brokers } = this.#ports;
    const port = new CommandPort(host, brokers.isServiceAddress);
    const held = await port.rules();
    if (!held.ok) return held;
    const versions = this.#history.of(host);
    const isRecognised = holdsRulesOf(versions, held.value);
    const changes = versions.isDeclared || isRecognised ? changesFor(versions, held.value) : [];
    if (changes.length > 0) {
      if (!followsHeartbeat && !isRecognised) return refused('stale', unrecognisedText(host.address));
      const sent = await port.setRules(changes);
      if (!sent.ok) return sent;
      const event = versions.isDeclared ? 'service.rulesSent' : 'service.rulesRemoved';
      const outcome = versions.isDeclared ? 'has got its rules' : "has lost its removed service's rules";
      void node.log('info', { event, ...host }, `${host.address} ${outcome}`);
    }
    this.#history.confirm(host, versions.current);
    return accepted(null);
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
