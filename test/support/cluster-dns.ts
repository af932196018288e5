/**
 * Runs dnsmasq in a network namespace of its own, as the DNS server of the test's pods. It forwards no query to other
 * servers.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from './eventually.ts';
import type { Cut, Sites } from './sites.ts';

const DOMAIN = 'cluster.local';

export type ClusterDns = {
  /** The path of a resolv.conf with the search list and options that a kubelet gives to a pod. */
  readonly resolverFile: string;
  /** Replaces all records. The names are given without the cluster's domain. */
  publish(addresses: ReadonlyMap<string, string>): void;
  /** Drops a random half of the DNS queries from the hosts that the site has at this moment. */
  dropHalfFrom(site: string): Promise<Cut>;
};

/** Starts dnsmasq. The process ends when `sites` is closed. */
export async function startClusterDns(
  sites: Sites,
  directory: string,
  namespace: string,
): Promise<ClusterDns> {
  const host = await sites.host('dns', 'dnsmasq');
  const recordsFile = join(directory, 'records');
  const resolverFile = join(directory, 'resolv.conf');
  writeFileSync(recordsFile, '');
  writeFileSync(
    resolverFile,
    `nameserver ${host.address}\nsearch ${namespace}.svc.${DOMAIN} svc.${DOMAIN} ${DOMAIN}\noptions ndots:5\n`,
  );
  const server = host.spawn(
    [
      'dnsmasq',
      '--no-daemon',
      '--conf-file=/dev/null',
      '--no-resolv',
      '--no-hosts',
      `--local=/${DOMAIN}/svc/`,
      `--addn-hosts=${recordsFile}`,
    ],
    { stdio: ['ignore', 'ignore', 'pipe'] },
  );
  let hasRead = false;
  server.stderr?.on('data', (text: Buffer) => {
    hasRead ||= text.includes(recordsFile);
  });
  await eventually('dnsmasq has read its records', () => hasRead);
  return {
    resolverFile,
    publish: (addresses) => {
      writeFileSync(
        recordsFile,
        [...addresses].map(([name, address]) => `${address} ${name}.${DOMAIN}\n`).join(''),
      );
      server.kill('SIGHUP');
    },
    dropHalfFrom: (site) => sites.cut(site, 'dns', { oneWay: true, lossPercent: 50 }),
  };
}
