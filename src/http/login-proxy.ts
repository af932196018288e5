/**
 * Identifies users behind a login proxy such as oauth2-proxy. The proxy authenticates the user, and sends the
 * user's name and groups in request headers.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { Grant } from '../core/access/roles.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { visibleText } from '../core/primitives/visible-text.ts';
import type { AddressFilter } from '../net/inbound/address-ranges.ts';

export type LoginProxy = {
  readonly isTrusted: AddressFilter;
  /** The names of the headers, in lower case. */
  readonly userHeader: string;
  readonly groupsHeader: string;
  readonly roles: readonly (Pick<Grant, 'role' | 'scope'> & { readonly group: string })[];
  /** The origins of the URLs in the setting `console.origins`. */
  readonly origins: readonly string[];
};

/** Decodes a header's value as UTF-8, which is what proxies send. Node.js has decoded it as Latin-1. */
const textOf = (header: IncomingHttpHeaders[string]): string =>
  Buffer.from(String(header ?? ''), 'latin1').toString();

/**
 * Returns the user's name from the proxy's header. It is empty if the header is missing, or if the request
 * does not come from the proxy.
 */
export const userOf = (proxy: LoginProxy | null, headers: IncomingHttpHeaders, address = ''): string =>
  proxy?.isTrusted(address)
    ? visibleText(textOf(headers[proxy.userHeader])).slice(0, LIMITS.nameCharacters)
    : '';

/**
 * Detects a cross-site request (CSRF), to which the browser would also add the proxy's login cookie. Browsers
 * name a request's source in `Sec-Fetch-Site`, but only over HTTPS. The fallback is `Origin`, which they send
 * with every method that changes something.
 */
export function isFromOtherSite(
  origins: readonly string[],
  { origin, host, 'sec-fetch-site': site }: IncomingHttpHeaders,
): boolean {
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  return origin !== undefined && !origins.includes(origin) && origin.replace(/^https?:\/\//, '') !== host;
}

/**
 * Normalizes a comma-separated list to the form `,a,b,`, so that a group is found by a substring search. The
 * header cannot simply be split into groups, because proxies do not escape the commas within a group's name.
 */
const delimited = (names: string): string =>
  ['', ...names.split(',').map((part) => part.trim()), ''].join(',');

/**
 * Returns the user's role and scope. The first entry of `roles` that names one of the user's groups decides
 * the role. The scope is the union of the scopes of all matching entries with that role.
 */
export function grantOfUser(proxy: LoginProxy, user: string, headers: IncomingHttpHeaders): Result<Grant> {
  if (isFromOtherSite(proxy.origins, headers))
    return refused('notPermitted', `A page of another site may not act with the login of ${user}.`);
  const groups = delimited(textOf(headers[proxy.groupsHeader]));
  const matching = proxy.roles.filter(({ group }) => groups.includes(delimited(group)));
  const role = matching[0]?.role;
  if (role === undefined)
    return refused(
      'unauthorized',
      `None of the groups of ${user} has a role in access.loginProxy.roles. Ask an admin, or use a token.`,
    );
  const scopes = matching.filter((one) => one.role === role).map(({ scope }) => scope);
  // An operator's empty scope means all broker groups, so the union is empty too if any of the scopes is
  // empty.
  return accepted({
    role,
    scope: scopes.some(({ length }) => length === 0) ? [] : [...new Set(scopes.flat())],
    expiresWallMs: null,
  });
}
