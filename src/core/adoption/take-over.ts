/**
 * The takeover itself. It surveys the Sentinels once more, sends SENTINEL REMOVE to one after the other, and
 * declares the group. After the first SENTINEL REMOVE, every refusal says what was done and how to undo it.
 */

import type { GroupDeclaration } from '../leader/requests.ts';
import { splitAddress } from '../primitives/address.ts';
import { must } from '../primitives/assert.ts';
import { commandFor, commandLine, optionsText } from '../primitives/command-line.ts';
import { type GroupName, groupKey, type SiteName, siteName } from '../primitives/identifiers.ts';
import { accepted, type Refusal, type RefusalCode, type Result, refused } from '../primitives/refusal.ts';
import { type FromSentinels, masterNameOf } from '../state/groups/from-sentinels.ts';
import { masterOf } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import {
  type Adoption,
  type AdoptionContext,
  type AdoptionOrder,
  type AdoptionPorts,
  type AdoptionReply,
  ask,
  committed,
  declarationOf,
  type FoundServer,
  forbiddenBy,
  forbids,
  pause,
  placeServers,
  serversOf,
  unexpected,
} from './course.ts';
import { type MasterSeen, quoted } from './sentinel-port.ts';
import {
  type AdoptionFinding,
  judgeSurvey,
  type Places,
  placeOf,
  type SentinelSurvey,
  surveyMaster,
  withOneAddressEach,
} from './survey.ts';
import { termsOf } from './terms.ts';

/** The command that stops a Sentinel from monitoring the master, as a line for redis-cli. */
const removal = (master: string): string => `SENTINEL REMOVE ${quoted(master)}`;

/** The redis-cli lines that make a Sentinel monitor the master again, with its current settings. */
export function putBack(
  master: string,
  { address, quorum, settings }: Pick<MasterSeen, 'address' | 'quorum' | 'settings'>,
): string[] {
  const { host, port } = splitAddress(address);
  const monitor = `SENTINEL MONITOR ${quoted(master)} ${host} ${port} ${quorum}`;
  if (settings.length === 0) return [monitor];
  const options = settings.flatMap(([option, value]) => [option, quoted(value)]);
  return [monitor, `SENTINEL SET ${quoted(master)} ${options.join(' ')}`];
}

/** Like {@link putBack}, for a group that pollux already manages. The lines name its current master. */
export function handBack(group: BrokerGroup, { name, sentinels }: FromSentinels) {
  const address = masterOf(group)?.endpoints.client;
  const linesOf = (one: (typeof sentinels)[number]): string[] =>
    address === undefined ? [] : putBack(name, { ...one, address });
  return { name, sentinels: sentinels.map((one) => ({ address: one.address, putBack: linesOf(one) })) };
}

/** A reminder for the undo commands, which lack the passwords because a Sentinel does not reveal them. */
const PASSWORDS_TOO = 'auth-user and auth-pass, where the servers ask for them, have to be set there again';

/**
 * How often a step is tried. A Sentinel disconnects within milliseconds, and pollux elects a leader within a second or
 * two.
 */
const TRIES = 20;
const BETWEEN_TRIES_MS = 250;

const addressesOf = (servers: readonly { readonly address: string }[]): string =>
  servers
    .map(({ address }) => address)
    .sort()
    .join();

/** Surveys the Sentinels again, because they may have started a failover during the preflight. */
export async function lookAgain(
  { order, ports, adoption }: AdoptionContext,
  before: SentinelSurvey,
): Promise<Result<null>> {
  const told = await surveyMaster(ports.sentinels, order.sentinel, order.master);
  if (!told.ok) return told;
  const idsOf = ({ seen }: SentinelSurvey): string =>
    seen
      .map(({ sentinel }) => sentinel.id)
      .sort()
      .join();
  const said = new Map(adoption.servers.map(({ address, site }) => [address, siteName(site)]));
  const again = await withOneAddressEach(ports.sentinels, told.value, [...said.keys()]);
  const findings = judgeSurvey(again, { said, idcOfAddress: ports.idcOfAddress });
  const forbidden = findings.filter((one) => forbids(one, false));
  if (forbidden.length > 0) return forbiddenBy(forbidden);
  const isSame =
    again.seen[0]?.address === adoption.master &&
    idsOf(again) === idsOf(before) &&
    addressesOf(serversOf(again)) === addressesOf(adoption.servers);
  if (isSame) return accepted(null);
  return refused(
    'busy',
    `The Sentinels of ${order.master} changed while the servers were being checked. Nothing was changed; try again.`,
  );
}

