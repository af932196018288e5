/** Takes the heartbeats that Alibaba Sentinel clients send to their dashboard, records each new host, and has its rules sent. */
import { isIP } from 'node:net';
import { z } from 'zod';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { addressFilterOf } from '../net/inbound/address-ranges.ts';
import { type HttpListenerPorts, parsePart, propose } from './endpoint.ts';

export const HEARTBEAT_PATH = '/registry/machine';

const word = z.string().max(LIMITS.textCharacters);
const heartbeatSchema = z.object({
  app: word,
  hostname: word.default(''),
  ip: z.string().refine((text) => isIP(text) !== 0, { error: 'an IP address' }),
  port: z.coerce.number().int().min(1).max(65_535),
  cluster: word.default(DEFAULT_CLUSTER),
});

/** `form` has the fields of the body and of the query, where a client can name its cluster. */
export async function takeHeartbeat(
  ports: HttpListenerPorts,
  form: URLSearchParams,
  sender: string,
): Promise<Result<unknown>> {
  const { isServiceAddress = () => false, nodeApi } = ports;
  const foreign = (address: string) =>
    refused(
      'notPermitted',
      `${address} is not in governance.services.allowedRanges of ${nodeApi.status().node}.`,
    );
  if (!isServiceAddress(sender)) return foreign(sender);
  const parsed = parsePart('body', heartbeatSchema, Object.fromEntries(form));
  if (!parsed.ok) return parsed;
  const { app, hostname, ip, port, cluster } = parsed.value;
  if (!isServiceAddress(ip)) return foreign(ip);
  const { applications, serviceHosts } = nodeApi.state();
  const address = `${ip.includes(':') ? `[${ip}]` : ip}:${port}`;
  const known = serviceHosts.get(address);
  const application = `${cluster}/${app}`;
  const isUnchanged = known?.application === application && known.hostname === hostname;
  const itself = addressFilterOf([ip]);
  if (
    known !== undefined &&
    !isUnchanged &&
    !(itself.ok && itself.value(sender)) &&
    ports.isServiceNat?.(sender) !== true
  )
    return refused(
      'notPermitted',
      `Only ${ip} itself may change the known host ${address}. If ${sender} is its NAT gateway or a load balancer, list it in governance.services.natRanges.`,
    );
  const host = { address, application, hostname };
  const alignRules = async (): Promise<void> => {
    // A node that is cut off may know outdated rules, with which it would undo the leader's.
    if (nodeApi.isCurrent()) await ports.governance.view('serviceHeartbeat', host);
  };
  if (applications.get(application)?.service === undefined) {
    // Another program has got the address of a host. The entry of the host itself stays until the leader has taken the
    // service's rules from it.
    if (known !== undefined && !isUnchanged) await propose(ports, { type: 'serviceHost.remove', address });
    // The tier may have forgotten a host that still holds rules. But a tier that knows neither the host nor its
    // application may be an empty one that waits for a restore, and must not strip every service of its rules.
    if (isUnchanged || applications.has(application)) await alignRules();
    return refused(
      'unknownApplication',
      `Cluster ${cluster} has no application ${app} with a section \`service\` in its file.`,
      { field: 'app' },
    );
  }
  const recorded = isUnchanged ? accepted(null) : await propose(ports, { type: 'serviceHost.add', host });
  if (recorded.ok) await alignRules();
  return recorded;
}
