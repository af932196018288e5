/** A service's rules in the form of Alibaba Sentinel's `FlowRule` and `DegradeRule`. */
import { FLOW_BEHAVIOURS } from '../../../core/primitives/applications.ts';
import { groupBy } from '../../../core/primitives/lists.ts';
import type { Breaker, FlowRule, Service } from '../../../core/state/applications/service.ts';

export type SentinelRule = Readonly<Record<string, unknown>>;
export const RULE_TYPES = ['flow', 'degrade'] as const;
export type RuleType = (typeof RULE_TYPES)[number];
export type SentinelRules = Readonly<Record<RuleType, readonly SentinelRule[]>>;

export const NO_RULES: SentinelRules = { flow: [], degrade: [] };

const FLOW_GRADE_QPS = 1;
const BREAKER_GRADES = { slowShare: 0, errorShare: 1, errors: 2 } as const;

const flowRuleOf = ({
  perSecond,
  behaviour = 'refuse',
  warmUpMs = 10_000,
  maxQueueingMs = 500,
}: FlowRule) => ({
  grade: FLOW_GRADE_QPS,
  strategy: 0,
  clusterMode: false,
  count: perSecond,
  controlBehavior: FLOW_BEHAVIOURS.indexOf(behaviour),
  warmUpPeriodSec: warmUpMs / 1_000,
  maxQueueingTimeMs: maxQueueingMs,
});

function degradeRuleOf({ slowCallMs, slowShare = 0.5, errorShare, errors, ...timing }: Breaker) {
  const { minCalls = 5, windowMs = 1_000, openForMs = 10_000 } = timing;
  const trigger = slowCallMs !== undefined ? 'slowShare' : errorShare !== undefined ? 'errorShare' : 'errors';
  return {
    grade: BREAKER_GRADES[trigger],
    count: slowCallMs ?? errorShare ?? errors,
    slowRatioThreshold: slowShare,
    minRequestAmount: minCalls,
    statIntervalMs: windowMs,
    timeWindow: openForMs / 1_000,
  };
}

export const sentinelRulesOf = ({ flowRules = {}, breakers = {} }: Service): SentinelRules => ({
  flow: Object.entries(flowRules).map(([resource, rule]) => ({
    resource,
    limitApp: 'default',
    ...flowRuleOf(rule),
  })),
  degrade: Object.entries(breakers).map(([resource, rule]) => ({
    resource,
    limitApp: 'default',
    ...degradeRuleOf(rule),
  })),
});

/** A client lists a rule with further fields. */
export const isSameRule = (wanted: SentinelRule, held: SentinelRule): boolean =>
  wanted['resource'] === held['resource'] &&
  Object.entries(wanted).every(([field, value]) => held[field] === value);

/** A client lists its rules in any order. */
export function includesRules(held: readonly SentinelRule[], wanted: readonly SentinelRule[]): boolean {
  const byResource = groupBy(held, (rule) => rule['resource']);
  return wanted.every((rule) => byResource.get(rule['resource'])?.some((one) => isSameRule(rule, one)));
}

export const isSameRules = (one: readonly SentinelRule[], other: readonly SentinelRule[]): boolean =>
  one.length === other.length && includesRules(one, other);
