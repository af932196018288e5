/** Endpoints that list and change the pollux nodes. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { MemberChangeAnswer } from '../../contract/members.ts';
import type { ClientReply } from '../../core/leader/requests.ts';
import { nodeName, siteName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { type TierMember, tierMemberSchema } from '../../core/state/state.ts';
import { type MemberOrder, type MemberPlan, memberOrderSchema } from '../../core/state/tier/member-plan.ts';
import { type HttpListenerPorts, parsePart, serve, serveBody, unexpectedReply } from '../endpoint.ts';
import { nodesOf } from './status.ts';

/** A leader that is to be removed hands over first, and the request is then repeated for its successor. */
const RETRIES = { count: 40, everyMs: 200 } as const;

const addressesOf = ({ addresses }: Pick<TierMember, 'addresses'>) => ({
  peer: addresses?.peer ?? null,
  sentinel: addresses?.sentinel ?? null,
  rocketmq: addresses?.rocketmq ?? null,
});

export const memberList = serve(ENDPOINTS.memberList, ({ ports }) =>
  accepted({
    appliedIndex: ports.nodeApi.state().appliedIndex,
    members: nodesOf(ports).map((node) => ({
      ...node,
      ...addressesOf(ports.nodes().find(({ name }) => name === node.name) ?? {}),
    })),
  }),
);

function planView(
  { nodeApi }: HttpListenerPorts,
  plan: MemberPlan,
  index: number | null,
): MemberChangeAnswer {
  const members = plan.members.map((member) => ({
    name: member.name,
    site: member.site,
    siteKind: (nodeApi.state().sites.get(member.site) ?? plan.newSite)?.kind ?? 'idc',
    httpUrl: member.httpUrl,
    learner: member.isLearner === true,
    ...addressesOf(member),
  }));
  return { index, detail: plan.detail, warnings: [...plan.warnings], members };
}

type Terms = { readonly plan: boolean; readonly allowOneSite: boolean };

const wait = ({ timers }: HttpListenerPorts, durationMs: number): Promise<void> =>
  new Promise((resolve) => timers.after(durationMs, resolve));

async function changeMembers(
  ports: HttpListenerPorts,
  order: MemberOrder,
  { plan, allowOneSite }: Terms,
  by: string,
): Promise<Result<MemberChangeAnswer>> {
  // Validate the order here, because a leader closes the connection of a node that forwards a request which it cannot parse.
  const valid = parsePart('body', memberOrderSchema, order);
  if (!valid.ok) return valid;
  const configured = ports.nodes().filter((node) => tierMemberSchema.safeParse(node).success);
  const ask = async (isPlan: boolean): Promise<ClientReply> => {
    const request = { type: 'changeMembers', order, configured, allowOneSite, planOnly: isPlan, by } as const;
    for (let retry = 0; ; retry += 1) {
      const reply = await ports.nodeApi.submit(request);
      if (reply.ok || reply.refusal.code !== 'noLeader' || retry === RETRIES.count) return reply;
      await wait(ports, RETRIES.everyMs);
    }
  };
  let planned = await ask(true);
  // The leader counts a node as running for one election timeout after it has stopped.
  if (!planned.ok && planned.refusal.code === 'duplicateName' && planned.refusal.field === 'peer') {
    await wait(ports, ports.nodeApi.figures().timing.electionTimeoutMs);
    planned = await ask(true);
  }
  if (!planned.ok) return planned;
  if (planned.value.kind !== 'memberPlan') return unexpectedReply('changeMembers', planned.value);
  if (plan) return accepted(planView(ports, planned.value.plan, null));
  const { node: self } = ports.nodeApi.status();
  // This node would be shut out before the leader's answer arrives. After `noLeader` a client asks its next node.
  if (order.name === self && order.kind !== 'update') {
    const others = ports.nodes().flatMap(({ name, httpUrl }) => (name === self ? [] : httpUrl));
    return refused(
      'noLeader',
      `Nothing was changed: ask another node than ${self}, such as ${others.join(' or ')}.`,
    );
  }
  const changed = await ask(false);
  if (!changed.ok) return changed;
  if (changed.value.kind !== 'committed') return unexpectedReply('changeMembers', changed.value);
  return accepted(planView(ports, planned.value.plan, changed.value.index));
}

export const memberAdd = serveBody(ENDPOINTS.memberAdd, ({ body, by, ports }) => {
  const { name, site, siteKind, httpUrl, plan, allowOneSite, ...addresses } = body;
  const place = { name: nodeName(name), site: siteName(site), siteKind };
  return changeMembers(ports, { kind: 'add', ...place, httpUrl, addresses }, { plan, allowOneSite }, by);
});

export const memberRemove = serveBody(ENDPOINTS.memberRemove, ({ parameters, body, by, ports }) =>
  changeMembers(ports, { kind: 'remove', name: nodeName(parameters.name) }, body, by),
);

const readdress = (kind: 'replace' | 'update') =>
  serveBody(
    ENDPOINTS[kind === 'replace' ? 'memberReplace' : 'memberUpdate'],
    ({ parameters, body, by, ports }) => {
      const { httpUrl, plan, allowOneSite, ...addresses } = body;
      const order = { kind, name: nodeName(parameters.name), httpUrl, addresses };
      return changeMembers(ports, order, { plan, allowOneSite }, by);
    },
  );

export const memberReplace = readdress('replace');
export const memberUpdate = readdress('update');
