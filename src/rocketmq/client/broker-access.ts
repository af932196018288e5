/**
 * This node's account and TLS settings for brokers, and advice on which setting to change when a broker
 * refuses it.
 */

import type { ConnectionOptions } from 'node:tls';
import { type TlsFailure, tlsFailureOf } from '../../net/outbound/tls-failures.ts';
import { ADMIN_REQUEST, type AdminRequestCode, RESPONSE } from '../wire/codes.ts';
import type { RequestContent } from '../wire/connection.ts';
import type { RemotingCommand } from '../wire/remoting-command.ts';
import { ACCESS_KEY_FIELD, SIGNATURE_FIELD, signatureOf } from '../wire/signature.ts';

export type BrokerAccount = { readonly accessKey: string; readonly secretKey: string };

export type BrokerAccess = {
  readonly account: BrokerAccount | null;
  readonly tls: ConnectionOptions | null;
  /** The configuration keys of the account and of TLS, for use in messages. */
  readonly settings: { readonly account: string; readonly tls: string };
};

/** Adds the fields AccessKey and Signature to a request. Brokers without ACL ignore both. */
export function signed(request: RequestContent, account: BrokerAccount | null): RequestContent {
  if (account === null) return request;
  const fields = new Map(request.fields).set(ACCESS_KEY_FIELD, account.accessKey);
  return {
    ...request,
    fields: fields.set(SIGNATURE_FIELD, signatureOf(fields, request.body, account.secretKey)),
  };
}

/**
 * A phrase that identifies the advice for a missing ACL right. A successful probe does not clear that refusal, because
 * probes need no permission.
 */
export const LACKS_A_RIGHT = 'lacks a right at the broker';

const UNKNOWN_ACCOUNT = "the broker does not know the nodes' account.";

/**
 * What the operator should change if the broker's ACL has refused the request; otherwise null. ACL 1.0 has no response
 * code for that, and names its exception in the remark. Readers and chats see the advice, so it names the account's setting, and
 * not the account.
 */
export function accountAdvice(
  { code, remark }: Pick<RemotingCommand, 'code' | 'remark'>,
  { account, settings: { account: setting } }: BrokerAccess,
): string | null {
  const said = remark ?? '';
  const isFirstVersion = code === RESPONSE.systemError && said.includes('AclException');
  if (!isFirstVersion && code !== RESPONSE.noPermission) return null;
  if (account === null) return `the broker asks for an account. Set ${setting}`;
  if (/signature failed/i.test(said))
    return `the broker has another secret key for the nodes' account. Correct ${setting}.secretKey`;
  if (/No acl config|No PlainAccessResource|not found/.test(said)) {
    if (isFirstVersion) return `${UNKNOWN_ACCOUNT} Add it to plain_acl.yml, or correct ${setting}.accessKey`;
    return `${UNKNOWN_ACCOUNT} Add it with mqadmin createUser, or correct ${setting}.accessKey. A new broker without the plug-in needs all users, from mqadmin copyUser and copyAcl`;
  }
  if (/is disabled/.test(said))
    return `the nodes' account is disabled at the broker. Enable it with mqadmin updateUser, or change ${setting}`;
  return `the account of ${setting} ${LACKS_A_RIGHT}. Grant it Update on the cluster with mqadmin createAcl`;
}

/** Whether a text with {@link accountAdvice} says that the broker does not know the nodes' account. */
export const saysAccountIsUnknown = (text: string): boolean => text.includes(UNKNOWN_ACCOUNT);

/** A broker's remark without the name of the nodes' account, in the forms of ACL 2.0 and 1.0. */
export function withoutAccountName(remark: string, account: BrokerAccount | null): string {
  if (account === null) return remark;
  return remark
    .replaceAll(`User:${account.accessKey}`, "the nodes' account")
    .replaceAll(`accessKey=${account.accessKey}`, "the nodes' account");
}

/** The action that ACL 2.0 demands for a request. A broker's refusal names only the resource. All other requests need `Get`. */
const ACTIONS: ReadonlyMap<AdminRequestCode, string> = new Map([
  [ADMIN_REQUEST.getAllTopics, 'Get,List'],
  [ADMIN_REQUEST.getAllGroups, 'Get,List'],
  [ADMIN_REQUEST.getAllRequestModes, 'Get,List'],
  [ADMIN_REQUEST.updateTopic, 'Create'],
  [ADMIN_REQUEST.updateGroup, 'Create'],
  [ADMIN_REQUEST.deleteTopic, 'Delete'],
  [ADMIN_REQUEST.updateBrokerConfig, 'Update'],
  [ADMIN_REQUEST.updateConsumerOffset, 'Update'],
  [ADMIN_REQUEST.resetOffset, 'Update'],
  [ADMIN_REQUEST.sendMessage, 'Pub,Sub'],
]);

/** Says which right ACL 2.0 has denied, and how to grant it. Null if the remark is not such a denial. */
export function deniedRightAdvice(code: AdminRequestCode, remark: string): string | null {
  const resource = / has no permission to access (\S+) /.exec(remark)?.[1];
  if (resource === undefined) return null;
  return `The request needs ${ACTIONS.get(code) ?? 'Get'} on ${resource}. Give the nodes' account the manual's rights at every broker with mqadmin updateAcl`;
}

const TLS_ADVICE: Readonly<Record<TlsFailure, (setting: string) => string>> = {
  ownExpired: (tls) =>
    `the node's certificate has expired. Renew the files of ${tls}.certificateFile and keyFile`,
  ownMissing: (tls) => `the broker asks for a client certificate. Set ${tls}.certificateFile and keyFile`,
  ownRejected: (tls) =>
    `the broker rejects the node's certificate, or misses one. Compare ${tls}.certificateFile with its tls.server.trustCertPath`,
  otherName: (tls) =>
    `the broker's certificate is made out to another name. Issue one for this address, or set ${tls}.serverName or verifyName`,
  expired: () => "the broker's certificate, or that of its authority, has expired. Renew it",
  notYetValid: () => "the broker's certificate is not valid yet. Check the node's clock",
  unknownAuthority: (tls) =>
    `the broker's certificate is self-signed, or of an unknown authority. Add its authority to ${tls}.caFile; a broker with tls.test.mode.enable=true needs verifyCertificate: false`,
  noTls: (tls) => `this port does not speak TLS. Compare ${tls} with the broker's tls.server.mode`,
  handshake: (tls) => `the TLS handshake failed. Compare ${tls} with the broker's tls. settings`,
};

/** What the operator should change after a TLS error. Null for any other error. */
export function tlsAdvice({ code = '' }: NodeJS.ErrnoException, { settings }: BrokerAccess): string | null {
  const failure = tlsFailureOf(code);
  return failure === null ? null : `${TLS_ADVICE[failure](settings.tls)} (${code})`;
}

/** The advice for a broker that closes connections without an answer, as happens if only one side uses TLS. */
export const closedAdvice = ({ tls, settings }: BrokerAccess): string =>
  tls === null
    ? `connections are closed without an answer. If the broker has tls.server.mode=enforcing, set ${settings.tls}`
    : `TLS connections are closed without an answer. Compare ${settings.tls} with the broker's tls.server.mode and tls.server.need.client.auth`;
