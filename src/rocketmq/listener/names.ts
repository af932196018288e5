/**
 * Reads the fields of requests, which are all text. RocketMQ's own servers accept any name and address. This
 * listener refuses those that would be unsafe in a terminal, a path or a key.
 */
import {
  type ClusterName,
  clusterName,
  type GroupName,
  groupName,
  NAME_PATTERN,
  type SiteName,
  siteName,
} from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { Fields } from '../wire/remoting-command.ts';
import type { RemotingCall } from './command.ts';

function name(field: string, value: string): Result<string> {
  if (value.length <= LIMITS.nameCharacters && NAME_PATTERN.test(value)) return accepted(value);
  return refused(
    'invalidRequest',
    `${field} ${JSON.stringify(value.slice(0, LIMITS.nameCharacters))} is no name: ` +
      `1 to ${LIMITS.nameCharacters} letters, digits and any of % | _ . : @ + = - are.`,
    { field },
  );
}

const ADDRESS = /^[^\s/@]+:\d{1,5}$/;

export function addressIn(field: string, value: string): Result<string> {
  const port = Number(value.slice(value.lastIndexOf(':') + 1));
  if (value.length <= LIMITS.opaqueCharacters && ADDRESS.test(value) && port >= 1 && port <= 65_535)
    return accepted(value);
  return refused(
    'invalidRequest',
    `${field} ${JSON.stringify(value.slice(0, LIMITS.nameCharacters))} is no address: host:port is one.`,
    { field },
  );
}

const HOST = /^[^\s/@:]+$/;

/**
 * Validates the address in a registration. A name server only passes addresses on, so a host without a port is accepted
 * too. No node connects to such an address.
 */
export const registeredAddressIn = (field: string, value: string): Result<string> =>
  value.length <= LIMITS.opaqueCharacters && HOST.test(value) ? accepted(value) : addressIn(field, value);

export type SetNames = { readonly cluster: ClusterName; readonly name: GroupName };

/** The names of a broker set, as most requests of brokers carry them. */
export function setNames(clusterText: string, brokerName: string): Result<SetNames> {
  const cluster = name('clusterName', clusterText);
  if (!cluster.ok) return cluster;
  const group = name('brokerName', brokerName);
  if (!group.ok) return group;
  return accepted({ cluster: clusterName(cluster.value), name: groupName(group.value) });
}

export function brokerNameIn(brokerName: string): Result<GroupName> {
  const group = name('brokerName', brokerName);
  return group.ok ? accepted(groupName(group.value)) : group;
}

/** Brokers may give a topic any name; only its length is checked. */
export const topicIn = (topic: string): Result<string> =>
  topic !== '' && topic.length <= LIMITS.rocketmqTopicCharacters
    ? accepted(topic)
    : refused('invalidRequest', `topic is a text of 1 to ${LIMITS.rocketmqTopicCharacters} characters.`, {
        field: 'topic',
      });

const WHOLE = /^-?\d{1,19}$/;

/** Reads a header field as an integer. Null if the field is missing or no whole number. */
export function wholeIn(fields: Fields, name: string): number | null {
  const text = fields.get(name)?.trim();
  if (text === undefined || !WHOLE.test(text)) return null;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : null;
}

/** The largest signed number of 64 bits. */
const LARGEST_OFFSET = 2n ** 63n - 1n;

export function offsetIn(fields: Fields, name: string): bigint | null {
  const text = fields.get(name)?.trim();
  if (text === undefined || !WHOLE.test(text)) return null;
  const offset = BigInt(text);
  return offset >= 0n && offset <= LARGEST_OFFSET ? offset : null;
}

/** A broker's heartbeat timeout. A missing or impossible value counts as the default. */
export function timeoutIn(fields: Fields, name: string, defaultMs: number): number {
  const namedMs = wholeIn(fields, name) ?? 0;
  return namedMs > 0 ? namedMs : defaultMs;
}

/** Reads a boolean header field. As in Java, anything but `true` is false. Null if the field is missing. */
export function flagIn(fields: Fields, name: string): boolean | null {
  const text = fields.get(name);
  return text === undefined ? null : text.trim().toLowerCase() === 'true';
}

export const textIn = (fields: Fields, name: string): string => fields.get(name) ?? '';

const ZONE_NAME = '__ZONE_NAME';
const ZONE_MODE = '__ZONE_MODE';
export const ZONE_FIELDS: readonly string[] = [ZONE_NAME, ZONE_MODE];
const MOST_ZONE_CHARACTERS = 255;

type Zone = {
  readonly name: string | null;
  /** The client wants routes to its own zone only. */
  readonly isStrict: boolean;
};

/** Reads the sender's zone, which every request of RocketMQ 5 may carry in two extra header fields. */
export function zoneIn(fields: Fields): Zone {
  const name = fields.get(ZONE_NAME)?.trim() ?? '';
  return {
    name: name === '' || name.length > MOST_ZONE_CHARACTERS ? null : name,
    isStrict: fields.get(ZONE_MODE)?.toLowerCase() === 'true',
  };
}

/** The IDC with the zone's name, or null. As on stock servers case does not matter, but an exact match wins. */
function idcOfZone(state: MetadataState, zone: string): SiteName | null {
  const named = state.sites.get(siteName(zone));
  if (named !== undefined) return named.kind === 'idc' ? named.name : null;
  const lower = zone.toLowerCase();
  for (const { name, kind } of state.sites.values()) {
    if (kind === 'idc' && name.toLowerCase() === lower) return name;
  }
  return null;
}

/**
 * The IDC of a broker or client. The zone that it sends takes precedence. For RocketMQ 4 and clients without a zone,
 * the IDC comes from the node's address ranges (`byAddress`). Null if there is none, as at the witness site.
 */
export function requesterSite(
  state: MetadataState,
  zone: string | null,
  byAddress: SiteName | null,
): SiteName | null {
  const named = zone === null ? null : idcOfZone(state, zone);
  if (named !== null) return named;
  return byAddress !== null && state.sites.get(byAddress)?.kind === 'idc' ? byAddress : null;
}

/** The IDC of a broker. Its registered address takes precedence over the address that it connects from. */
export function brokerSite({ listener, channel, request }: RemotingCall, address: string): SiteName | null {
  const own = listener.idcOfAddress(address.replace(/:\d+$/, ''));
  return requesterSite(listener.nodeApi.state(), zoneIn(request.fields).name, own ?? channel.siteByAddress);
}
