/** Issues the certificate of the node that a configuration file describes, and puts it where that file says. */
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { splitAddress } from '../../core/primitives/address.ts';
import { decodePem } from '../../core/primitives/saved-text.ts';
import { type EditedFile, replaceFile } from '../node-file.ts';
import { issueCertificate, type KeyPair } from './authority.ts';
import { tlsFilesOf } from './files.ts';

const address = z.string().optional();
const settingsSchema = z.object({
  node: z.string(),
  nodes: z.array(
    z.object({ name: z.string(), http: z.url(), peer: address, sentinel: address, rocketmq: address }),
  ),
  tls: z.object({ caFile: z.string(), certificateFile: z.string(), keyFile: z.string() }).nullish(),
});

export type Issued = {
  readonly certificateFile: string;
  readonly hosts: readonly string[];
  readonly validUntil: string;
  /** False if the file had no section `tls` so far. The caller then has to save it. */
  readonly isRenewal: boolean;
};

/** The names in a former certificate, so that a renewal keeps those that were added by hand. */
function formerHosts(path: string): string[] {
  try {
    const names = new X509Certificate(decodePem(readFileSync(path))).subjectAltName ?? '';
    return [...names.matchAll(/(?:DNS|IP Address):([^,\s]+)/g)].flatMap(([, name]) => name ?? []);
  } catch {
    // The certificate is missing or damaged, and is about to be replaced.
    return [];
  }
}

type Terms = {
  readonly hosts?: readonly string[];
  readonly days?: number | undefined;
  readonly keepsNames: boolean;
};

/** Throws, with the reason, and then has not replaced the node's certificate. */
export async function certifyNode(file: EditedFile, authority: KeyPair, terms: Terms): Promise<Issued> {
  const parsed = settingsSchema.safeParse(file.document.toJS());
  if (!parsed.success) throw new Error(`check ${parsed.error.issues[0]?.path.join('.')} in ${file.path}`);
  const { node, nodes, tls } = parsed.data;
  const own = nodes.find(({ name }) => name === node);
  if (own === undefined) throw new Error(`${node} is none of the nodes in ${file.path}`);
  const files = tls ?? tlsFilesOf(node);
  const at = (name: string): string => resolve(dirname(file.path), name);
  const digits = (pem: string): string => pem.replaceAll(/\s/g, '');
  if (!existsSync(at(files.caFile))) replaceFile(at(files.caFile), authority.certificate, 0o644, file.path);
  else if (
    !digits(decodePem(readFileSync(at(files.caFile)), files.caFile)).includes(digits(authority.certificate))
  )
    throw new Error(
      `${at(files.caFile)} lacks this authority, so the other nodes would refuse the certificate. To change authorities, first append the new one to that file on every node and client`,
    );
  const hosts = [
    new URL(own.http).hostname.replace(/^\[|\]$/g, ''),
    ...[own.peer, own.sentinel, own.rocketmq].flatMap((one) =>
      one === undefined ? [] : splitAddress(one).host,
    ),
    ...(terms.keepsNames ? formerHosts(at(files.certificateFile)) : []),
    ...(terms.hosts ?? []),
  ];
  const { certificate, key } = await issueCertificate(authority, node, hosts, terms.days);
  if (files.keyFile === files.certificateFile)
    replaceFile(at(files.keyFile), certificate + key, 0o600, file.path);
  else {
    replaceFile(at(files.keyFile), key, 0o600, file.path);
    replaceFile(at(files.certificateFile), certificate, 0o644, file.path);
  }
  if (tls == null) file.document.set('tls', file.document.createNode({ ...files, mode: 'permissive' }));
  const validUntil = new Date(new X509Certificate(certificate).validTo).toISOString();
  return {
    certificateFile: at(files.certificateFile),
    hosts: [...new Set(hosts)],
    validUntil,
    isRenewal: tls != null,
  };
}
