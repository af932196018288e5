/**
 * Asks every Sentinel that monitors a master for its view, and reports what the operator must know before a
 * takeover. The survey starts at the Sentinel that the operator named, and continues with every Sentinel that
 * any of them knows. One that is overlooked would keep controlling the master.
 */

import type { AdoptionAnswer } from '../../contract/adoption.ts';
import { splitAddress } from '../primitives/address.ts';
import { optionsText } from '../primitives/command-line.ts';
import type { SiteName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import {
  type MasterSeen,
  quoted,
  type SentinelPort,
  type SentinelSeen,
  type ServerIds,
  type SlaveSeen,
} from './sentinel-port.ts';

/** A Sentinel that others know to watch the master, and that could not be asked. */
type UnheardSentinel = { readonly id: string; readonly address: string; readonly why: string };

export type SentinelSurvey = {
  readonly master: string;
  /** The first entry is from the Sentinel that the operator named. */
  readonly seen: readonly MasterSeen[];
  readonly unheard: readonly UnheardSentinel[];
};

/**
 * The maximum number of rounds of asking newly discovered Sentinels. They discover each other within seconds, so one
 * round normally finds them all.
 */
const MOST_ROUNDS = 4;

export async function surveyMaster(
  port: SentinelPort,
  sentinel: string,
  master: string,
): Promise<Result<SentinelSurvey>> {
  const first = await port.look(sentinel, master);
  if (!first.ok) return first;
  const seen: MasterSeen[] = [first.value];
  const unheard: UnheardSentinel[] = [];
  const visited = new Set([sentinel, first.value.sentinel.address]);
  for (let round = 0; ; round += 1) {
    const next = unvisited(seen, visited);
    if (next.length === 0) return accepted({ master, seen, unheard });
    if (round >= MOST_ROUNDS) {
      const why = `The Sentinels of ${master} have not all discovered each other yet; wait until they have, and try again.`;
      return refused('busy', why, { field: 'master' });
    }
    if (seen.length + unheard.length + next.length > LIMITS.sentinelsPerMaster) {
      const why = `More than ${LIMITS.sentinelsPerMaster} Sentinels watch ${master}.`;
      return refused('limitReached', why, { field: 'master' });
    }
    for (const { address } of next) visited.add(address);
    const looks = await Promise.all(next.map(({ address }) => port.look(address, master)));
    for (const [at, looked] of looks.entries()) {
      const expected = next[at];
      if (expected === undefined) continue;
      const found = heard(expected, looked);
      if (found === null) continue;
      if ('why' in found) unheard.push(found);
      else seen.push(found);
    }
  }
}

/**
 * Gives each server one address, although some Sentinels or slaves may know it by host name and others by IP
 * address. Addresses with the same run id are one server, and a slave with the master's replication id
 * follows that master. The addresses in `preferred` win, then those of the Sentinel that the operator named.
 */
export async function withOneAddressEach(
  port: SentinelPort,
  survey: SentinelSurvey,
  preferred: readonly string[],
): Promise<SentinelSurvey> {
  const told = [...survey.seen, ...slavesIn(survey)].map(({ address }) => address);
  const addresses = [...new Set([...preferred, ...told])].slice(0, LIMITS.slavesPerMaster);
  const answers = await Promise.all(
    addresses.map(async (address) => [address, await port.idsOf(address)] as const),
  );
  const ids = new Map(answers.flatMap(([address, answer]) => (answer.ok ? [[address, answer.value]] : [])));
  const share = (id: keyof ServerIds, one: string, other: string): boolean =>
    ids.has(one) && ids.get(one)?.[id] === ids.get(other)?.[id];
  const chosen = (address: string): string =>
    addresses.find((other) => share('incarnation', address, other)) ?? address;
  const seen = survey.seen.map((one) => {
    const master = chosen(one.address);
    const slaves = one.slaves.map((slave) => {
      // The slave of a slave has the same replication id. Preflight finds such a chain under any name.
      const isOtherName = !ids.has(slave.follows ?? '') && share('lineage', slave.address, master);
      const follows = isOtherName ? master : slave.follows && chosen(slave.follows);
      return { ...slave, address: chosen(slave.address), follows };
    });
    return { ...one, address: master, slaves };
  });
  return { ...survey, seen };
}

function unvisited(seen: readonly MasterSeen[], visited: ReadonlySet<string>): readonly SentinelSeen[] {
  const known = new Set(seen.map(({ sentinel }) => sentinel.id));
  const next = new Map<string, SentinelSeen>();
  for (const other of seen.flatMap(({ others }) => others)) {
    if (!known.has(other.id) && !visited.has(other.address)) next.set(other.address, other);
  }
  return [...next.values()];
}

/**
 * A Sentinel's view of the master, or the reason why it could not be read. Null if it no longer monitors the master.
 */
function heard(expected: SentinelSeen, looked: Result<MasterSeen>): MasterSeen | UnheardSentinel | null {
  const { id, address } = expected;
  if (!looked.ok)
    return looked.refusal.code === 'unknownMaster' ? null : { id, address, why: looked.refusal.message };
  if (looked.value.sentinel.id === id) return looked.value;
  const why = `Sentinel ${looked.value.sentinel.id} answers there, not ${id}.`;
  return { id, address, why };
}

/**
 * Gives the IDC of an undeclared server: from the operator's `--site` options, or else from the node's
 * address ranges.
 */
export type Places = {
  /** The IDCs from the operator's `--site` options, by `host:port` or by the host alone. */
  readonly said: ReadonlyMap<string, SiteName>;
  readonly idcOfAddress: (host: string) => SiteName | null;
};

export type Placed = { readonly site: SiteName; readonly placedBy: 'site' | 'addressRange' };

export function placeOf({ said, idcOfAddress }: Places, address: string): Placed | null {
  const { host } = splitAddress(address);
  const site = said.get(address) ?? said.get(host) ?? said.get(`[${host}]`);
  if (site !== undefined) return { site, placedBy: 'site' };
  const found = idcOfAddress(host);
  return found === null ? null : { site: found, placedBy: 'addressRange' };
}

/** Whether this is a loopback address. Other hosts cannot use one, because it means a different server on each. */
export const isLoopback = (address: string): boolean => {
  const host = splitAddress(address).host.toLowerCase();
  return /^(?:127\.|0\.0\.0\.0$)/.test(host) || ['::1', '::', 'localhost'].includes(host);
};

/** What an operator has to know of a master before it is taken over from its Sentinels. */
export type AdoptionFinding = AdoptionAnswer['findings'][number];

const finding = (forbids: AdoptionFinding['forbids'], code: string, message: string): AdoptionFinding => ({
  code,
  message,
  forbids,
});

/** Sentinel's flags for a master or slave that is being failed over or reconfigured. */
const IN_FAILOVER = ['o_down', 'failover_in_progress', 'force_failover'];
const IN_TURN = ['promoted', 'reconf_sent', 'reconf_inprog'];
const DOWN = ['s_down', 'disconnected', 'master_down'];

const flagsAmong = (flags: readonly string[], wanted: readonly string[]): readonly string[] =>
  flags.filter((flag) => wanted.includes(flag));

/** Every slave that any Sentinel knows. If several know a slave, the first one's view is used. */
export function slavesIn({ seen }: SentinelSurvey): readonly SlaveSeen[] {
  const slaves = new Map<string, SlaveSeen>();
  for (const slave of seen.flatMap((one) => one.slaves)) {
    if (!slaves.has(slave.address)) slaves.set(slave.address, slave);
  }
  return [...slaves.values()];
}

export function judgeSurvey(survey: SentinelSurvey, places: Places): readonly AdoptionFinding[] {
  const slaves = slavesIn(survey);
  const [first] = survey.seen;
  const addresses = [
    ...(first === undefined ? [] : [first.address]),
    ...slaves.map(({ address }) => address),
  ];
  return [
    ...disagreement(survey),
    ...survey.seen.flatMap((one) => masterFindings(survey.master, one)),
    ...survey.unheard.map(({ address, why }) =>
      finding(
        'takeover',
        'sentinelUnheard',
        `Sentinel ${address} watches ${survey.master}, but cannot be told to stop: ${why} Bring it back; if it is gone for good, SENTINEL RESET ${quoted(survey.master)} on the others makes them forget it.`,
      ),
    ),
    ...slaves.flatMap((slave) => slaveFindings(survey, slave)),
    ...addresses.flatMap((address) => loopbackFindings(address, places)),
    ...crowd(addresses),
  ];
}

function disagreement({ master, seen }: SentinelSurvey): readonly AdoptionFinding[] {
  if (new Set(seen.map(({ address }) => address)).size < 2) return [];
  const words = seen.map(({ sentinel, address }) => `${sentinel.address} says ${address}`).join(', ');
  return [
    finding(
      'everything',
      'sentinelsDisagree',
      `The Sentinels differ on who is master of ${master}: ${words}.`,
    ),
  ];
}

function masterFindings(
  master: string,
  { sentinel, address, flags, slaves }: MasterSeen,
): readonly AdoptionFinding[] {
  const says = `Sentinel ${sentinel.address} says of ${master}`;
  const moving = flagsAmong(flags, IN_FAILOVER);
  const turning = slaves.filter((slave) => flagsAmong(slave.flags, IN_TURN).length > 0);
  if (moving.length > 0 || turning.length > 0) {
    const what = [...moving, ...turning.map((slave) => `${slave.address} ${slave.flags.join(',')}`)].join(
      ', ',
    );
    const message = `${says}: ${what}. It is being failed over; wait until that is done.`;
    return [finding('everything', 'failoverUnderWay', message)];
  }
  const down = flagsAmong(flags, DOWN);
  if (down.length === 0) return [];
  return [finding('takeover', 'masterDown', `${says} at ${address}: ${down.join(', ')}.`)];
}

function slaveFindings({ master, seen }: SentinelSurvey, slave: SlaveSeen): readonly AdoptionFinding[] {
  const { address } = slave;
  const findings: AdoptionFinding[] = [];
  const words = seen.flatMap((one) => one.slaves.filter((other) => other.address === address));
  const down = flagsAmong([...new Set(words.flatMap(({ flags }) => flags))], [...DOWN, 'o_down']);
  const forget = `SENTINEL RESET ${quoted(master)} on every Sentinel makes them forget it`;
  if (down.length > 0) {
    const message = `Slave ${address} is ${down.join(', ')}. Start it; if it is gone for good, ${forget}.`;
    findings.push(finding('takeover', 'slaveDown', message));
  } else if (words.some(({ linkUp }) => !linkUp)) {
    findings.push(finding('nothing', 'slaveLinkDown', `Slave ${address} has no link to its master now.`));
  }
  const masters = new Set(seen.map((one) => one.address));
  const elsewhere = words.find(({ follows }) => follows !== null && !masters.has(follows))?.follows;
  if (elsewhere !== undefined) {
    const message = `Slave ${address} follows ${elsewhere}; if it belongs elsewhere, ${forget}.`;
    findings.push(finding('takeover', 'slaveElsewhere', message));
  }
  if (words.length < seen.length) {
    const message = `Slave ${address} is known to ${words.length} of ${seen.length} Sentinels.`;
    findings.push(finding('nothing', 'slaveUnknownToSome', message));
  }
  if (slave.priority === 0) {
    const message = `Slave ${address} has replica-priority 0: Sentinels never promote it, and pollux does so only at an operator's request.`;
    findings.push(finding('nothing', 'neverPromoted', message));
  }
  return findings;
}

function loopbackFindings(address: string, places: Places): readonly AdoptionFinding[] {
  if (!isLoopback(address)) return [];
  if (placeOf(places, address)?.placedBy === 'site') return [];
  const message = `${address} is announced, but a loopback address means a different server on every host. Set replica-announce-ip there; if all nodes run on its host, say so with ${optionsText({ site: `${address}=IDC` })}.`;
  return [finding('everything', 'loopback', message)];
}

function crowd(addresses: readonly string[]): readonly AdoptionFinding[] {
  const most = LIMITS.replicasPerGroup;
  if (addresses.length <= most) return [];
  return [
    finding('everything', 'tooManyServers', `${addresses.length} servers; a group has ${most} at most.`),
  ];
}
