/**
 * Discovery never goes back. For one client of one node, revisions and epochs only rise. Two nodes that name the same
 * revision name the same masters. No node names a master too early, or for too long.
 */
import type { BrokerGroup } from '../../../../src/core/state/state.ts';
import type { ServerProcess } from '../../redis/server-process.ts';
import type { SimulatedNode } from '../../world/simulated-node.ts';
import { demand } from '../../world/violation.ts';
import { BEFORE_ANYTHING } from '../oracle.ts';
import { type BrokerOracle, type Case, standingOf } from './broker-oracle.ts';

type Seen = { revision: number; readonly epochs: Map<string, number> };

export function discovery(): BrokerOracle {
  const answers = new Map<number, string>();
  const seenOf = new Map<string, Seen>();

  const look = (node: SimulatedNode): void => {
    const loop = node.loop();
    const revision = loop.routesRevision();
    const seen = seenOf.get(node.name) ?? { revision: -1, epochs: new Map() };
    if (seen.revision === revision) return;
    seenOf.set(node.name, seen);
    demand(revision > seen.revision, 'discovery never goes back', () => `${node.name} answers ${revision}`);
    seen.revision = revision;
    const groups = [...loop.state().groups.values()];
    for (const { key, epoch } of groups) {
      demand(
        epoch >= (seen.epochs.get(key) ?? 0),
        'discovery never goes back',
        () => `${node.name} takes ${key} from epoch ${seen.epochs.get(key)} to ${epoch}`,
      );
      seen.epochs.set(key, epoch);
    }
    const answer = groups
      .map(({ key, epoch, master, phase, syncSets }) =>
        [key, epoch, master, phase.kind, syncSets.at(-1)?.version].join(' '),
      )
      .sort()
      .join('; ');
    const known = answers.get(revision) ?? answer;
    demand(
      known === answer,
      'a revision has one meaning',
      () => `${node.name} answers ${answer} at ${revision}, elsewhere that was ${known}`,
    );
    answers.set(revision, answer);
  };

  return {
    node: {
      started: (node) => {
        // Clients keep the highest revision over a restart; the node itself reads its log anew.
        seenOf.delete(node.name);
      },
      stepped: look,
    },
  };
}

/** The promises of `src/sentinel/README.md`: how old a proof may be, and for how long a new master is held back. */
const PROOF_SLACK_MS = 400;
const GRANT_AGE_MS = 2_000;
const HELD_BACK_MS = 5_000;
/** The clocks of nodes run so much slower or faster. */
const DRIFT = 1.06;

/** A node that is not current names no master whose successor has reigned for longer than a proof may be old. */
export function noDeposedMaster(facts: Case, probeIntervalMs: number): BrokerOracle {
  let overview = BEFORE_ANYTHING;
  const counts = { provenMasters: 0 };
  /** Until when each `group replica` may be named. */
  const untilMs = new Map<string, number>();
  const currentMaster = new Map<string, { readonly master: string; readonly setChangedMs: number }>();

  facts.committed.onChange((key, before, { now }) => {
    if (now.phase.kind !== 'active') return;
    const nowMs = overview.nowMs();
    const master = `${key} ${now.master}`;
    const last = currentMaster.get(key);
    untilMs.set(master, Number.POSITIVE_INFINITY);
    if (last?.master !== master) currentMaster.set(key, { master, setChangedMs: Number.NEGATIVE_INFINITY });
    else if (before?.version !== now.syncSets.at(-1)?.version)
      currentMaster.set(key, { master, setChangedMs: nowMs });
    if (last === undefined || last.master === master) return;
    const ageMs = nowMs - last.setChangedMs < GRANT_AGE_MS ? GRANT_AGE_MS : probeIntervalMs + PROOF_SLACK_MS;
    // An operator who accepts a loss promotes without the slaves that a proof relies on.
    if (facts.committed.of(key)?.promotions.at(-1)?.unsafe !== true)
      untilMs.set(last.master, nowMs + ageMs * DRIFT);
  });

  const look = (node: SimulatedNode): void => {
    for (const group of node.loop().state().groups.values()) {
      const standing = node.loop().masterStanding(group.key, node.clock.now());
      if (standing.kind !== 'proven') continue;
      counts.provenMasters += 1;
      const isCandidate = facts.committed.of(group.key)?.promotions.at(-1)?.candidate === standing.master;
      demand(
        isCandidate || overview.nowMs() <= (untilMs.get(`${group.key} ${standing.master}`) ?? 0),
        'no deposed master is named',
        () => `${node.name} names ${standing.master}`,
      );
    }
  };

  return {
    node: {
      counts,
      begin(everything) {
        overview = everything;
      },
      stepped(node, { kind }) {
        if (kind === 'tick') look(node);
      },
    },
  };
}

/** A current node names no new master that has never had the slaves which it needs for a write. */
export function noEarlyMaster(facts: Case): BrokerOracle {
  let overview = BEFORE_ANYTHING;
  const counts = { mastersHeldBack: 0 };
  /** By `group replica`. */
  const unwritable = new Map<string, { readonly process: ServerProcess; readonly sinceMs: number }>();
  /** A snapshot does not tell a node that an epoch is new. */
  const restoredMs = new Map<string, number>();

  const isTooEarly = (node: SimulatedNode, { key, master, phase, syncSets }: BrokerGroup): boolean => {
    const fresh = unwritable.get(`${key} ${master}`);
    const committed = facts.committed.of(key);
    const set = committed?.promotions.at(-1)?.set;
    if (fresh === undefined || phase.kind !== 'active' || committed?.now.timeFenceSeconds === 0) return false;
    if (set === undefined || set.version !== syncSets.at(-1)?.version) return false;
    if (set.waitCount > set.members.size || (restoredMs.get(node.name) ?? 0) > fresh.sinceMs) return false;
    return overview.nowMs() - fresh.sinceMs < HELD_BACK_MS / DRIFT;
  };

  const look = (node: SimulatedNode): void => {
    for (const group of node.loop().state().groups.values()) {
      const standing = node.loop().masterStanding(group.key, node.clock.now());
      if (standing.kind === 'awaitsSlaves') counts.mastersHeldBack += 1;
      demand(
        standing.kind !== 'committed' || !isTooEarly(node, group),
        'a new master is named once it takes writes',
        () => `${node.name} names ${group.master}, which lacks its slaves`,
      );
    }
  };
  const restored = (node: SimulatedNode): void => void restoredMs.set(node.name, overview.nowMs());

  return {
    node: {
      counts,
      begin(everything) {
        overview = everything;
      },
      started: restored,
      restored,
      stepped(node, { kind }) {
        for (const [name, { process }] of unwritable)
          if (process.feeds.goodReplicas >= process.settings.number('min-replicas-to-write'))
            unwritable.delete(name);
        if (kind === 'tick') look(node);
      },
    },
    server: {
      promoted(process) {
        const { key, replica } = standingOf(facts, process);
        unwritable.set(`${key} ${replica}`, { process, sinceMs: overview.nowMs() });
      },
    },
  };
}
