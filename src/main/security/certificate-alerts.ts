/** Finds the certificates of a running node that expire soon, fail the check, or were not taken at a renewal. */
import type { NodeFinding } from '../../core/node/node-health.ts';
import { nodeName } from '../../core/primitives/identifiers.ts';
import {
  type CertificateSet,
  checkCertificateSet,
  type Relied,
} from '../../net/outbound/certificate-check.ts';
import type { Configuration } from '../config.ts';
import type { CertificateFiles } from '../config-schema.ts';
import {
  demandsOf,
  FILE_SETTINGS,
  followCertificates,
  type OwnUrl,
  tlsSectionsOf,
} from './certificate-check.ts';

const WARNING_MS = 30 * 86_400_000;
/** Short-lived certificates are renewed by a program, usually when a third of their lifetime is left. */
const WARNING_SHARE = 1 / 5;
/** A renewal writes one file after the other, so its files may not fit together for a moment. */
const RENEWAL_MS = 5_000;

export const CERTIFICATE_ALERTS = ['certificateExpires', 'certificateUnusable'] as const;
type Texts = Record<(typeof CERTIFICATE_ALERTS)[number], readonly string[]>;

function expiryText({ certificate: { validFrom, validTo } }: Relied, wallMs: number): string | null {
  const beginsMs = Date.parse(validFrom);
  const endsMs = Date.parse(validTo);
  if (wallMs < beginsMs) return `is not valid before ${new Date(beginsMs).toISOString()}`;
  if (endsMs - wallMs > Math.min(WARNING_MS, WARNING_SHARE * (endsMs - beginsMs))) return null;
  return `${wallMs < endsMs ? 'expires' : 'has expired'} at ${new Date(endsMs).toISOString()}`;
}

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
  /** The check verifies signatures, so it is repeated only for other files or another address. */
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
      certificateExpires: judged.relied.flatMap((one) => said(one.file, expiryText(one, wallMs))),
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

/** Returns a function that gives the findings at a time of the machine's clock, by which TLS judges certificates. */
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