export async function takeOver(course: AdoptionContext): Promise<Result<AdoptionReply>> {
  const { ports, order, adoption } = course;
  const told: string[] = [];
  for (const { address } of adoption.sentinels) {
    const removed = await ports.sentinels.remove(address, order.master);
    // An error reply means that nothing was removed. Without a reply the Sentinel may have obeyed, so it
    // counts as told.
    if (removed.ok || removed.refusal.code !== 'brokerRefused') told.push(address);
    if (!removed.ok) return stopped(course, told, removed.refusal, false);
  }
  const left = await untilLetGo(course);
  if (!left.ok) return stopped(course, told, left.refusal, false);
  const reply = await declared(course);
  return reply.ok ? reply : stopped(course, told, reply.refusal, UNKNOWN.has(reply.refusal.code));
}

/**
 * Waits until no Sentinel is connected to the servers. It fails if a Sentinel unknown to the others stays
 * connected.
 */
async function untilLetGo(course: AdoptionContext): Promise<Result<null>> {
  let refusal: Refusal | null = null;
  for (let look = 0; look < TRIES; look += 1) {
    const reply = await ask(course, { planOnly: true, proveWritable: false });
    if (reply.ok && reply.value.kind !== 'plan') return unexpected(reply.value.kind);
    const servers = reply.ok && reply.value.kind === 'plan' ? reply.value.plan.servers : [];
    const watched = servers
      .filter(({ inspection }) => inspection?.watchedBySentinel === true)
      .map(({ address }) => address);
    if (reply.ok && watched.length === 0) return accepted(null);
    refusal = reply.ok ? unknownServerAt(watched) : reply.refusal;
    await pause(course, BETWEEN_TRIES_MS);
  }
  return refusal === null ? accepted(null) : { ok: false, refusal };
}

const unknownServerAt = (servers: readonly string[]): Refusal => ({
  code: 'preflightFailed',
  message: `A Sentinel that none of the others knows still watches ${servers.join(', ')}. Find it and send it SENTINEL REMOVE, or put the others back.`,
});

/** Refusals that changed nothing and are worth a retry. */
const PASSING = new Set<RefusalCode>(['noLeader', 'overloaded']);
/** Refusals after which it is unknown whether the group was declared. */
const UNKNOWN = new Set<RefusalCode>(['timedOut', 'notLeader', 'internalError']);

/**
 * Declares the group, retrying across a change of leader, because nothing protects the servers until this
 * succeeds.
 */
async function declared(course: AdoptionContext): Promise<Result<AdoptionReply>> {
  let reply = await committed(course);
  for (let turn = 0; turn < TRIES && !reply.ok; turn += 1) {
    const { code } = reply.refusal;
    if (!PASSING.has(code) && !UNKNOWN.has(code)) return reply;
    await pause(course, BETWEEN_TRIES_MS);
    const { adoption, ports } = course;
    if (isThere(course))
      return accepted({ kind: 'committed', adoption, index: ports.nodeApi.state().appliedIndex });
    if (PASSING.has(code)) reply = await committed(course);
  }
  return reply;
}

/**
 * Whether the group exists as this adoption declared it. A group declared by another request would have other
 * servers, or be watch-only.
 */
function isThere({ declaration: { cluster, name }, ports, adoption }: AdoptionContext): boolean {
  const group = ports.nodeApi.state().groups.get(groupKey(cluster, name));
  if (group === undefined || group.watchOnly) return false;
  const servers = group.replicas.map(({ endpoints }) => ({ address: endpoints.client }));
  return addressesOf(servers) === addressesOf(adoption.servers);
}

function stopped(
  { order, declaration: { cluster, name }, watched, adoption }: AdoptionContext,
  told: readonly string[],
  why: Refusal,
  isUnknown: boolean,
) {
  if (told.length === 0) return refused(why.code, `${why.message} Nothing was changed.`);
  const done = `Told to stop watching ${order.master} by then: ${told.join(', ')}.`;
  if (why.code === 'duplicateName') {
    const message = `${why.message} Somebody else has declared it meanwhile. ${done}`;
    return refused('adoptionStopped', message);
  }
  const lines = adoption.sentinels
    .filter(({ address }) => told.includes(address))
    .map(({ address, putBack: commands }) => `on ${address}: ${commands.join('; ')}`);
  const back = `To put it back, ${lines.join('. And ')}. (${PASSWORDS_TOO}.)`;
  if (!isUnknown) return refused('adoptionStopped', `${why.message} ${done} ${back}`);
  const what = watched === null ? 'it was declared' : 'pollux has taken control of it';
  const read = `\`${commandLine('group show', [name], { cluster })}\` tells whether ${what}; only if not:`;
  return refused(why.code, `${why.message} ${done} ${read} ${back}`);
}

/**
 * Builds the adoption's context from the survey: the servers, the IDC of each, and the findings. A group that
 * was watch-only keeps its declared servers.
 */
