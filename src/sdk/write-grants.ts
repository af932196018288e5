/**
 * Checks that a producer's application is among the `writers` in the topic's route. Every node knows the writers and
 * the scope of the producer's token, so even the first send is checked, and the check needs no leader.
 */

import type { RouteAnswer } from '../contract/routes.ts';
import { tokenEndpoints } from '../contract/tokens.ts';
import { applicationsIn, permitsAll } from '../core/access/roles.ts';
import { noGrantText } from '../core/primitives/applications.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { SDK_LIMITS } from './limits.ts';
import { askNode, PASSING_REFUSALS, requestPartsOf } from './node-http.ts';
import { NodeList } from './node-list.ts';
import type { RouteClientOptions } from './route-client.ts';

/** The `cluster/name` of the applications in a token's scope. It is empty without a token. */
type Scope = readonly string[] | 'all';

async function askForScope(options: RouteClientOptions): Promise<Result<Scope>> {
  const { method, path, answer } = tokenEndpoints.caller;
  const question = {
    method,
    path,
    schema: async () => answer,
    timeoutMs: SDK_LIMITS.reportTimeoutMs,
    ...requestPartsOf(options),
  };
  let scope: Result<Scope> = refused(
    'noLeader',
    "No node has said for which applications this producer's token may write.",
  );
  await new NodeList(options.nodes).search({
    ask: (node, _turn, signal) => askNode(node, { ...question, signal }),
    hedgeAfterMs: () => SDK_LIMITS.reportHedgeMs,
    isEnough: () => false,
    isFinal: (asked) => {
      if (asked.kind === 'unreachable') return false;
      if (asked.kind !== 'answered') scope = { ok: false, refusal: asked.refusal };
      else if (asked.answer.token === null) scope = accepted([]);
      else
        scope = accepted(permitsAll(asked.answer.token, 'use') ? 'all' : applicationsIn(asked.answer.token));
      return scope.ok || !PASSING_REFUSALS.has(scope.refusal.code);
    },
  });
  return scope;
}

export class WriteGrants {
  readonly #application: string;
  readonly #options: RouteClientOptions;
  /** A token's scope never changes, so it is asked for once. */
  #scope: Promise<Result<Scope>> | null = null;

  constructor(application: string, options: RouteClientOptions) {
    this.#application = application;
    this.#options = options;
  }

  /**
   * Returns the route if this producer may write to the topic. The producer's applications are those in its token's
   * scope or, if there are none, the one in its option `application`.
   */
  async check(route: RouteAnswer): Promise<Result<RouteAnswer>> {
    const { cluster, topic, writers = [] } = route;
    this.#scope ??= askForScope(this.#options);
    const scope = await this.#scope;
    if (!scope.ok) {
      this.#scope = null;
      return scope;
    }
    if (scope.value === 'all') return accepted(route);
    const applications = scope.value.length > 0 ? scope.value : [`${cluster}/${this.#application}`];
    return applications.some((key) => writers.includes(key))
      ? accepted(route)
      : refused(
          'notPermitted',
          noGrantText(topic, writers[0] ?? 'the operators', 'write', applications.join(' or ')),
        );
  }
}
