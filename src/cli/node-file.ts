/** Writes a node's configuration file: a new one for `pollux init`, that of a machine which joins a tier, or an edited one. */
import {
  accessSync,
  chownSync,
  constants,
  existsSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { isIP } from 'node:net';
import { Document, isMap, isSeq, parseDocument } from 'yaml';
import type { MemberAnswer } from '../contract/members.ts';
import { splitAddress } from '../core/primitives/address.ts';
import { decodeText } from '../core/primitives/saved-text.ts';
import { parseSettingsText } from '../yaml/settings-text.ts';
import { MQADMIN, tlsFilesOf } from './security/files.ts';

export type NodeEntry = Pick<
  MemberAnswer,
  'name' | 'site' | 'siteKind' | 'peer' | 'httpUrl' | 'sentinel' | 'rocketmq'
>;

const FORMAT = { lineWidth: 0 } as const;

/** A node listens on its IP address. A name may resolve to a load balancer or to NAT, so it then listens on all. */
function listenAt(address: string): string {
  const { host, port } = splitAddress(address);
  return isIP(host) === 0 ? `0.0.0.0:${port}` : address;
}

function listenOf({ peer, httpUrl, sentinel, rocketmq }: NodeEntry): Record<string, string> {
  const { protocol, hostname, port } = new URL(httpUrl);
  const addresses = Object.entries({
    http: `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`,
    peer,
    sentinel,
    rocketmq,
  });
  return Object.fromEntries(
    addresses.flatMap(([key, address]) => (address === null ? [] : [[key, listenAt(address)]])),
  );
}

/** The settings `sites` and `nodes`. */
function tierOf(nodes: readonly NodeEntry[]) {
  return {
    sites: [...new Map(nodes.map(({ site: name, siteKind: kind }) => [name, { name, kind }])).values()],
    nodes: nodes
      .filter(({ peer }) => peer !== null)
      .map(({ name, site, peer, httpUrl: http, sentinel, rocketmq }) => ({
        name,
        site,
        peer,
        http,
        ...(sentinel !== null && { sentinel }),
        ...(rocketmq !== null && { rocketmq }),
      })),
  };
}

/** Sets top-level settings, with one line for each item of a list. The comments of the others stay. */
function withSettings(document: Document, settings: object): string {
  for (const [key, value] of Object.entries(settings)) {
    const node = document.createNode(value);
    if (isSeq(node)) for (const item of node.items) if (isMap(item)) item.flow = true;
    document.set(key, node);
  }
  return document.toString(FORMAT);
}

type FoundingTerms = {
  readonly tokenSha256: string;
  /** Sentinel and RocketMQ clients may connect without TLS and without a login. */
  readonly plainClients: boolean;
  readonly brokerRanges: readonly string[];
};

/**
 * Closes the operators' requests at the RocketMQ listener. Brokers and clients send none, so they need no account. A tier
 * without that listener refuses them from every address, so that they are not open if a node gets the listener later.
 */
function rocketmqSectionOf({ rocketmq }: NodeEntry, { brokerRanges }: FoundingTerms): object {
  if (rocketmq === null) return { operatorRanges: [] };
  const account = { accessKey: MQADMIN.accessKey, secretKey: { file: MQADMIN.secretFile }, role: 'operator' };
  return { brokerRanges, signatures: { requiredFor: ['operators'], accounts: [account] } };
}

/** Files are named relative to the configuration, so that the folder works wherever it is copied. */
export function foundingFile(self: NodeEntry, nodes: readonly NodeEntry[], terms: FoundingTerms): string {
  const document = new Document({});
  document.commentBefore =
    ' Written by `pollux init`. docs/reference/configuration.md describes every setting.';
  const exceptions = terms.plainClients && { sentinel: 'permissive', rocketmq: 'permissive' };
  const backups = { directory: '/var/lib/pollux/backups', intervalSeconds: 3_600, keep: 48 };
  return withSettings(document, {
    node: self.name,
    dataDirectory: '/var/lib/pollux',
    listen: listenOf(self),
    ...tierOf(nodes),
    tls: { ...tlsFilesOf(self.name), mode: 'enforcing', ...exceptions },
    access: { readsNeedToken: true, sessionsNeedSecret: true, enforceGrants: true },
    ...(terms.plainClients && { sentinel: { users: [{ name: 'default' }] } }),
    peerSecret: { file: 'peer-secret' },
    operatorTokenSha256: terms.tokenSha256,
    redis: { steeringSecret: { file: 'steering-secret' } },
    rocketmq: rocketmqSectionOf(self, terms),
    // Backups would let a stolen witness give away the tier's past as well.
    ...(self.siteKind === 'idc' && { backups }),
  });
}

/** The settings in which the file of a joining node differs from that of any other node, apart from `listen`. */
export const joiningSettings = (name: string, nodes: readonly NodeEntry[]): string =>
  withSettings(new Document({}), { node: name, join: true, ...tierOf(nodes) });

/** A node's configuration file, open for changes that keep its comments. */
export type EditedFile = {
  readonly path: string;
  readonly document: Document;
  readonly textAtOpening: string;
};

/** Throws, with the reason, if the file cannot be changed or is no configuration of a node. */
export function openNodeFile(path: string): EditedFile {
  accessSync(path, constants.W_OK);
  const wrongFile = (why: string): Error => new Error(`${path} is no configuration file of a node: ${why}`);
  const text = decodeText(readFileSync(path));
  const checked = parseSettingsText(text, 'node');
  if (!checked.ok) throw wrongFile(`it is not valid YAML: ${checked.refusal.message}`);
  const document = parseDocument(text, { uniqueKeys: false });
  if (!isMap(document.contents) || !document.has('peerSecret'))
    throw wrongFile('it has no setting peerSecret');
  return { path, document, textAtOpening: document.toString(FORMAT) };
}

/** Returns false if there was no change to write. */
export function saveNodeFile({ path, document, textAtOpening }: EditedFile): boolean {
  const text = document.toString(FORMAT);
  if (text !== textAtOpening) writeFileSync(path, text, { flush: true });
  return text !== textAtOpening;
}

/** Replaces a file in one step. It keeps its owner and mode. A new one gets the owner of `like`, so that root can write a key for the node's user. */
export function replaceFile(path: string, text: string, mode: number, like: string): void {
  const { uid, gid } = statSync(existsSync(path) ? path : like);
  const unfinished = `${path}.${process.pid}.new`;
  writeFileSync(unfinished, text, {
    mode: existsSync(path) ? statSync(path).mode : mode,
    flag: 'wx',
    flush: true,
  });
  if (process.getuid?.() === 0) chownSync(unfinished, uid, gid);
  renameSync(unfinished, path);
}

/** Changes the file of another node for the joining node `self`. */
export function changeForJoining(
  { document }: EditedFile,
  self: NodeEntry,
  nodes: readonly NodeEntry[],
): void {
  withSettings(document, { node: self.name, join: true, listen: listenOf(self), ...tierOf(nodes) });
}
