/**
 * Finds the certificates of a running node that expire soon or fail validation, and renewed files that the
 * node has rejected.
 */
import type { NodeFinding } from '../../core/node/node-health.ts';
import { nodeName } from '../../core/primitives/identifiers.ts';
import { type CertificateSet, checkCertificateSet } from '../../net/outbound/certificate-check.ts';
import { expiryText, validityOf } from '../../net/outbound/certificate-expiry.ts';
import type { Configuration } from '../config.ts';
import type { CertificateFiles } from '../config-schema.ts';
import {
  demandsOf,
  FILE_SETTINGS,
  followCertificates,
  type OwnUrl,
  tlsSectionsOf,
} from './certificate-check.ts';

/**
 * How long renewed files may be unusable before an alert is raised. A renewal writes one file after the
 * other, so the certificate and its key may briefly not match.
 */
const RENEWAL_MS = 5_000;

export const CERTIFICATE_ALERTS = ['certificateExpires', 'certificateUnusable'] as const;
type Texts = Record<(typeof CERTIFICATE_ALERTS)[number], readonly string[]>;

function watchSection(
  configuration: Configuration,
  section: string,
  paths: CertificateFiles,
  ownUrl: OwnUrl,
): (wallMs: number) => Texts {
  const current = followCertificates(configuration, section, paths, null, ownUrl);
  const said = (file: keyof CertificateSet, text: string | null): string[] =>
    text === null
      ? []
      : [
          `${section}.${FILE_SETTINGS[file]} (${paths[FILE_SETTINGS[file]]}) of ${configuration.node} ${text}.`,
        ];
  /**
   * The cached result of the check. Verifying signatures is expensive, so the check is repeated only when the
   * files or the node's URL change.
   */
  let judged:
    | (ReturnType<typeof checkCertificateSet> & { files: CertificateSet; url: string | undefined })
    | null = null;
  let fittedMs = performance.now();
  return (wallMs) => {
    const { files, problem } = current();
    const url = ownUrl();
    if (judged?.files !== files || judged.url !== url)
      judged = {
        files,
        url,
        ...checkCertificateSet(files, demandsOf(configuration, section, ownUrl), wallMs),
      };
    if (problem === null) fittedMs = performance.now();
    const isRefused = problem !== null && performance.now() - fittedMs >= RENEWAL_MS;
    return {
      certificateExpires: judged.relied.flatMap((one) =>
        said(one.file, expiryText(validityOf(one.certificate), wallMs)),
      ),
      certificateUnusable: [
        ...(isRefused
          ? [
              `${configuration.node} has not taken the new files of ${section}, and keeps the former ones until it restarts: ${problem}.`,
            ]
          : []),
        ...judged.faults.flatMap(({ file, kind, text }) => (kind === 'validity' ? [] : said(file, text))),
      ],
    };
  };
}

/**
 * Returns a function that lists the problems of the node's certificates at a given time. Pass it the time of
 * the machine's clock, because TLS checks validity against that clock.
 */
export function watchCertificates(
  configuration: Configuration,
  ownUrl: OwnUrl,
): (wallMs: number) => readonly NodeFinding[] {
  const watches = tlsSectionsOf(configuration).map(({ section, files }) =>
    watchSection(configuration, section.join('.'), files, ownUrl),
  );
  const remedy =
    'Replace the file, by `pollux secure certificate` or your own authority; no restart is needed.';
  return (wallMs) => {
    const found = watches.map((watch) => watch(wallMs));
    return CERTIFICATE_ALERTS.flatMap((name) => {
      const texts = found.flatMap((one) => one[name]);
      return texts.length === 0
        ? []
        : { node: nodeName(configuration.node), name, message: [...texts, remedy].join(' ') };
    });
  };
}
