/**
 * The newest result of each job, shared by all callers on a node and by all nodes. However many callers ask,
 * a job runs once at a time, on the first node that can run it, and not again before its rest period
 * (`restMs`) is over. That bounds the load on brokers.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import pLimit, { type LimitFunction } from 'p-limit';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { pauseMs } from '../../core/primitives/instant.ts';
import { accepted, type Refusal, type Result, refused } from '../../core/primitives/refusal.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import {
  type Aged,
  type FindingOf,
  JOBS,
  type Job,
  type JobFinding,
  jobKey,
  subjectOf,
} from '../topics/samples.ts';
import type { JobOutcome, JobRunner, Order } from './ports.ts';

/** An outcome as it is sent to another node: with an age instead of a time, because clocks differ. */
export type SharedOutcome = JobOutcome & { readonly ageMs: number };

export type Peers = {
  /** Runs the job on another node. Returns null if that node did not answer in time. */
  run(node: NodeName, job: Job, isForced: boolean): Promise<SharedOutcome | null>;
  /** Sends the outcome to all other nodes except `except`, which gets it as the answer to its call. */
  share(job: Job, outcome: SharedOutcome, except: NodeName | null): void;
};

type Stored = JobOutcome & { readonly beganMs: number };

type Entry = {
  /** The newest outcome from any node. */
  newest: Stored | null;
  lastFinding: { readonly value: JobFinding; readonly beganMs: number } | null;
  /** This node's own last run, so that a node that cannot reach a master does not retry for every caller. */
  own: (Stored & { readonly failures: number }) | null;
};

type Ports = {
  readonly self: NodeName;
  readonly run: JobRunner;
  readonly peers: Peers;
  readonly nowMs: () => number;
};

/**
 * Runs `work` for a key, or joins the run in progress. A forced call must see all earlier changes, so it
 * waits for that run to end and starts a new one.
 */
class SingleFlight<Value> {
  readonly #running = new Map<string, Promise<Value>>();

  has(key: string): boolean {
    return this.#running.has(key);
  }

  async run(key: string, isForced: boolean, work: () => Promise<Value>): Promise<Value> {
    if (isForced) await this.#running.get(key);
    const running = this.#running.get(key) ?? work().finally(() => this.#running.delete(key));
    this.#running.set(key, running);
    return running;
  }
}

/** Waits for `work` for at most `limitMs`, and returns whether it finished. */
export async function isDoneWithin(work: Promise<unknown>, limitMs: number): Promise<boolean> {
  const timer = new AbortController();
  try {
    return await Promise.race([work.then(() => true), sleep(limitMs, false, { signal: timer.signal })]);
  } finally {
    timer.abort();
  }
}

type Samples<Of extends Job> = {
  readonly samples: Aged<FindingOf<Of['kind']>>[];
  readonly problems: Refusal[];
};

