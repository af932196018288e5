/** The alert bounds in force for a topic or a consumer group. */
import type { ServiceClass } from '../../primitives/applications.ts';
import type { Application, Bounds } from './application.ts';

/** Null means that the alert is off. */
export type BoundsInForce = { readonly [Name in keyof Bounds]-?: number | null };

const MINUTE_MS = 60_000;

/** Only the owner knows whether a pause in production is a fault, or which rate is a surge, so no class sets those. */
const OFF: BoundsInForce = {
  backlog: null,
  ageMs: null,
  productionIdleMs: null,
  consumptionIdleMs: null,
  surgePerSecond: null,
  consumerGoneMs: null,
  minMembers: null,
  imbalance: null,
  deadLetters: null,
  overdueMs: null,
};

/** Even the times of S1 outlast a failover and a rolling restart of consumers, so neither raises an alert. */
const CLASS_BOUNDS: Readonly<Record<ServiceClass, BoundsInForce>> = {
  S1: {
    ...OFF,
    backlog: 10_000,
    ageMs: MINUTE_MS,
    consumptionIdleMs: MINUTE_MS,
    consumerGoneMs: MINUTE_MS,
    imbalance: 10,
    deadLetters: 0,
    overdueMs: MINUTE_MS,
  },
  S2: {
    ...OFF,
    backlog: 100_000,
    ageMs: 5 * MINUTE_MS,
    consumptionIdleMs: 5 * MINUTE_MS,
    consumerGoneMs: 5 * MINUTE_MS,
    deadLetters: 100,
    overdueMs: 5 * MINUTE_MS,
  },
  S3: { ...OFF, backlog: 1_000_000, ageMs: 60 * MINUTE_MS },
  S4: OFF,
};

/** A bound of the topic or consumer group itself overrides the application's, which overrides that of its class. */
export function boundsOf(
  application: Pick<Application, 'class' | 'bounds'>,
  own: Bounds = {},
): BoundsInForce {
  const given = [application.bounds, own].flatMap((bounds) => Object.entries(bounds));
  return {
    ...CLASS_BOUNDS[application.class],
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
  };
}
