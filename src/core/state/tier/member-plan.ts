/** Turns an operator's request to add, remove, replace or update a node into the next list of members, or refuses it. */
import { z } from 'zod';
import { commandLine } from '../../primitives/command-line.ts';
import type { NodeName, SiteName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import {
  foundingMemberSchema,
  type MetadataState,
  memberAddressesSchema,
  type Site,
  siteSchema,
  type TierMember,
  tierMemberSchema,
} from '../state.ts';
import { nodeNameSchema, type Replicated } from '../state-parts.ts';
import { patched } from './patches.ts';

/** Addresses that are left out stay as they are. */
const addressPatchShape = {
  name: nodeNameSchema,
  httpUrl: foundingMemberSchema.shape.httpUrl.optional(),
  addresses: memberAddressesSchema.partial(),
};

export const memberOrderSchema = z.discriminatedUnion('kind', [
  foundingMemberSchema.extend({
    kind: z.literal('add'),
    addresses: memberAddressesSchema,
    /** Needed for a site that the tier does not have yet. */
    siteKind: siteSchema.shape.kind.optional(),
  }),
  z.strictObject({ kind: z.literal('remove'), name: nodeNameSchema }),
  /** A new machine with an empty data directory takes over the name. */
  z.strictObject({ kind: z.literal('replace'), ...addressPatchShape }),
  /** The node keeps its data directory, and is reached at other addresses. */
  z.strictObject({ kind: z.literal('update'), ...addressPatchShape }),
]);
export type MemberOrder = Replicated<typeof memberOrderSchema>;

export const memberRequestShape = {
  order: memberOrderSchema,
  /** The nodes in the configuration file of the node that was asked. They supply addresses that the state lacks. */
  configured: z.array(tierMemberSchema).max(LIMITS.tierMembers),
  /** Accepts that one site holds the majority afterwards. */
  allowOneSite: z.boolean(),
};
type MemberRequest = Replicated<z.ZodObject<typeof memberRequestShape>>;

export type MemberPlan = {
  readonly members: readonly TierMember[];
  readonly newSite?: Site;
  readonly detail: string;
  readonly warnings: readonly string[];
};

type Step = Omit<MemberPlan, 'warnings'>;

/** What only the leader knows. `up` are the nodes that follow it, and itself. `index` is that of the next log entry. */
export type LeaderView = { readonly up: readonly NodeName[]; readonly index: number };

const votersOf = (members: readonly TierMember[]): TierMember[] =>
  members.filter(({ isLearner }) => !isLearner);
const namesOf = (members: readonly TierMember[]): string => members.map(({ name }) => name).join(', ');

const isMajority = (nodes: readonly TierMember[], counts: (node: TierMember) => boolean): boolean =>
  nodes.filter(counts).length * 2 > nodes.length;

/** The site that holds a majority of these nodes by itself, if any. */
const siteWithMajority = (nodes: readonly TierMember[]): SiteName | null =>
  nodes.find(({ site }) => isMajority(nodes, (other) => other.site === site))?.site ?? null;

/** One learner at a time, so that the checks of a change know the voters that it ends with. */
function checkNoLearner(members: readonly TierMember[], except: NodeName): Result<null> {
  const learner = members.find(({ name, isLearner }) => isLearner && name !== except);
  if (learner === undefined) return accepted(null);
  const remove = commandLine('member remove', [learner.name]);
  return refused(
    'busy',
    `${learner.name} does not vote yet. Start it and let it catch up, or run \`${remove}\`.`,
  );
}

function addition(
  { sites }: MetadataState,
  members: readonly TierMember[],
  { name, site, siteKind, httpUrl, addresses }: Extract<MemberOrder, { kind: 'add' }>,
  sinceIndex: number,
): Result<Step> {
  if (members.some((member) => member.name === name)) {
    const replace = commandLine('member replace', [name]);
    return refused(
      'duplicateName',
      `${name} is a node already. To give it a new machine, run \`${replace}\`.`,
    );
  }
  if (members.length >= LIMITS.voters)
    return refused('limitReached', `A tier has at most ${LIMITS.voters} nodes. Remove one first.`);
  const known = sites.get(site);
  if (known === undefined && siteKind === undefined) {
    const why = `The tier has no site ${site}. To add it, also give its kind: idc or witness.`;
    return refused('unknownSite', why, { field: 'site', expected: [...sites.keys()].join(', ') });
  }
  if (known !== undefined && (siteKind ?? known.kind) !== known.kind)
    return refused('invalidRequest', `${site} is a site of the kind ${known.kind}.`, { field: 'siteKind' });
  if (known === undefined && sites.size >= LIMITS.tierMembers)
    return refused('limitReached', `A tier has at most ${LIMITS.tierMembers} sites.`, { field: 'site' });
  return accepted({
    members: [...members, { name, site, httpUrl, addresses, isLearner: true, sinceIndex }],
    ...(known === undefined && siteKind !== undefined && { newSite: { name: site, kind: siteKind } }),
    detail: `add ${name} (${site}) at ${addresses.peer}`,
  });
}

function change(
  members: readonly TierMember[],
  order: Exclude<MemberOrder, { kind: 'add' }>,
  sinceIndex: number,
): Result<Step> {
  const { name } = order;
  const member = members.find((one) => one.name === name);
  if (member === undefined)
    return refused('invalidRequest', `${name} is not a node of this tier.`, {
      field: 'name',
      expected: namesOf(members),
    });
  if (order.kind === 'remove')
    return accepted({ members: members.filter((one) => one !== member), detail: `remove ${name}` });
  const peer = order.addresses.peer ?? member.addresses?.peer;
  if (peer === undefined)
    return refused('invalidRequest', `The peer address of ${name} is not known; give it.`, { field: 'peer' });
  const next: TierMember = {
    ...member,
    httpUrl: order.httpUrl ?? member.httpUrl,
    addresses: patched({ ...member.addresses, peer }, order.addresses),
    ...(order.kind === 'replace' && { isLearner: true, sinceIndex }),
  };
  const what = order.kind === 'replace' ? `replace ${name} by a new machine` : `reach ${name}`;
  return accepted({
    members: members.map((one) => (one === member ? next : one)),
    detail: `${what} at ${peer}`,
  });
}

const addressesOf = ({ httpUrl, addresses }: TierMember): string[] =>
  [httpUrl, ...Object.values(addresses ?? {})].flatMap((address) => address?.toLowerCase() ?? []);

function checkAddresses(members: readonly TierMember[], name: NodeName): Result<null> {
  const own = members.filter((member) => member.name === name).flatMap(addressesOf);
  for (const other of members) {
    const taken = addressesOf(other).find((address) => other.name !== name && own.includes(address));
    if (taken !== undefined) return refused('duplicateName', `${taken} is an address of ${other.name}.`);
  }
  return accepted(null);
}

/**
 * Refuses to replace a node that runs at the very address of its replacement. That node is usually the replacement
 * itself, after the command was repeated, and it would exit and refuse to start again.
 */
function checkNotRunning(
  before: readonly TierMember[],
  after: readonly TierMember[],
  name: NodeName,
  up: readonly NodeName[],
): Result<null> {
  const peerIn = (members: readonly TierMember[]): string | undefined =>
    members.find((member) => member.name === name)?.addresses?.peer.toLowerCase();
  const peer = peerIn(after);
  if (!up.includes(name) || peer !== peerIn(before)) return accepted(null);
  return refused(
    'duplicateName',
    `Nothing was changed, because ${name} runs at ${peer} already, and has the tier's log. To give it an empty data directory, stop it first.`,
    { field: 'peer' },
  );
}

function checkMajority(after: readonly TierMember[], up: readonly NodeName[]): Result<null> {
  const voters = votersOf(after);
  if (voters.length === 0)
    return refused(
      'majorityAtRisk',
      'That is the only voter. Add another node first, and then remove this one.',
    );
  if (isMajority(voters, ({ name }) => up.includes(name))) return accepted(null);
  const down = voters.filter(({ name }) => !up.includes(name));
  return refused(
    'majorityAtRisk',
    `The voters would be ${namesOf(voters)}, and without ${namesOf(down)} they have no majority. Start or replace ${namesOf(down)} first.`,
  );
}

/** Learners count here, because they become voters without a further request. */
function checkSites(before: readonly TierMember[], after: readonly TierMember[]): Result<null> {
  const site = siteWithMajority(after);
  if (site === null || site === siteWithMajority(before) || site === siteWithMajority(votersOf(before)))
    return accepted(null);
  return refused(
    'majorityAtRisk',
    `${site} would hold the majority of ${namesOf(after)}, so that nothing fails over when ${site} is lost. Add a node at another site first, or accept that with --allow-one-site.`,
    { field: 'allowOneSite' },
  );
}

function warningsOf(after: readonly TierMember[]): string[] {
  const sites = [...new Set(after.map(({ site }) => site))];
  const vital = sites.filter((site) => !isMajority(after, (one) => one.site !== site));
  return [
    ...(after.length % 2 === 0
      ? [`${after.length} nodes survive no more failures than ${after.length - 1}.`]
      : []),
    ...(vital.length > 0 ? [`The tier has no majority without ${vital.join(' or ')}.`] : []),
  ];
}

export function planMemberChange(
  state: MetadataState,
  { order, configured, allowOneSite }: MemberRequest,
  { up, index }: LeaderView,
): Result<MemberPlan> {
  const before = [...state.members.values()].map((member): TierMember => {
    const { httpUrl, addresses } = configured.find(({ name }) => name === member.name) ?? member;
    const isKnown = member.addresses !== undefined || addresses === undefined;
    return { ...member, ...(!isKnown && { httpUrl, addresses }), sinceIndex: member.sinceIndex ?? 0 };
  });
  const step = order.kind === 'add' ? addition(state, before, order, index) : change(before, order, index);
  if (!step.ok) return step;
  const after = step.value.members;
  const checks = [
    order.kind === 'add' || order.kind === 'replace' ? checkNoLearner(before, order.name) : accepted(null),
    checkAddresses(after, order.name),
    checkMajority(after, up),
    allowOneSite ? accepted(null) : checkSites(before, after),
    order.kind === 'replace' ? checkNotRunning(before, after, order.name, up) : accepted(null),
  ];
  for (const checked of checks) if (!checked.ok) return checked;
  return accepted({ ...step.value, warnings: warningsOf(after) });
}

/** The members once the learner votes. */
export const planPromotion = ({ members }: MetadataState, learner: NodeName): Step => ({
  members: [...members.values()].map((one) =>
    one.name === learner ? patched(one, { isLearner: null }) : one,
  ),
  detail: `${learner} has caught up, and votes`,
});
