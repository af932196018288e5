/** All servers of a group end at about the same time, and come back with what their disks hold. */
import { z } from 'zod';
import { type Dice, whole } from '../profiles/dice.ts';
import type { ModelServer } from '../redis/model-server.ts';
import type { World } from '../world/world.ts';

const durationMs = z.number().min(0);

export const powerCutSchema = z.strictObject({
  kind: z.literal('powerCut'),
  /**
   * `shutdown`: servers save and sync first. `synced`: an append-only file has every write, as with `appendfsync always`.
   * `unsynced`: it lacks up to a second, as with `everysec`.
   */
  ending: z.enum(['shutdown', 'synced', 'unsynced']),
  withNodes: z.boolean(),
  /** As Redis 8 does after a start from an append-only file. */
  keepsOffsets: z.boolean(),
  /** Disks are copied when the fault strikes, and the power fails so much later. */
  afterMs: durationMs,
  /** For each server in its declared order; one that is left out keeps running. */
  servers: z
    .array(
      z.strictObject({
        endsAfterMs: durationMs,
        downMs: durationMs,
        disk: z.enum(['own', 'empty', 'older']),
      }),
    )
    .readonly(),
});
export type PowerCut = z.infer<typeof powerCutSchema>;

const MOST_SERVERS = 4;
const NODES_DOWN_MS = 700;
/** Longer than a checkpoint takes to be committed. */
export const AGE_OF_COPIES_MS = 3_000;

export function drawPowerCut(dice: Dice): PowerCut {
  // Far enough apart that a failover begins between two ends, or together.
  const spreadMs = dice.pick([0, 0, 100, 400]);
  return {
    kind: 'powerCut',
    ending: dice.pick(['shutdown', 'synced', 'unsynced']),
    withNodes: dice.chance(0.4),
    keepsOffsets: dice.chance(0.3),
    afterMs: AGE_OF_COPIES_MS,
    servers: Array.from({ length: MOST_SERVERS }, () => ({
      endsAfterMs: whole(dice.between(0, spreadMs)),
      downMs: whole(dice.between(400, 2_500)),
      disk: dice.chance(0.88) ? 'own' : dice.pick(['empty', 'older']),
    })),
  };
}

export function cutPower(world: World, servers: readonly ModelServer[], cut: PowerCut): void {
  servers.forEach((server, index) => {
    const fate = cut.servers[index];
    if (fate === undefined) return;
    const copy = server.copyDisk();
    server.keepsOffset = cut.keepsOffsets;
    world.at(cut.afterMs + fate.endsAfterMs, () => {
      const { process } = server;
      if (cut.ending === 'shutdown' && process?.loading === false && process.settings.text('save') !== '')
        server.saved(process);
      server.kill();
      const disk = server.copyDisk();
      if (cut.ending === 'unsynced' && process !== null)
        server.putDisk({ ...disk, logged: disk.logged?.slice(0, process.syncedWrites) ?? null });
      if (fate.disk !== 'own')
        server.putDisk(fate.disk === 'older' ? copy : { saved: null, logged: null, baseWrites: 0 });
      world.note(`${server.address} loses its power, and keeps its ${fate.disk} disk`);
      world.at(fate.downMs, () => server.start());
    });
  });
  if (!cut.withNodes) return;
  world.at(cut.afterMs, () => {
    for (const { node } of world.standings)
      world.perform({ kind: 'crash', node, when: 'now', keptBatches: 0, downMs: NODES_DOWN_MS });
  });
}
