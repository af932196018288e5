/** Bounds the names that stock clients choose, before they enter a sample. Every node keeps the samples, and shares them. */
import { abridgedName } from '../../core/primitives/bounded-text.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';

/** The broker does not know an abridged name, so it serves only for display and comparison. */
export const sampledName = (name: string): string =>
  abridgedName(name, GOVERNANCE_LIMITS.sampledNameCharacters);
