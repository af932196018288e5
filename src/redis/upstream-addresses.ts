/**
 * Translates between a server's declared address, which is all that the core's rules know, and the IP address that
 * its slaves are given in place of a host name.
 *
 * A wrong IP address cannot link a slave to a wrong server, because the slave's password is valid only at the upstream
 * that it was meant for (`upstreamLogin` in `control-connection.ts`).
 */

import type { ServerReport } from '../core/detection/evidence.ts';
import { splitAddress } from '../core/primitives/address.ts';
import type { ServerAccounts } from '../core/state/groups/accounts.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { parseAddress } from './connections.ts';

type KnownUpstreams = Pick<ServerAccounts, 'upstreams' | 'tier'>;

/** The host and port that `REPLICAOF` gets for a declared address. Null if the address is not `host:port`. */
export function upstreamEndpoint(
  { upstreams }: KnownUpstreams,
  address: string,
): ReturnType<typeof parseAddress> {
  const declared = parseAddress(address);
  const resolved = upstreams.find((upstream) => upstream.address === address)?.resolved;
  return declared !== null && resolved?.isCurrent === true ? { ...declared, host: resolved.ip } : declared;
}

/**
 * If the server follows its upstream by IP address, replaces that address in the report by the upstream's declared
 * address.
 */
export function withDeclaredUpstream(known: KnownUpstreams | undefined, report: ServerReport): ServerReport {
  const { follows } = report;
  // An adoption records the address that a server was found with, so that a release can restore it.
  if (follows === null || known === undefined || known.tier?.claim === 'adoption') return report;
  if (known.upstreams.some(({ address }) => address === follows.address)) return report;
  const { host, port } = splitAddress(follows.address);
  const candidates = known.upstreams.filter(({ address }) => splitAddress(address).port === port);
  const upstream =
    candidates.find(({ resolved }) => resolved?.ip === host) ??
    // A tier that was restored from a backup has no addresses on record, while the slaves still follow one.
    candidates.find(
      ({ address, resolved }) =>
        resolved === undefined && resolver.workingAddress(splitAddress(address).host) === host,
    );
  return upstream === undefined ? report : { ...report, follows: { ...follows, address: upstream.address } };
}
