/** Keeps one watcher for each declared server (`server-watcher.ts`), at the pace that the core asks for. */

import { type Observation, type ReplicaRef, replicaKey } from '../core/detection/evidence.ts';
import type { GroupPace, WatchTarget } from '../core/leader/effects.ts';
import type { GroupKey, SiteName } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { ControlTarget } from '../core/promotion/control.ts';
import { DialQueue } from './dial-queue.ts';
import { HostChecks } from './host-check.ts';
import { probeOnNewConnection } from './probe.ts';
import { ProbePaces } from './probe-pace.ts';
import { ServerWatcher, type WatcherPorts, type WatcherSettings, type Watchers } from './server-watcher.ts';

export class Prober {
  readonly #all: Watchers;
  readonly #watchers = new Map<string, ServerWatcher>();
  readonly #groups = new Map<GroupKey, readonly ServerWatcher[]>();
  #lostSites: readonly SiteName[] = [];
  #handler: (observation: Observation) => void = () => undefined;

  constructor(settings: WatcherSettings, ports: WatcherPorts) {
    this.#all = {
      settings,
      ports,
      paces: new ProbePaces(settings.probeIntervalMs),
      hosts: new HostChecks(ports),
      dials: new DialQueue(ports),
      lostSiteDials: new DialQueue(ports, LIMITS.lostSiteDialsPerSecond),
      observe: (observation) => this.#handler(observation),
      othersOf: (watcher) => this.#ofGroup(watcher.target.group).filter((other) => other !== watcher),
    };
  }

  onObservation(handler: (observation: Observation) => void): void {
    this.#handler = handler;
  }

  watch(targets: readonly WatchTarget[]): void {
    const wanted = new Set(targets.map(replicaKey));
    for (const [key, watcher] of this.#watchers) if (!wanted.has(key)) this.#forget(key, watcher);
    this.watchMore(targets);
  }

  watchMore(targets: readonly WatchTarget[]): void {
    for (const target of targets) {
      const watcher = this.#watchers.get(replicaKey(target));
      if (watcher === undefined) continue;
      const { address, watchOnly } = watcher.target;
      if (target.address === address && target.watchOnly === watchOnly) watcher.target = target;
      else this.#forget(replicaKey(target), watcher);
    }
    const added = targets
      .filter((target) => !this.#watchers.has(replicaKey(target)))
      .map((target) => this.#add(replicaKey(target), target));
    // Only now is it known whether the new servers exceed the budget.
    for (const watcher of added) {
      watcher.setSiteLost(this.#lostSites.includes(watcher.target.site));
      watcher.begin();
    }
  }

  pace(paces: readonly GroupPace[]): void {
    for (const pace of paces) this.#all.paces.set(pace);
    for (const { group, steady } of paces)
      for (const watcher of this.#ofGroup(group)) {
        if (steady === null) watcher.begin();
        else if (steady.master === watcher.target.replica) watcher.beginLightProbes();
      }
  }

  loseSites(sites: readonly SiteName[]): void {
    this.#lostSites = sites;
    for (const watcher of this.#watchers.values()) watcher.setSiteLost(sites.includes(watcher.target.site));
  }

  /** Call this when an action has changed a server. */
  changed(ref: ReplicaRef, isAttached: boolean): void {
    this.#watchers.get(replicaKey(ref))?.changed(isAttached);
  }

  probeEarly(ref: ReplicaRef): void {
    this.#watchers.get(replicaKey(ref))?.askAtOnce();
  }

  async probeFresh(target: ControlTarget, timeoutMs: number): Promise<Observation> {
    const watcher = this.#watchers.get(replicaKey(target));
    watcher?.prepareVerdict();
    const watched = { ...watcher?.target, ...target };
    const probed = await probeOnNewConnection(this.#all.ports, this.#all.settings, watched, timeoutMs);
    probed.connection?.close();
    return { ref: { group: target.group, replica: target.replica }, fresh: true, outcome: probed.outcome };
  }

  /** The path of the file that the replica's last process was started from; null if this node never saw one. */
  lastConfigFile(ref: ReplicaRef): string | null {
    return this.#watchers.get(replicaKey(ref))?.configFile ?? null;
  }

  close(): void {
    this.watch([]);
  }

  #ofGroup(group: GroupKey): readonly ServerWatcher[] {
    return this.#groups.get(group) ?? [];
  }

  #add(key: string, target: WatchTarget): ServerWatcher {
    const watcher = new ServerWatcher(target, this.#all);
    this.#watchers.set(key, watcher);
    this.#groups.set(target.group, [...this.#ofGroup(target.group), watcher]);
    return watcher;
  }

  #forget(key: string, watcher: ServerWatcher): void {
    watcher.stop();
    this.#watchers.delete(key);
    const others = this.#all.othersOf(watcher);
    if (others.length > 0) this.#groups.set(watcher.target.group, others);
    else this.#groups.delete(watcher.target.group);
  }
}
