/**
 * Pauses of automation, which the replicated state calls stops. Each scope has at most one, and a newer one
 * replaces it.
 */
import { z } from 'zod';
import { unreachable } from '../../primitives/assert.ts';
import type { GroupKey, SiteName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { findBrokerSetByKey, findNamedSetByKey } from '../rocketmq/broker-set-queries.ts';
import {
  automaticStopSchema,
  type FencingReason,
  type MetadataState,
  type MutableMetadata,
  type StopScope,
  stopScopeSchema,
} from '../state.ts';
import { type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';

/** Whether two pauses have the same scope. */
function isSameScope(one: StopScope, other: StopScope): boolean {
  switch (one.kind) {
    case 'all':
      return other.kind === 'all';
    case 'idc':
      return other.kind === 'idc' && other.site === one.site;
    case 'group':
      return other.kind === 'group' && other.group === one.group;
    default:
      return unreachable(one);
  }
}

function checkScope(store: MutableMetadata, scope: StopScope, field: string): Result<null> {
  switch (scope.kind) {
    case 'all':
      return accepted(null);
    case 'idc':
      return store.sites.get(scope.site)?.kind === 'idc'
        ? accepted(null)
        : refused('unknownSite', `${scope.site} is not an IDC of this tier.`, { field: `${field}.site` });
    case 'group':
      return isKnown(store, scope.group)
        ? accepted(null)
        : refused('unknownGroup', `No broker group ${scope.group} is declared.`, { field: `${field}.group` });
    default:
      return unreachable(scope);
  }
}

/**
 * Whether a group or broker set has this key. A set that uses pollux only as its NameServer counts too, so that it
 * can be paused before pollux becomes its Controller.
 */
const isKnown = (store: MutableMetadata, key: GroupKey): boolean =>
  store.groups.has(key) || findBrokerSetByKey(store, key) !== null || findNamedSetByKey(store, key) !== null;

/**
 * Pauses automation for a scope, replacing any earlier pause of that scope. A pause may outlive its scope,
 * such as a broker set whose brokers are all gone, so the number of pauses is limited.
 */
const automaticStopCommandSchema = z.strictObject({
  type: z.literal('automatic.stop'),
  stop: automaticStopSchema,
});
type AutomaticStopCommand = Replicated<typeof automaticStopCommandSchema>;

export function automaticStop(store: MutableMetadata, { stop }: AutomaticStopCommand): Result<null> {
  const checked = checkScope(store, stop.scope, 'stop.scope');
  if (!checked.ok) return checked;
  const others = store.stops.filter((other) => !isSameScope(other.scope, stop.scope));
  if (others.length >= LIMITS.automaticStops)
    return refused(
      'limitReached',
      `There are ${LIMITS.automaticStops} pauses of automation already; end one.`,
    );
  store.stops = [...others, stop];
  const until = stop.untilWallMs === null ? '' : ' until its time is over';
  const detail = `${stop.reason}${until}`;
  const { scope, by, sinceWallMs: wallMs } = stop;
  addChange(store, { scope, change: 'automaticStopped', by, detail, wallMs });
  return accepted(null);
}

/** Ends the pause of exactly this scope. It succeeds even if that scope is not paused. */
const automaticResumeSchema = z.strictObject({
  type: z.literal('automatic.resume'),
  scope: stopScopeSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});
type AutomaticResume = Replicated<typeof automaticResumeSchema>;

function automaticResume(store: MutableMetadata, { scope, by, wallMs }: AutomaticResume): Result<null> {
  const left = store.stops.filter((stop) => !isSameScope(stop.scope, scope));
  // An existing pause can be ended even if its scope is gone, such as a RocketMQ set whose brokers have
  // unregistered.
  const checked = left.length < store.stops.length ? accepted(null) : checkScope(store, scope, 'scope');
  if (!checked.ok) return checked;
  if (left.length < store.stops.length)
    addChange(store, { scope, change: 'automaticResumed', by, detail: '', wallMs });
  store.stops = left;
  return accepted(null);
}

/**
 * Ends a pause whose time is over. The expiry is a command, so that all nodes agree on it. It names the
 * pause's end time, so it cannot end a newer pause of the same scope.
 */
const automaticExpireSchema = z.strictObject({
  type: z.literal('automatic.expire'),
  scope: stopScopeSchema,
  untilWallMs: wallMsSchema,
  wallMs: wallMsSchema,
});
type AutomaticExpire = Replicated<typeof automaticExpireSchema>;

function automaticExpire(
  store: MutableMetadata,
  { scope, untilWallMs, wallMs }: AutomaticExpire,
): Result<null> {
  const ended = store.stops.find(
    (stop) => isSameScope(stop.scope, scope) && stop.untilWallMs === untilWallMs,
  );
  if (ended === undefined) return accepted(null);
  store.stops = store.stops.filter((stop) => stop !== ended);
  const detail = `the time that ${ended.by} had set is over`;
  addChange(store, { scope, change: 'stopExpired', by: 'pollux', detail, wallMs });
  return accepted(null);
}

const NONE: ReadonlySet<SiteName> = new Set();

/**
 * The IDCs in which no server is promoted automatically, because an operator has paused automation there. An
 * operator's own move is exempt, and so is a master that continues as the same process.
 */
export function closedSites(
  { stops }: Pick<MetadataState, 'stops'>,
  reason: FencingReason,
): ReadonlySet<SiteName> {
  switch (reason) {
    case 'masterLost':
    case 'masterRestarted':
    case 'promotionFailed':
      return new Set(stops.flatMap(({ scope }) => (scope.kind === 'idc' ? [scope.site] : [])));
    case 'adoption':
    case 'switchover':
    case 'operatorFailover':
    case 'observed':
      return NONE;
    default:
      return unreachable(reason);
  }
}

export const STOP_COMMANDS = [
  commandRule(automaticStopCommandSchema, automaticStop, 'nothing'),
  commandRule(automaticResumeSchema, automaticResume, 'nothing'),
  commandRule(automaticExpireSchema, automaticExpire, 'nothing'),
] as const;
