/**
 * The id of a new tier: a UUID of version 8 (RFC 9562, section 5.8) that holds the feature level of the founding release.
 * The first command of a tier has to be readable by every release, so it cannot have a field for that level.
 */
import { randomUUID } from 'node:crypto';

/** The third group of the UUID: the version, and the level in three hexadecimal digits. */
const FOUNDING_LEVEL = /^[\da-f]{8}-[\da-f]{4}-8([\da-f]{3})-/;

export function newTierId(foundingLevel: number): string {
  const groups = randomUUID().split('-');
  groups[2] = `8${foundingLevel.toString(16).padStart(3, '0')}`;
  return groups.join('-');
}

/** Null for a tier of a release before 0.6.0, and for a recovered one. Their ids are UUIDs of version 4. */
export function foundingLevelOf(tierId: string): number | null {
  const digits = FOUNDING_LEVEL.exec(tierId)?.[1];
  return digits === undefined ? null : Number.parseInt(digits, 16);
}
