/** Enforces `core/access/operations.ts` at the RocketMQ listener, by the signatures of RocketMQ's ACL 1.0 and 2.0. */
import { timingSafeEqual } from 'node:crypto';
import { ROCKETMQ_OPERATIONS } from '../../core/access/operations.ts';
import { hasPermission, PERMISSIONS, type Permission, rolesText } from '../../core/access/roles.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { REQUEST } from '../wire/codes.ts';
import type { RemotingCommand } from '../wire/remoting-command.ts';
import { ACCESS_KEY_FIELD, SIGNATURE_FIELD, signatureOf } from '../wire/signature.ts';
import { textIn, ZONE_FIELDS } from './names.ts';
import type { SignatureSettings } from './ports.ts';

/** The permission of each request, by its code. */
export const PERMISSION_OF_CODE: ReadonlyMap<number, Permission> = new Map(
  Object.entries(ROCKETMQ_OPERATIONS).map(([name, permission]) => [
    REQUEST[name as keyof typeof ROCKETMQ_OPERATIONS],
    permission,
  ]),
);

/** The permission of a request. One for shares of rate limits is a broker's report if it names a broker. */
export const permissionOf = ({ code, fields }: RemotingCommand): Permission =>
  code === REQUEST.shareRates && textIn(fields, 'broker') !== ''
    ? 'register'
    : (PERMISSION_OF_CODE.get(code) ?? 'administer');

export function isSignedWith({ fields, body }: RemotingCommand, secretKey: string): boolean {
  const presented = Buffer.from(fields.get(SIGNATURE_FIELD) ?? '');
  const fits = (signedFields: ReadonlyMap<string, string>): boolean => {
    const expected = Buffer.from(signatureOf(signedFields, body, secretKey));
    return expected.length === presented.length && timingSafeEqual(expected, presented);
  };
  // A Java client adds its zone after it has signed the request.
  return fits(fields) || fits(new Map([...fields].filter(([name]) => !ZONE_FIELDS.includes(name))));
}

/** The secret key of the account that the request names, if that account may register brokers. */
export function brokerSecretOf(
  settings: SignatureSettings | null | undefined,
  { fields }: RemotingCommand,
): string | null {
  const account = settings?.accounts.get(fields.get(ACCESS_KEY_FIELD) ?? '');
  return account !== undefined && hasPermission(account.role, 'register') ? account.secretKey : null;
}

/** Returns the access key of the request's account, or null if the request needs none. */
export function checkSignature(
  settings: SignatureSettings | null | undefined,
  permission: Permission,
  request: RemotingCommand,
): Result<string | null> {
  if (settings?.requiredFor.has(permission) !== true) return accepted(null);
  const accessKey = request.fields.get(ACCESS_KEY_FIELD);
  const hint =
    permission === 'operate' ? '. mqadmin reads its account from $ROCKETMQ_HOME/conf/tools.yml' : '';
  if (accessKey === undefined)
    return refused(
      'unauthorized',
      `the request is not signed; give the client an account of rocketmq.signatures${hint}`,
    );
  const account = settings.accounts.get(accessKey);
  if (account === undefined || !isSignedWith(request, account.secretKey))
    return refused(
      'unauthorized',
      `the access key or the secret key is not that of an account of rocketmq.signatures${hint}`,
    );
  return hasPermission(account.role, permission)
    ? accepted(accessKey)
    : refused(
        'notPermitted',
        `the account ${accessKey} may not ${PERMISSIONS[permission].meaning}; that needs the role ${rolesText(permission)}`,
      );
}
