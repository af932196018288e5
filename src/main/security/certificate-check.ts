/** Which TLS files a node has, what each has to be good for, and their check at the start. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { urlToHttpOptions } from 'node:url';
import { messageOf } from '../../core/primitives/error-message.ts';
import { decodePem } from '../../core/primitives/saved-text.ts';
import {
  type CertificateSet,
  checkCertificateSet,
  type Demands,
} from '../../net/outbound/certificate-check.ts';
import { type RenewalLog, renewedCertificates } from '../../net/outbound/certificates.ts';
import type { SettingPath } from '../../yaml/settings-text.ts';
import { type Configuration, ConfigurationError } from '../config.ts';
import type { CertificateFiles } from '../config-schema.ts';

export const FILE_SETTINGS = { ca: 'caFile', cert: 'certificateFile', key: 'keyFile' } as const;

/** The URL that the tier gives to clients for this node. After `pollux member update` it differs from the configured one. */
export type OwnUrl = () => string | undefined;

/** The sections of the configuration that name certificate files. */
export function tlsSectionsOf({ tls: own, redis, rocketmq, kafka }: Configuration) {
  const at = (section: SettingPath, files: CertificateFiles | null | undefined) =>
    files ? [{ section, files }] : [];
  const { listenerTls, brokers, clusters = [] } = rocketmq ?? {};
  return [
    ...at(['tls'], own),
    ...at(['redis', 'tls'], redis?.tls),
    ...at(['rocketmq', 'listenerTls'], listenerTls?.mode === 'disabled' ? null : listenerTls),
    ...at(['rocketmq', 'brokers', 'tls'], brokers?.tls),
    ...clusters.flatMap(({ tls }, position) => at(['rocketmq', 'clusters', position, 'tls'], tls)),
    ...(kafka?.clusters ?? []).flatMap(({ tls }, position) =>
      at(['kafka', 'clusters', position, 'tls'], tls),
    ),
  ];
}

/** Returns the function that reads a section's files. It throws ConfigurationError for an unreadable one. */
export function certificateReader(
  { directory, placeOf }: Configuration,
  section: string,
  paths: CertificateFiles,
): () => CertificateSet {
  const read = (setting: string, path: string): Buffer => {
    try {
      return Buffer.from(decodePem(readFileSync(resolve(directory, path))));
    } catch (error) {
      throw new ConfigurationError(
        `${placeOf([...section.split('.'), setting])}: ${path} cannot be read (${messageOf(error)})`,
      );
    }
  };
  // A certificate without its key is of no use. The check of the configuration names that slip.
  const isPair = paths.certificateFile !== undefined && paths.keyFile !== undefined;
  return () =>
    Object.fromEntries(
      Object.entries(FILE_SETTINGS).flatMap(([file, setting]) =>
        paths[setting] === undefined || (file !== 'ca' && !isPair)
          ? []
          : [[file, read(setting, paths[setting])]],
      ),
    );
}

export function demandsOf({ nodes, node }: Configuration, section: string, ownUrl?: OwnUrl): Demands {
  if (section !== 'tls') return { uses: [section === 'rocketmq.listenerTls' ? 'serverAuth' : 'clientAuth'] };
  const url = ownUrl?.() ?? nodes.find(({ name }) => name === node)?.http;
  const host = url?.startsWith('https:') ? urlToHttpOptions(new URL(url)).hostname : null;
  // Each node is a client of the others. Public authorities issue certificates for servers only.
  return { uses: ['serverAuth', 'clientAuth'], isMutual: true, hosts: host ? [host] : [] };
}

/**
 * Throws ConfigurationError for files with which the node could not take part. Returns the other faults as warnings, because
 * a node that some client or broker refuses still votes, and a clock may be set later.
 */
export const checkCertificates = (configuration: Configuration, wallMs: number): readonly string[] =>
  tlsSectionsOf(configuration).flatMap(({ section, files }) => {
    const name = section.join('.');
    const { faults } = checkCertificateSet(
      certificateReader(configuration, name, files)(),
      demandsOf(configuration, name),
      wallMs,
    );
    return faults.map(({ file, kind, text }) => {
      const said = `${configuration.placeOf([...section, FILE_SETTINGS[file]])}: ${files[FILE_SETTINGS[file]]} ${text}`;
      if (kind === 'unreadable' || (name === 'tls' && (kind === 'use' || kind === 'chain')))
        throw new ConfigurationError(said);
      return said;
    });
  });

/** Follows the renewals of a section's files. */
export const followCertificates = (
  configuration: Configuration,
  section: string,
  paths: CertificateFiles,
  log: RenewalLog | null,
  ownUrl?: OwnUrl,
) =>
  renewedCertificates(certificateReader(configuration, section, paths), log, {
    demands: () => demandsOf(configuration, section, ownUrl),
  });
