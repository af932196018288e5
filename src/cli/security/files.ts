/** The names of the files that `pollux init` and `pollux secure` write. */

export const DEFAULT_TIER_FOLDER = 'pollux-tier';
export const AUTHORITY_FILES = { certificate: 'ca.pem', key: 'ca.key' } as const;
/** `mqadmin`'s account. The nodes read its secret key from `secretFile`. `toolsFile` has both keys, as `mqadmin` reads them. */
export const MQADMIN = {
  accessKey: 'mqadmin',
  secretFile: 'mqadmin-secret',
  toolsFile: 'tools.yml',
} as const;

/** The longest lifetime that Apple's systems accept for a server's certificate. */
export const CERTIFICATE_DAYS = 820;
export const AUTHORITY_DAYS = 3_650;
export const DAY_MS = 86_400_000;

/** The files of a node's section `tls`, relative to its configuration file. */
export const tlsFilesOf = (node: string) => ({
  caFile: AUTHORITY_FILES.certificate,
  certificateFile: `${node}.pem`,
  keyFile: `${node}.key`,
});