export class SharedResults {
  /** A counter that rises whenever a job's outcome is stored. */
  revision = 0;
  readonly #ports: Ports;
  readonly #entries = new BoundedMap<string, Entry>(GOVERNANCE_LIMITS.results);
  readonly #refreshes = new SingleFlight<void>();
  readonly #runs = new SingleFlight<Stored>();
  readonly #lanes: Readonly<Record<Job['kind'], LimitFunction>> = {
    topics: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
    queues: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
    members: pLimit(1),
    rocketmq: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
    reconcile: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
    queueChange: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
    probes: pLimit(GOVERNANCE_LIMITS.jobsAtOnce),
  };

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** The newest outcome, even if it is a failure. */
  outcomeOf(job: Job): SharedOutcome | null {
    const newest = this.#entries.get(jobKey(job))?.newest ?? null;
    return newest && this.#aged(newest);
  }

  /** The job's newest successful result, even if the job has failed since. */
  lastFinding<Of extends Job>(job: Of): Aged<FindingOf<Of['kind']>> | null {
    const found = this.#entries.get(jobKey(job))?.lastFinding;
    if (found?.value.kind !== JOBS[job.kind].finding) return null;
    return {
      value: found.value as FindingOf<Of['kind']>,
      ageMs: Math.round(this.#ports.nowMs() - found.beganMs),
    };
  }

  /** The job's newest result, or the error if its last run failed. */
  read<Of extends Job>(job: Of): Result<Aged<FindingOf<Of['kind']>>> {
    const outcome = this.outcomeOf(job);
    const found = this.lastFinding(job);
    if (outcome?.finding.ok === false) return outcome.finding;
    return found === null
      ? refused('timedOut', `No node has read ${subjectOf(job)} yet. Try again shortly.`)
      : accepted(found);
  }

  /** Whether `refresh` would start a new run of the job now. */
  mayRefresh(job: Job): boolean {
    return !this.#refreshes.has(jobKey(job)) && !this.#isResting(this.#entries.get(jobKey(job))?.newest);
  }

  /** Has the job run again, unless the minimum interval since its last run (`restMs`) is not over yet. */
  refresh({ job, nodes }: Order, isForced = false): Promise<void> {
    if (!isForced && this.#isResting(this.#entries.get(jobKey(job))?.newest)) return Promise.resolve();
    return this.#refreshes.run(jobKey(job), isForced, async () => {
      let failure: Stored | null = null;
      for (const node of nodes) {
        const outcome = await this.#runAt(node, job, isForced);
        if (outcome?.finding.ok) return this.#store(job, outcome);
        // Report the failure of the first node, which is nearest to the master. A refusal by the broker
        // itself takes precedence.
        if (
          failure === null ||
          (outcome?.finding.ok === false && outcome.finding.refusal.code === 'brokerRefused')
        )
          failure = outcome;
      }
      const finding = failure?.finding ?? refused('timedOut', 'No node has run the job in time.');
      this.#store(job, {
        finding,
        restMs: failure?.restMs ?? GOVERNANCE_LIMITS.shortestRestMs,
        beganMs: this.#ports.nowMs(),
      });
    });
  }

  /** Has the job run again if its newest outcome is at least `periodMs` old. It does not wait for the run. */
  keepFresh(order: Order, periodMs: number): void {
    if ((this.outcomeOf(order.job)?.ageMs ?? periodMs) >= periodMs) void this.refresh(order);
  }

  /** Refreshes the results whose rate limit allows it, waits a short time for them, and returns the newest ones. */
  async samplesOf<Of extends Job>(orders: readonly Order<Of>[]): Promise<Samples<Of>> {
    await isDoneWithin(
      Promise.all(orders.map((order) => this.refresh(order))),
      GOVERNANCE_LIMITS.readerWaitMs,
    );
    const read = orders.map(({ job }) => this.read(job));
    const problems = new Map(
      read.flatMap((one) => (one.ok ? [] : [[one.refusal.message, one.refusal] as const])),
    );
    return { samples: read.flatMap((one) => (one.ok ? [one.value] : [])), problems: [...problems.values()] };
  }

  /** Runs the job on this node. `requester` is the other node that asked for it, if any. */
  async runHere(job: Job, isForced: boolean, requester: NodeName | null): Promise<SharedOutcome> {
    const own = this.#entries.get(jobKey(job))?.own;
    if (own && !isForced && this.#isResting(own)) return this.#aged(own);
    const run = (): Promise<Stored> => this.#lanes[job.kind](() => this.#run(job, requester));
    return this.#aged(await this.#runs.run(jobKey(job), isForced, run));
  }

  received(job: Job, outcome: SharedOutcome): void {
    this.#store(job, this.#dated(outcome));
  }

  /** Drops the results of masters and topics that nobody asks about any more. */
  expire(): void {
    for (const [key, { newest, own }] of this.#entries) {
      const { beganMs = 0, restMs = 0 } = newest ?? own ?? {};
      if (this.#ports.nowMs() - beganMs > Math.max(GOVERNANCE_LIMITS.keptMs, 10 * restMs))
        this.#entries.delete(key);
    }
  }

  async #runAt(node: NodeName, job: Job, isForced: boolean): Promise<Stored | null> {
    const { self, peers } = this.#ports;
    const outcome = await (node === self
      ? this.runHere(job, isForced, null)
      : peers.run(node, job, isForced));
    return outcome && this.#dated(outcome);
  }

  async #run(job: Job, requester: NodeName | null): Promise<Stored> {
    const { run, peers, nowMs } = this.#ports;
    const { shortestRestMs, restPerDuration, longestBackoffMs } = GOVERNANCE_LIMITS;
    const beganMs = nowMs();
    const { finding, restMs: budgetMs, waitedMs = 0 } = await run(job);
    const durationRestMs = (nowMs() - beganMs - waitedMs) * restPerDuration + waitedMs;
    const entry = this.#entryOf(job);
    const { backsOff, isShared } = JOBS[job.kind];
    const failures = finding.ok || !backsOff ? 0 : (entry.own?.failures ?? 0) + 1;
    const backoffMs = pauseMs({ first: shortestRestMs, longest: longestBackoffMs }, failures + 1);
    const restMs = Math.max(backoffMs, budgetMs, finding.ok ? durationRestMs : 0);
    entry.own = { finding, restMs, beganMs, failures };
    if (!finding.ok) return entry.own;
    this.#store(job, entry.own);
    if (isShared) peers.share(job, this.#aged(entry.own), requester);
    return entry.own;
  }

  #store(job: Job, stored: Stored): void {
    const entry = this.#entryOf(job);
    if (stored.finding.ok && stored.beganMs < (entry.lastFinding?.beganMs ?? Number.NEGATIVE_INFINITY))
      return;
    entry.newest = stored;
    if (stored.finding.ok) entry.lastFinding = { value: stored.finding.value, beganMs: stored.beganMs };
    this.revision += 1;
  }

  #entryOf(job: Job): Entry {
    const key = jobKey(job);
    const entry = this.#entries.get(key) ?? { newest: null, lastFinding: null, own: null };
    this.#entries.set(key, entry);
    return entry;
  }

  #isResting(stored: Stored | null | undefined): boolean {
    return stored !== null && stored !== undefined && this.#ports.nowMs() - stored.beganMs < stored.restMs;
  }

  #aged({ finding, restMs, beganMs }: Stored): SharedOutcome {
    return { finding, restMs, ageMs: this.#ports.nowMs() - beganMs };
  }

  #dated({ finding, restMs, ageMs }: SharedOutcome): Stored {
    return { finding, restMs, beganMs: this.#ports.nowMs() - ageMs };
  }
}
