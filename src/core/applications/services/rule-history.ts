/**
 * Recognises a service's host by its rules. A command port does not say which service it belongs to, and its address
 * may pass to another program at any time. Only a heartbeat names the service. Between heartbeats, the rules that the
 * tier has sent show that the process is still the same.
 */
import { type Application, applicationKey } from '../../state/applications/application.ts';
import { SERVICE_LIMITS } from './limits.ts';
import { isSameRules, RULE_TYPES, type SentinelRules, sentinelRulesOf } from './sentinel-rules.ts';

/** A service's declared rules, and those that it had before. The object is replaced when the rules change. */
export type RuleVersions = { readonly current: SentinelRules; readonly earlier: readonly SentinelRules[] };

/**
 * Whether a process holds rules that the service has or had. Having no rules shows nothing. Each type is compared by
 * itself, because the types are sent in separate calls.
 */
export const holdsRulesOf = ({ current, earlier }: RuleVersions, held: SentinelRules): boolean =>
  RULE_TYPES.some((type) => held[type].length > 0) &&
  RULE_TYPES.every((type) => [current, ...earlier].some((rules) => isSameRules(rules[type], held[type])));

export const differingTypes = (wanted: SentinelRules, held: SentinelRules) =>
  RULE_TYPES.filter((type) => !isSameRules(wanted[type], held[type]));

export const unrecognisedText = (address: string): string =>
  `${address} lacks the service's rules, and may belong to another program now. It gets them with its next heartbeat.`;

function withVersion(known: RuleVersions | undefined, current: SentinelRules): RuleVersions {
  if (known === undefined) return { current, earlier: [] };
  if (differingTypes(current, known.current).length === 0) return known;
  return { current, earlier: [known.current, ...known.earlier].slice(0, SERVICE_LIMITS.earlierRules) };
}

/** Every node keeps this history, so that a new leader can finish its predecessor's change of rules. */
export class RuleHistory {
  #applications: readonly Application[] = [];
  #versions: ReadonlyMap<string, RuleVersions> = new Map();

  /** Takes the present applications, and returns the versions of each service by `cluster/name`. */
  update(applications: readonly Application[]): ReadonlyMap<string, RuleVersions> {
    if (applications === this.#applications) return this.#versions;
    const versions = new Map<string, RuleVersions>();
    for (const application of applications) {
      const key = applicationKey(application);
      if (application.service !== undefined)
        versions.set(key, withVersion(this.#versions.get(key), sentinelRulesOf(application.service)));
    }
    this.#applications = applications;
    this.#versions = versions;
    return versions;
  }
}