export async function courseOf(
  order: AdoptionOrder,
  ports: AdoptionPorts,
  name: GroupName,
  told: SentinelSurvey,
  unknownPeers: readonly AdoptionFinding[],
): Promise<Result<AdoptionContext>> {
  const { cluster, watchOnly } = order.terms;
  const { groups } = ports.nodeApi.state();
  const existing = groups.get(groupKey(cluster, name));
  const watched = existing?.watchOnly === true && !watchOnly ? existing : null;
  const known = (watched?.replicas ?? []).map(({ site, endpoints, priority }) => ({
    address: endpoints.client,
    site,
    priority,
    placedBy: 'declared' as const,
  }));
  const survey = await withOneAddressEach(
    ports.sentinels,
    told,
    known.map(({ address }) => address),
  );
  const places = { said: order.said, idcOfAddress: ports.idcOfAddress };
  const found = serversOf(survey);
  const placed = watched === null ? placeServers(found, places, sayWhere) : accepted(known);
  if (!placed.ok) return placed;
  const { terms, settings, findings } = termsOf({ order, name, survey, watched });
  const declaration =
    watched === null ? declarationOf(terms, placed.value) : { ...watched, ...terms, preferredMaster: null };
  const ofServers =
    watched === null
      ? [...judgeSurvey(survey, places), ...(existing === undefined ? [] : [declaredAlready(existing)])]
      : [
          ...judgeSurvey(survey, declaredPlaces(places, known)),
          ...otherServers(known, found),
          ...otherSites(watched, places),
        ];
  const adoption = {
    ...outlineOf(told, declaration, placed.value),
    master: must(found[0], 'the master is the first server').address,
    settings,
    findings: [...ofServers, ...unknownPeers, ...findings],
  };
  return accepted({ order, ports, declaration, watched, adoption });
}

const declaredAlready = ({ key, watchOnly }: BrokerGroup): AdoptionFinding => ({
  code: 'declaredAlready',
  message: watchOnly
    ? `${key} is watched already.`
    : `${key} is a broker group already; if it has the same servers, tell the Sentinels that are left SENTINEL REMOVE.`,
  forbids: 'everything',
});

const sayWhere = (astray: readonly string[]): string => {
  const options = optionsText({ site: astray.map((address) => `${address}=IDC`) });
  return `Give the IDC of each: ${options}; or add a range to addressRanges in the configuration of the nodes.`;
};

const declaredPlaces = (
  places: Places,
  placed: readonly { readonly address: string; readonly site: SiteName }[],
): Places => ({ ...places, said: new Map(placed.map(({ address, site }) => [address, site])) });

function otherServers(
  declared: readonly { readonly address: string }[],
  found: readonly FoundServer[],
): readonly AdoptionFinding[] {
  const known = declared.map(({ address }) => address).sort();
  const seen = found.map(({ address }) => address).sort();
  if (known.join() === seen.join()) return [];
  const message = `The group that is watched has ${known.join(', ')}; the Sentinels have ${seen.join(', ')}. Release it, and adopt it anew.`;
  return [{ code: 'otherServers', message, forbids: 'everything' }];
}

const otherSites = (watched: BrokerGroup, places: Places): readonly AdoptionFinding[] =>
  watched.replicas.flatMap(({ site, endpoints: { client } }) => {
    const said = placeOf(places, client);
    if (said?.placedBy !== 'site' || said.site === site) return [];
    const message = `The watched group has ${client} in ${site}, and --site says ${said.site}. First run \`${commandFor(watched, 'group release')}\`, which changes no server.`;
    return [{ code: 'optionRefused', message, forbids: 'everything' }];
  });

/**
 * Describes the adoption for the operator: the group, its servers, and the commands for each Sentinel. `survey` must
 * have the addresses as each Sentinel spells them, because a Sentinel without `resolve-hostnames` accepts no host name.
 */
function outlineOf(
  survey: SentinelSurvey,
  declaration: GroupDeclaration,
  placed: readonly { readonly placedBy: Adoption['servers'][number]['placedBy'] }[],
): Omit<Adoption, 'master' | 'settings' | 'findings'> {
  const { name, replicas, policy, onShortage, watchOnly } = declaration;
  return {
    group: name,
    masterName: masterNameOf(declaration),
    policy,
    onShortage,
    servers: replicas.map(({ id, site, endpoints }, position) => ({
      replica: id,
      address: endpoints.client,
      site,
      placedBy: must(placed[position], 'every server is placed').placedBy,
    })),
    sentinels: survey.seen.map((seen) => ({
      ...seen.sentinel,
      told: watchOnly ? [] : [removal(survey.master)],
      putBack: putBack(survey.master, seen),
    })),
  };
}
