/**
 * The context that the steps of one adoption share, and the ports through which they reach the Sentinels and the pollux
 * leader.
 */

import type { AdoptionAnswer } from '../../contract/adoption.ts';
import type { ClientReply, GroupDeclaration, GroupPlan } from '../leader/requests.ts';
import type { NodeApi } from '../node/node-api.ts';
import type { TimerPort } from '../node/ports.ts';
import { InvariantError, must } from '../primitives/assert.ts';
import { type GroupKey, replicaId, type SiteName } from '../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { GroupAccess } from '../state/groups/access-state.ts';
import { type GroupSettings, settingsOf } from '../state/groups/settings.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { SentinelPort } from './sentinel-port.ts';
import {
  type AdoptionFinding,
  type Placed,
  type Places,
  placeOf,
  type SentinelSurvey,
  slavesIn,
} from './survey.ts';

/** The settings that the operator chooses for an adopted group. The servers are discovered instead. */
export type AdoptionTerms = Omit<GroupDeclaration, 'kind' | 'replicas' | 'preferredMaster'>;

export type FoundServer = {
  readonly address: string;
  /** Redis' `replica-priority`; 0 means never promoted. */
  readonly priority: number;
};

type PlacedServer = Placed & FoundServer;

/**
 * The priority of the least preferred server. It does not forbid a promotion; the server's own `replica-priority 0`
 * does that.
 */
const LAST_CHOICE = 1_000;

/**
 * Gives each server its IDC. Refuses with `notPlaced`, listing all servers without one; `waysOut` returns the advice
 * that the refusal ends with.
 */
export function placeServers(
  servers: readonly FoundServer[],
  places: Places,
  waysOut: (astray: readonly string[]) => string,
): Result<readonly PlacedServer[]> {
  const placed: PlacedServer[] = [];
  const astray: string[] = [];
  for (const server of servers) {
    const place = placeOf(places, server.address);
    if (place === null) astray.push(server.address);
    else placed.push({ ...server, ...place });
  }
  if (astray.length === 0) return accepted(placed);
  return refused('notPlaced', `No address range of this node has ${astray.join(', ')}. ${waysOut(astray)}`, {
    field: 'sites',
    expected: 'an IDC for each server',
  });
}

/** The declaration of a group whose servers are known by address only. The first of them is the master now. */
export const declarationOf = (
  terms: AdoptionTerms,
  servers: readonly (FoundServer & { readonly site: SiteName })[],
): GroupDeclaration => ({
  ...terms,
  kind: 'redis',
  replicas: servers.map(({ address, site, priority }, position) => ({
    id: replicaId(`${terms.name}-${position + 1}`),
    site,
    endpoints: { client: address, replication: address, announced: null },
    priority: priority === 0 ? LAST_CHOICE : Math.min(priority, LAST_CHOICE),
  })),
  preferredMaster: null,
});

/** The settings that the operator gave explicitly. `terms.ts` fills in the rest. */
type GivenTerms = Pick<AdoptionTerms, 'cluster' | 'watchOnly'> & {
  readonly [Name in keyof GroupSettings | 'name' | 'owner' | 'labels']?: AdoptionTerms[Name] | undefined;
};

export type AdoptionOrder = {
  /** One of the Sentinels that watch the master. */
  readonly sentinel: string;
  /** The master's name at that Sentinel. */
  readonly master: string;
  readonly terms: GivenTerms;
  readonly said: ReadonlyMap<string, SiteName>;
  /** Encrypts the login and TLS settings that the operator gave. The key depends on the group's name. */
  readonly accessFor?: ((group: GroupKey) => GroupAccess) | undefined;
  readonly alignSettings?: boolean | undefined;
  readonly planOnly: boolean;
  readonly by: string;
};

/** One setting of the Sentinels, and what replaces it under pollux. */
export type SentinelSetting = AdoptionAnswer['settings'][number];

export type Adoption = Readonly<AdoptionAnswer>;

export type AdoptionReply =
  | {
      readonly kind: 'plan';
      readonly adoption: Adoption;
      readonly fit: boolean;
      /** The preflight's plan for the servers. Null for a watch-only adoption, which changes no server. */
      readonly plan: GroupPlan | null;
    }
  | { readonly kind: 'committed'; readonly adoption: Adoption; readonly index: number };

export type AdoptionPorts = {
  readonly sentinels: SentinelPort;
  readonly nodeApi: Pick<NodeApi, 'state' | 'submit'>;
  readonly timers: TimerPort;
  readonly idcOfAddress: Places['idcOfAddress'];
};

/** The context of one adoption. `watched` is the existing group, if it was watch-only so far. */
export type AdoptionContext = {
  readonly order: AdoptionOrder;
  readonly ports: AdoptionPorts;
  readonly declaration: GroupDeclaration;
  readonly watched: BrokerGroup | null;
  readonly adoption: Adoption;
};

export const serversOf = (survey: SentinelSurvey): readonly FoundServer[] => {
  const { address } = must(survey.seen[0], 'a survey begins with the Sentinel that was named');
  return [{ address, priority: 100 }, ...slavesIn(survey).filter((slave) => slave.address !== address)];
};

export const forbids = ({ forbids: what }: AdoptionFinding, watchOnly: boolean): boolean =>
  what === 'everything' || (what === 'takeover' && !watchOnly);

export const forbiddenBy = (findings: readonly AdoptionFinding[]) =>
  refused(
    'preflightFailed',
    `${findings.map(({ message }) => message).join(' ')} Nothing was changed; look again with --plan.`,
    { field: 'master' },
  );

/** The settings with which a watch-only group is taken over from its Sentinels. */
const takeoverTerms = ({ owner, labels, fromSentinels, access, ...declaration }: GroupDeclaration) =>
  fromSentinels && {
    terms: { ...settingsOf(declaration), owner, labels, fromSentinels, ...(access && { access }) },
  };

export const ask = (
  { order: { by, alignSettings }, ports, declaration, watched }: AdoptionContext,
  how: { readonly planOnly: boolean; readonly proveWritable: boolean },
): Promise<ClientReply> =>
  watched === null
    ? ports.nodeApi.submit({
        type: 'addGroup',
        declaration,
        ...how,
        ...(alignSettings && { alignSettings }),
        by,
      })
    : ports.nodeApi.submit({
        type: 'takeGroup',
        group: watched.key,
        ...takeoverTerms(declaration),
        preferredMaster: null,
        ...how,
        ...(alignSettings && { alignSettings }),
        by,
      });

export function unexpected(kind: string): never {
  throw new InvariantError(`an adoption was answered with ${kind}`);
}

export async function committed(course: AdoptionContext): Promise<Result<AdoptionReply>> {
  const reply = await ask(course, { planOnly: false, proveWritable: false });
  if (!reply.ok) return reply;
  if (reply.value.kind !== 'committed') return unexpected(reply.value.kind);
  return accepted({ kind: 'committed', adoption: course.adoption, index: reply.value.index });
}

export const pause = ({ ports: { timers } }: AdoptionContext, delayMs: number): Promise<void> =>
  new Promise((resolve) => {
    timers.after(delayMs, resolve);
  });
