/** Counts the bytes of the IP packets that cross between the IDCs, in both directions, with a counter in the router. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Sites } from '../../support/sites.ts';

const run = promisify(execFile);

/**
 * Starts a counter for the hosts that exist now, and returns the function that reads it. With `port`, only the connections
 * to that port count.
 */
export async function countLinkBytes(
  sites: Sites,
  name: string,
  port?: number,
): Promise<() => Promise<number>> {
  const nft = async (text: string): Promise<string> => {
    const [program = '', ...words] = sites.inRouter(['nft', text]);
    return (await run(program, words)).stdout;
  };
  const inA = `{ ${sites.addressesAt('idc-a').join(', ')} }`;
  const inB = `{ ${sites.addressesAt('idc-b').join(', ')} }`;
  const directions = [`ip saddr ${inA} ip daddr ${inB}`, `ip saddr ${inB} ip daddr ${inA}`];
  const ports = port === undefined ? [''] : [`tcp sport ${port}`, `tcp dport ${port}`];
  // A delayed packet passes the router twice, so its way into the proxy's device does not count.
  const rules = directions.flatMap((direction) =>
    ports.map((match) => `oifname != "delayed*" ${direction} ${match} counter name crossed;`),
  );
  await nft(
    `table ip ${name} { counter crossed { }; chain crossing { type filter hook forward priority 10; ${rules.join(' ')} }; }`,
  );
  return async () => {
    const listing = await nft(`list counter ip ${name} crossed`);
    const bytes = /bytes (\d+)/.exec(listing)?.[1];
    if (bytes === undefined) throw new Error(`nft lists no bytes for the counter: ${listing}`);
    return Number(bytes);
  };
}
