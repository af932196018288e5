/** Tells by the code of an error why a TLS connection that this process opened has failed. */

/**
 * A TLS alert means that the server rejected this node; the other codes mean that this node rejected the
 * server. The first match counts.
 */
const CODES = [
  ['ownExpired', /ALERT_CERTIFICATE_EXPIRED/],
  ['ownMissing', /ALERT_CERTIFICATE_REQUIRED/],
  ['ownRejected', /ALERT_(UNKNOWN_CA|DECRYPT_ERROR|.*CERTIFICATE)/],
  ['otherName', /ALTNAME/],
  ['expired', /CERT_HAS_EXPIRED/],
  ['notYetValid', /CERT_NOT_YET_VALID/],
  ['unknownAuthority', /SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|CERT_SIGNATURE/],
  ['noTls', /WRONG_VERSION_NUMBER/],
  ['handshake', /^ERR_(SSL|TLS)_|^EPROTO$|CERT|^INVALID_(CA|PURPOSE)/],
] as const;

export type TlsFailure = (typeof CODES)[number][0];

/** Null for an error that is not about TLS, and may come from a dead server. */
export const tlsFailureOf = (code: string): TlsFailure | null =>
  CODES.find(([, pattern]) => pattern.test(code))?.[0] ?? null;
