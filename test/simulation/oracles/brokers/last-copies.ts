/**
 * What holds where no promotion can be proven. A group that goes on by itself after a restart loses only writes that no
 * server holds any more. And the last copy of an acknowledged write is overwritten only after an operator's release.
 */
import type { GroupKey } from '../../../../src/core/primitives/identifiers.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import type { ModelServer } from '../../redis/model-server.ts';
import { demand } from '../../world/violation.ts';
import { type BrokerOracle, type Case, standingOf } from './broker-oracle.ts';

/** The pause between two checkpoints, a probe, and a commit. */
const UNSEEN_MS = 1_500;

/** In memory, or on the disk of a server that is down. */
export function writesOn(servers: readonly ModelServer[]): ReadonlySet<string> {
  const writes = servers.flatMap((server) => {
    const { logged, saved } = server.copyDisk();
    return server.process?.writes ?? logged ?? saved?.writes ?? [];
  });
  return new Set(writes.map(({ key }) => key));
}

/** `isCalm`: a power cut is the only fault, so that a leader has watched the servers until then. */
export function lastCopies(facts: Case, isCalm: boolean): BrokerOracle {
  const counts = { resumed: 0 };
  const judged = new Set<string>();
  const unproven = new Set<GroupKey>();

  /** Writes that went with the power are given up, and `no-loss.ts` demands all others of the new master. */
  const resumed = (key: GroupKey, retained: readonly string[]): void => {
    counts.resumed += 1;
    const servers = [...(facts.tier().group(key)?.byReplica ?? [])];
    const held = writesOn(servers.flatMap(([id, server]) => (retained.includes(id) ? [] : [server])));
    const writes = [...facts.records.of(key).values()];
    const lastMs = writes.at(-1)?.atMs ?? 0;
    for (const { id, atMs } of writes.filter((write) => !held.has(write.id))) {
      demand(
        !isCalm || lastMs - atMs < UNSEEN_MS,
        'no older disk is promoted without an operator',
        () => `${id} is gone, and was acknowledged ${Math.round(lastMs - atMs)} ms before the last write`,
      );
      facts.records.giveUpWrite(key, id);
    }
  };

  const look = ({ groups, history }: MetadataState): void => {
    for (const { key, phase, retained } of groups.values()) {
      if (phase.kind !== 'promoting' || judged.has(phase.recordId)) continue;
      judged.add(phase.recordId);
      const isUnsafe = facts.committed.of(key)?.promotions.at(-1)?.unsafe === true;
      const isUnknown = history.find(({ id }) => id === phase.recordId)?.loss.predictedBytes === null;
      if (isUnsafe) unproven.add(key);
      else if (isUnknown) resumed(key, retained?.replicas ?? []);
    }
  };

  return {
    node: { counts, decided: (node) => look(node.loop().state()) },
    server: {
      resyncs(process) {
        const { key, replica } = standingOf(facts, process);
        const source = process.link.master === null ? null : process.find(process.link.master);
        if (!unproven.has(key) || source?.process == null) return;
        const elsewhere = writesOn(
          facts
            .tier()
            .groupOf(process.host)
            .servers.filter((server) => server !== process.host),
        );
        for (const { key: id } of process.writes) {
          const write = facts.records.of(key).get(id);
          demand(
            write === undefined || elsewhere.has(id),
            'the last copy of an acknowledged write is not overwritten',
            () => `${replica} alone holds ${id}, and begins a full resync`,
          );
        }
      },
    },
  };
}
