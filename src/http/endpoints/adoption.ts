/** Groups that real Sentinels watch: list their names, and adopt one. */
import type { AdoptionAnswer } from '../../contract/adoption.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { adopt } from '../../core/adoption/adopt.ts';
import type { Adoption } from '../../core/adoption/course.ts';
import { clusterName, groupName, siteName } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { checkUsersIn } from '../../core/state/groups/releases.ts';
import { checkBusyTimeout } from '../../core/state/groups/settings.ts';
import { serveBody } from '../endpoint.ts';
import { planView } from './groups.ts';

const adoptionView = (found: Adoption): AdoptionAnswer => ({
  ...found,
  settings: [...found.settings],
  servers: [...found.servers],
  sentinels: found.sentinels.map(({ address, id, told, putBack }) => ({
    address,
    id,
    told: [...told],
    putBack: [...putBack],
  })),
  findings: [...found.findings],
});

export const sentinelMasters = serveBody(ENDPOINTS.sentinelMasters, async ({ body, ports }) => {
  const found = await ports.sentinels.masters(body.sentinel);
  if (!found.ok) return found;
  return accepted({ masters: [...found.value.names], leftOff: found.value.leftOff });
});

export const groupAdopt = serveBody(ENDPOINTS.groupAdopt, async ({ query, body, by, ports }) => {
  const known = checkUsersIn(ports.nodeApi.state(), body.usersIn);
  if (!known.ok) return known;
  const timeLimit = checkBusyTimeout(ports.nodeApi.state().featureLevel, body.patienceMs);
  if (!timeLimit.ok) return timeLimit;
  const { sentinel, master, name, sites, plan: planOnly, alignSettings, ...terms } = body;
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
    alignSettings,
    planOnly,
    by,
  };
  const reply = await adopt(order, ports);
  if (!reply.ok) return reply;
  const { value } = reply;
  const adoption = adoptionView(value.adoption);
  if (value.kind === 'committed') return accepted({ kind: value.kind, index: value.index, adoption });
  const plan = value.plan === null ? null : planView(value.plan);
  return { ...accepted({ kind: value.kind, adoption, fit: value.fit, plan }), lookedOnly: true as const };
});
