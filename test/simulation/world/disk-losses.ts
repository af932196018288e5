/**
 * Disks that are lost for good, and disks that come back as an older copy of themselves. Both forget promises. Where others
 * do not hold everything that is forgotten, data may honestly be lost, so these faults wait for such a moment.
 */
import type { Fault } from './faults.ts';
import type { SimulatedNode } from './simulated-node.ts';
import type { World } from './world.ts';

/** How often, and how many times, it is looked whether an older copy may be put in. */
const LOOK_EVERY_MS = 5;
const LOOKS = 60;

const areWhole = (others: readonly SimulatedNode[]): boolean =>
  others.length > 0 &&
  others.every((other) => other.isRunning && other.isWhole && !other.lacksWhatItAcknowledged);

const isMarkedBy = (others: readonly SimulatedNode[], node: SimulatedNode): boolean =>
  others.every((other) => other.loop().state().joined.has(node.name));

export function loseDisk(
  world: World,
  { isSaid, downMs }: Extract<Fault, { kind: 'loseDisk' }>,
  node: SimulatedNode,
): boolean {
  const others = world.nodes.filter((other) => other !== node);
  if (!node.isWhole || !areWhole(others)) return false;
  node.loseDisk(isSaid || !isMarkedBy(others, node));
  world.at(downMs, () => node.start());
  return true;
}

/** Everybody follows one leader in a term that the node knows, or a later one, and holds everything that the node does. */
function isSpared(world: World, node: SimulatedNode): boolean {
  const others = world.nodes.filter((other) => other !== node);
  const leader = world.leader();
  if (!node.isRunning || !node.isWhole || leader === null || leader === node) return false;
  if (!areWhole(others) || !isMarkedBy(others, node)) return false;
  const { hardState, lastIndex } = node.disk;
  const lastTerm = node.disk.termAt(lastIndex);
  return others.every((other) => {
    const { disk } = other;
    const holdsAll = lastIndex < disk.snapshotIndex || disk.termAt(lastIndex) === lastTerm;
    return holdsAll && disk.hardState.term >= hardState.term && other.status().leader === leader.name;
  });
}

export function putInOlderCopy(
  world: World,
  { ageMs, downMs }: Extract<Fault, { kind: 'olderCopy' }>,
  node: SimulatedNode,
): boolean {
  // A copy from before the founding belongs to no tier, and the node would start for the first time.
  if (!node.isRunning || node.loop().state().tierId === null) return false;
  const copy = node.disk.copy();
  const { id } = node.directory;
  const look = (looksLeft: number): void => {
    if (world.isHealed || looksLeft === 0 || node.directory.id !== id) return;
    if (!isSpared(world, node)) {
      world.at(LOOK_EVERY_MS, () => look(looksLeft - 1));
      return;
    }
    world.count('olderCopiesPutIn');
    node.goBackTo(copy);
    world.at(downMs, () => node.start());
  };
  world.at(ageMs, () => look(LOOKS));
  return true;
}
