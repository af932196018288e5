/**
 * Tells a service's rules from those that a program has set in its own code, and recognises the service's hosts by them.
 * A command port does not say which service it belongs to, and its address may pass to another program at any time.
 * Only a heartbeat names the service. Between heartbeats, the rules that the tier has sent show that the process is
 * still the same.
 */

import { APPLICATION_LIMITS } from '../../../core/primitives/applications.ts';
import { BoundedMap } from '../../../core/primitives/bounded-map.ts';
import { nameHash } from '../../../core/primitives/name-hash.ts';
import { type Application, applicationKey } from '../../../core/state/applications/application.ts';
import { type ServiceHost, serviceHostKey } from '../../../core/state/applications/service.ts';
import {
  includesRules,
  isSameRule,
  isSameRules,
  NO_RULES,
  RULE_TYPES,
  type RuleType,
  type SentinelRule,
  type SentinelRules,
  sentinelRulesOf,
} from './sentinel-rules.ts';

/** The rules that one host has to hold, and the means to recognise those that it has got before. */
export type RuleVersions = {
  /**
   * The `id` of every rule that the tier sends to the service. A host returns it, so any node can tell these rules
   * from the program's own, even a new leader that never saw them declared.
   */
  readonly ruleId: number;
  /** False once the section `service`, or the whole application, is gone. */
  readonly isDeclared: boolean;
  /** The object is replaced when the rules change. */
  readonly current: SentinelRules;
  /**
   * The service's rules when this node last found the host up to date. They are needed because rules have no `id` if
   * version 0.4.0 has sent them, or if the host's Sentinel is too old to keep it.
   */
  readonly earlier: SentinelRules;
};

/** The ids begin above every 32-bit number, and so far from the serial numbers that Sentinel's dashboard gives out. */
const FIRST_RULE_ID = 2 ** 40;

/** Whether a process holds rules that the service has or had. Having no rules shows nothing. */
export function holdsRulesOf({ ruleId, current, earlier }: RuleVersions, held: SentinelRules): boolean {
  const isHeld = (version: SentinelRules): boolean =>
    RULE_TYPES.some((type) => version[type].length > 0) &&
    RULE_TYPES.every((type) => includesRules(held[type], version[type]));
  const hasId = RULE_TYPES.some((type) => held[type].some((rule) => rule['id'] === ruleId));
  return hasId || isHeld(current) || isHeld(earlier);
}

/** The program's own rules, except those whose place a declared rule takes. */
function keptRules(versions: RuleVersions, type: RuleType, held: SentinelRules): SentinelRule[] {
  const { ruleId, current, earlier } = versions;
  const wasSent = (rule: SentinelRule): boolean =>
    rule['id'] === ruleId || earlier[type].some((one) => isSameRule(one, rule));
  const declared = new Set(current[type].map((rule) => rule['resource']));
  const isReplaced = (rule: SentinelRule): boolean =>
    declared.has(rule['resource']) && rule['limitApp'] === 'default';
  return held[type].filter((rule) => !wasSent(rule) && !isReplaced(rule));
}

/** The whole list of rules that a host has to get for one type. */
export type RuleChange = { readonly type: RuleType; readonly rules: readonly SentinelRule[] };

/** Leaves out a type whose rules are right, because a client that loads rules restarts their warm-up. */
export const changesFor = (versions: RuleVersions, held: SentinelRules): RuleChange[] =>
  RULE_TYPES.flatMap((type) => {
    const kept = keptRules(versions, type, held);
    const declared = versions.current[type];
    const isRight =
      held[type].length === kept.length + declared.length && includesRules(held[type], declared);
    if (isRight) return [];
    return { type, rules: [...kept, ...declared.map((rule) => ({ ...rule, id: versions.ruleId }))] };
  });

export const unrecognisedText = (address: string): string =>
  `${address} lacks the service's rules, and may belong to another program now. It gets them with its next heartbeat.`;

/** The declared rules of each service, and the rules that each host had when this node last found it up to date. */
export class RuleHistory {
  readonly #applications: () => readonly Application[];
  #known: readonly Application[] = [];
  #declared: ReadonlyMap<string, SentinelRules> = new Map();
  readonly #confirmed = new BoundedMap<string, SentinelRules>(APPLICATION_LIMITS.serviceHosts);

  constructor(applications: () => readonly Application[]) {
    this.#applications = applications;
  }

  /** The host's application need not exist. */
  of(host: ServiceHost): RuleVersions {
    const current = this.#declaredRules().get(host.application);
    return {
      ruleId: FIRST_RULE_ID + nameHash(host.application),
      isDeclared: current !== undefined,
      current: current ?? NO_RULES,
      earlier: this.#confirmed.get(serviceHostKey(host)) ?? NO_RULES,
    };
  }

  /** Records that the host holds these rules of its service, and no earlier ones. */
  confirm(host: ServiceHost, rules: SentinelRules): void {
    this.#confirmed.set(serviceHostKey(host), rules);
  }

  #declaredRules(): ReadonlyMap<string, SentinelRules> {
    const applications = this.#applications();
    if (applications === this.#known) return this.#declared;
    const declared = new Map<string, SentinelRules>();
    for (const application of applications) {
      if (application.service === undefined) continue;
      const key = applicationKey(application);
      const rules = sentinelRulesOf(application.service);
      const before = this.#declared.get(key) ?? NO_RULES;
      declared.set(key, RULE_TYPES.every((type) => isSameRules(rules[type], before[type])) ? before : rules);
    }
    this.#known = applications;
    this.#declared = declared;
    return declared;
  }
}
