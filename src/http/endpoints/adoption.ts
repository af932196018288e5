/** Groups that real Sentinels watch: list their names, and adopt one. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { adopt } from '../../core/adoption/adopt.ts';
import type { AdoptionOrder } from '../../core/adoption/course.ts';
import type { SentinelPort } from '../../core/adoption/sentinel-port.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { clusterName, groupKey, groupName, siteName } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { type HttpListenerPorts, serveBody } from '../endpoint.ts';
import { sealerOf } from './group-access.ts';
import { planView } from './groups.ts';

/** The group has no name until its Sentinels were asked, so the settings for asking them are encrypted for this one. */
const UNNAMED = groupKey(clusterName(DEFAULT_CLUSTER), groupName('unnamed'));

const sentinelsFor = (
  { sentinels, servers }: HttpListenerPorts,
  accessFor: AdoptionOrder['accessFor'],
): SentinelPort =>
  accessFor === undefined || servers === undefined
    ? sentinels
    : servers.sentinelsOf(UNNAMED, accessFor(UNNAMED));

export const sentinelMasters = serveBody(ENDPOINTS.sentinelMasters, async ({ body, ports }) => {
  const seal = sealerOf(ports, body.access);
  if (!seal.ok) return seal;
  const found = await sentinelsFor(ports, seal.value).masters(body.sentinel);
  if (!found.ok) return found;
  return accepted({ masters: [...found.value.names], leftOff: found.value.leftOff });
});

export const groupAdopt = serveBody(ENDPOINTS.groupAdopt, async ({ query, body, by, ports }) => {
  const { sentinel, master, name, sites, plan: planOnly, alignSettings, access, ...terms } = body;
  const seal = sealerOf(ports, access);
  if (!seal.ok) return seal;
  const said = new Map(Object.entries(sites).map(([address, site]) => [address, siteName(site)]));
  const order = {
    sentinel,
    master,
    terms: {
      ...terms,
      cluster: clusterName(query.cluster),
      name: name === undefined ? name : groupName(name),
    },
    said,
    accessFor: seal.value,
    alignSettings,
    planOnly,
    by,
  };
  const reply = await adopt(order, { ...ports, sentinels: sentinelsFor(ports, seal.value) });
  if (!reply.ok) return reply;
  const { value } = reply;
  const { adoption } = value;
  if (value.kind === 'committed') return accepted({ kind: value.kind, index: value.index, adoption });
  const plan = value.plan === null ? null : planView(value.plan);
  return { ...accepted({ kind: value.kind, adoption, fit: value.fit, plan }), lookedOnly: true as const };
});
