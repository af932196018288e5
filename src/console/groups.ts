/** Derives a group's sort order, and the words for its state, from the live figures that a node streams. */

import type { PulseFrame, PulseGroup, PulseServer } from '../contract/pulse.ts';
import { entryOf } from '../core/alerts/catalogue.ts';
import { openTable } from '../core/primitives/unknown-values.ts';
import { bytesText, spaced, spanText, type Tone, toneOfLevel } from './words.ts';

export type QualifiedGroupName = { readonly cluster: string; readonly name: string };

export const groupKeyOf = ({ cluster, name }: QualifiedGroupName): string => `${cluster}/${name}`;

export const masterOf = (group: PulseGroup): PulseServer | null =>
  group.servers.find(({ role }) => role === 'master') ?? null;

/** Reasons of moves away from a running master. The page does not show these as failures. */
const PLANNED_REASONS: readonly string[] = ['switchover', 'adoption', 'drill', 'operator', 'handover'];

export const isFailingOver = ({ move }: PulseGroup): boolean =>
  move !== null && !PLANNED_REASONS.includes(move.reason);

/** A first word that is capitalized only because it begins a sentence, unlike `TLS` or `RocketMQ`. */
const PLAIN_FIRST_WORD = /^[A-Z][a-z]*\b/;

/**
 * Describes a group's `count` worst problems. The node sends an alert as its name, which is replaced by its meaning
 * here, and any other problem as text.
 */
export const troublesText = ({ troubles }: PulseGroup, count = troubles.length): string =>
  troubles
    .slice(0, count)
    .map((text) => entryOf(text)?.meaning.replace(PLAIN_FIRST_WORD, (word) => word.toLowerCase()) ?? text)
    .join('; ');

const LEVEL_RANKS = openTable({ critical: 0, warning: 1, ok: 2 }, () => 1);
const COST_RANKS = openTable({ loss: 0, stop: 1, nothing: 2 }, () => 0);
const names = new Intl.Collator('en', { numeric: true });

export const byName = (one: string, other: string): number => names.compare(one, other);

/**
 * Sorts groups by severity, then by the cost of one more failure, then those in `steady` (the rows already shown)
 * first, then by name. Traffic is not used, because rows would change places every second.
 */
export function troubleFirst(groups: Iterable<PulseGroup>, steady: readonly string[] = []): PulseGroup[] {
  const costOf = ({ nextFailure }: PulseGroup): number => COST_RANKS[nextFailure?.cost ?? 'nothing'];
  const isSteady = (group: PulseGroup): number => Number(steady.includes(groupKeyOf(group)));
  return [...groups].sort(
    (one, other) =>
      LEVEL_RANKS[one.level] - LEVEL_RANKS[other.level] ||
      costOf(one) - costOf(other) ||
      isSteady(other) - isSteady(one) ||
      byName(one.name, other.name) ||
      byName(one.cluster, other.cluster),
  );
}

export const toneOfGroup = (group: PulseGroup): Tone =>
  group.move !== null && !isFailingOver(group) ? 'busy' : toneOfLevel(group.level);

/** What one more failure would cost, in a few words. */
export function riskOf({ nextFailure, steering }: PulseGroup): {
  readonly tone: Tone;
  readonly text: string;
} {
  if (steering === 'watchOnly') return { tone: 'quiet', text: 'Only watched' };
  if (steering === 'routesOnly') return { tone: 'quiet', text: 'Routes only' };
  if (steering !== 'managed') return { tone: 'quiet', text: steering };
  if (nextFailure === null) return { tone: 'quiet', text: 'Not known now' };
  if (nextFailure.cost === 'nothing') return { tone: 'ok', text: 'Costs nothing' };
  const cost = nextFailure.cost === 'stop' ? 'Writes stop' : 'Writes may be lost';
  return { tone: 'warning', text: `${cost} without ${nextFailure.of}` };
}

const UNHEARD_STATES: readonly string[] = ['down', 'silent', 'failing'];

/** The icon of a server. Icons differ in shape, so that they can be told apart without colour. */
export type Shape = 'master' | 'slave' | 'outside' | 'gone';

export function shapeOf({ role, state }: PulseServer): Shape {
  if (UNHEARD_STATES.includes(state)) return 'gone';
  return role === 'master' || role === 'slave' ? role : 'outside';
}

/** The label of a server: its role or lag if it is up, and otherwise its state. */
export function serverNote({ role, state, lagBytes, lagMs }: PulseServer): string {
  if (state !== 'up') return role === 'master' ? `master, ${spaced(state)}` : spaced(state);
  if (role === 'master') return 'master';
  const time = lagMs === null || lagBytes === null || lagBytes === '0' ? '' : `, ${spanText(lagMs)}`;
  return `${role === 'slave' ? '' : `${role}, `}lag ${bytesText(lagBytes)}${time}`;
}

/** The sites in their fixed display order: the first IDC, the witness, then the other IDCs. */
export function sitesOf({ nodes, idcs }: Pick<PulseFrame, 'nodes' | 'idcs'>): string[] {
  const [first, ...others] = idcs.map(({ name }) => name).sort(byName);
  const witnesses = nodes.filter(({ siteKind }) => siteKind === 'witness').map(({ site }) => site);
  return [...(first === undefined ? [] : [first]), ...new Set(witnesses), ...others];
}

export const idcNamesOf = ({ idcs }: Pick<PulseFrame, 'idcs'>): string[] =>
  idcs.map(({ name }) => name).sort(byName);
