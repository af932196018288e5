/**
 * Latency between sites, on kernels without `netem`. The router sends each packet that changes sites through a TUN device,
 * where `site-delay.py` holds it back. Connections stay open and keep their addresses, and cuts still apply.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { repositoryRoot } from './repository.ts';
import type { Cut, Sites } from './sites.ts';

const run = promisify(execFile);

const PROGRAM = resolve(repositoryRoot, 'test/support/site-delay.py');
/** A TUN device queues only 500 packets by default, and would drop the rest of a burst. */
const QUEUED_PACKETS = 20_000;

const BETWEEN_IDCS = [['idc-a', 'idc-b']] as const;
const TO_WITNESS = [
  ['idc-a', 'witness'],
  ['idc-b', 'witness'],
] as const;
/** The links that one proxy can delay. `mark` is the firewall mark of their packets, and the number of their routing table. */
const LINKS = {
  all: { mark: 7, pairs: [...BETWEEN_IDCS, ...TO_WITNESS] },
  betweenIdcs: { mark: 8, pairs: BETWEEN_IDCS },
  toWitness: { mark: 9, pairs: TO_WITNESS },
} as const;

/** The delay in one direction. */
export type Latency = { readonly meanMs: number; readonly jitterMs: number };
export type SiteDelay = Cut & { readonly pid: number; set(latency: Latency): void };

/** Applies to the hosts that exist now. Two proxies can run side by side if they have no link in common. */
export async function delaySites(
  sites: Sites,
  latency: Latency,
  links: keyof typeof LINKS = 'all',
): Promise<SiteDelay> {
  const { mark, pairs } = LINKS[links];
  const device = `delayed${mark}`;
  const inRouter = async (lines: readonly string[]): Promise<void> => {
    const [program = '', ...words] = sites.inRouter(['sh', '-ec', lines.join('\n')]);
    await run(program, words);
  };
  const [command = '', ...parameters] = sites.inRouter(['python3', PROGRAM, device]);
  const child = spawn(command, parameters, { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  await Promise.race([once(child.stdout, 'data'), ended]);
  if (child.exitCode !== null) throw new Error('a delay between sites needs python3 and /dev/net/tun');
  const set = ({ meanMs, jitterMs }: Latency): void => {
    child.stdin.write(`${meanMs} ${jitterMs}\n`);
  };
  set(latency);
  const hostsAt = (site: string): string => `{ ${sites.addressesAt(site).join(', ')} }`;
  const markRule = (from: string, to: string): string =>
    `iifname != "${device}" ip saddr ${hostsAt(from)} ip daddr ${hostsAt(to)} meta mark set ${mark};`;
  const markRules = pairs.flatMap(([one, other]) => [markRule(one, other), markRule(other, one)]);
  await inRouter([
    // A delayed packet comes back on another interface than that of its sender.
    `for name in all ${device}; do echo 0 > /proc/sys/net/ipv4/conf/$name/rp_filter; done`,
    `ip link set ${device} txqueuelen ${QUEUED_PACKETS} up`,
    `ip route add default dev ${device} table ${mark}`,
    `ip rule add fwmark ${mark} table ${mark}`,
    `nft 'table ip ${device} { chain marks { type filter hook prerouting priority -150; ${markRules.join(' ')} }; }'`,
  ]);
  return {
    pid: child.pid ?? -1,
    set,
    heal: async () => {
      await inRouter([`nft delete table ip ${device}`, `ip rule delete fwmark ${mark}`]);
      child.stdin.end();
      await ended;
    },
  };
}
