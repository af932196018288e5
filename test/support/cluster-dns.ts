/** dnsmasq on a host of its own, as the DNS server of pods. It forwards no query. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from './eventually.ts';
import type { Cut, Sites } from './sites.ts';

const DOMAIN = 'cluster.local';

export type ClusterDns = {
  /** A file with the search list and options that a kubelet gives to a pod. */
  readonly resolverFile: string;
  /** Replaces all records. The names are given without the cluster's domain. */
  publish(addresses: ReadonlyMap<string, string>): void;
  /** Drops half of the queries from the present hosts of a site, at random. */
  dropHalfFrom(site: string): Promise<Cut>;
};

/** The server ends when the sites are closed. */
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
