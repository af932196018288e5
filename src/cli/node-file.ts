/** Writes a node's configuration file: a new one for `pollux init`, or that of a machine which joins a tier. */
import { isIP } from 'node:net';
import { Document, isMap, isSeq, parseDocument } from 'yaml';
import type { MemberAnswer } from '../contract/members.ts';
import { splitAddress } from '../core/primitives/address.ts';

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
  const { hostname, port } = new URL(httpUrl);
  const addresses = Object.entries({ http: `${hostname}:${port || 80}`, peer, sentinel, rocketmq });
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
        ...{ name, site, peer, http },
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

/** Secrets are named relative to the file, so that the folder works wherever it is copied. */
export function foundingFile(self: NodeEntry, nodes: readonly NodeEntry[]): string {
  const document = new Document({});
  document.commentBefore =
    ' Written by `pollux init`. docs/reference/configuration.md describes every setting.';
  return withSettings(document, {
    node: self.name,
    dataDirectory: '/var/lib/pollux',
    listen: listenOf(self),
    ...tierOf(nodes),
    peerSecret: { file: 'peer-secret' },
    operatorToken: { file: 'operator-token' },
    redis: { steeringSecret: { file: 'steering-secret' } },
    backups: { directory: '/var/lib/pollux/backups', intervalSeconds: 3_600, keep: 48 },
  });
}

/** The settings in which the file of a joining node differs from that of any other node, apart from `listen`. */
export const joiningSettings = (name: string, nodes: readonly NodeEntry[]): string =>
  withSettings(new Document({}), { node: name, join: true, ...tierOf(nodes) });

/** Why the text is no configuration file of a node; null if it is one. */
export function flawOfNodeFile(text: string): string | null {
  const document = parseDocument(text);
  if (document.errors.length > 0) return 'it is not valid YAML';
  return isMap(document.contents) && document.has('peerSecret') ? null : 'it has no setting peerSecret';
}

/** The file of another node, changed for the joining node `self`. */
export const joiningFile = (text: string, self: NodeEntry, nodes: readonly NodeEntry[]): string =>
  withSettings(parseDocument(text), {
    node: self.name,
    join: true,
    listen: listenOf(self),
    ...tierOf(nodes),
  });
