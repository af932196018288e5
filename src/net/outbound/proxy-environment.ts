/**
 * Finds the proxy for a URL in `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`. No standard defines
 * these variables, so this module follows curl. The usual library, proxy-from-env, is not used, because it
 * does not match address ranges and subdomains as curl does.
 */
import { BlockList, isIP } from 'node:net';
import { hostOf, portOf } from './url-parts.ts';

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/**
 * A proxy is misconfigured, does not answer, or refuses a request. The message may name the proxy's host, but
 * never its password.
 */
export class ProxyError extends Error {}

/** `range` is an address with an optional prefix length. A malformed range contains nothing. */
function isInRange(address: string, range: string): boolean {
  const [, network = '', prefix] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
  if (isIP(network) !== isIP(address)) return false;
  const family = isIP(address) === 4 ? 'ipv4' : 'ipv6';
  const addressBits = family === 'ipv4' ? 32 : 128;
  const prefixBits = Number(prefix ?? addressBits);
  if (prefixBits > addressBits) return false;
  const list = new BlockList();
  list.addSubnet(network, prefixBits, family);
  return list.check(address, family);
}

function isInDomain(name: string, domain: string): boolean {
  const withoutOuterDots = (text: string): string => text.replace(/^\.|\.$/g, '');
  return `.${withoutOuterDots(name)}`.endsWith(`.${withoutOuterDots(domain)}`);
}

/**
 * Whether an entry of `NO_PROXY` matches the URL. In addition to curl's syntax, an entry may have a port, a
 * leading `*`, or brackets around an IPv6 address.
 */
function exempts(entry: string, url: URL): boolean {
  const [, pattern = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (port !== undefined && Number(port) !== portOf(url)) return false;
  const host = hostOf(url);
  if (pattern.startsWith('*')) return host.endsWith(pattern.slice(1));
  return isIP(host) === 0 ? isInDomain(host, pattern) : isInRange(host, pattern.replace(/[[\]]/g, ''));
}

/**
 * Returns the proxy for the URL, or null for a direct connection. Throws a {@link ProxyError} if the variable
 * that applies names no usable proxy.
 */
export function proxyFor(url: URL, environment: NodeJS.ProcessEnv): URL | null {
  const exemptions = (environment['no_proxy'] || environment['NO_PROXY'] || '')
    .toLowerCase()
    .match(/[^,\s]+/g);
  if (LOOPBACK.test(url.hostname) || exemptions?.some((entry) => exempts(entry, url))) return null;
  const ofScheme = url.protocol.replace(':', '_proxy');
  for (const variable of [ofScheme, ofScheme.toUpperCase(), 'all_proxy', 'ALL_PROXY']) {
    const value = environment[variable];
    if (!value) continue;
    const proxy = value.includes('://') ? value : `http://${value}`;
    if (!/^https?:/i.test(proxy) || !URL.canParse(proxy))
      throw new ProxyError(`the proxy in ${variable} is neither HOST:PORT nor an http or https URL`);
    return new URL(proxy);
  }
  return null;
}
