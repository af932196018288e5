/** The answers of commands, as values. The connection turns them into frames. */

import type { Refusal, RefusalCode } from '../../core/primitives/refusal.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { RESPONSE, type ResponseCode } from '../wire/codes.ts';
import { type Damage, damageText } from '../wire/damage.ts';
import { type FieldValue, fieldsOf, type ResponseParts } from '../wire/remoting-command.ts';

export type RemotingAnswer = ResponseParts;

export const SUCCESS: RemotingAnswer = { code: RESPONSE.success };

export const success = (values: Readonly<Record<string, FieldValue>>, body?: Buffer): RemotingAnswer => ({
  code: RESPONSE.success,
  fields: fieldsOf(values),
  ...(body === undefined ? {} : { body }),
});

export const successBody = (body: Buffer): RemotingAnswer => ({ code: RESPONSE.success, body });

/** An error answer. The remark is escaped, because it may repeat what a broker registered, and `mqadmin` prints it. */
export const failure = (code: ResponseCode, remark: string): RemotingAnswer => ({
  code,
  remark: visibleText(remark),
});

/** The answer to a request whose header or body cannot be read. */
export const unreadable = (damage: Damage): RemotingAnswer =>
  failure(RESPONSE.systemError, `the request cannot be read: ${damageText(damage)}`);

export const notSupported = (code: number): RemotingAnswer =>
  failure(RESPONSE.requestCodeNotSupported, ` request type ${code} not supported`);

/** Maps pollux's refusal codes to RocketMQ's response codes. Any other refusal is a system error with a remark. */
type Codes = Partial<Record<RefusalCode, ResponseCode>>;

const EVERYWHERE: Codes = {
  overloaded: RESPONSE.systemBusy,
  timedOut: RESPONSE.systemError,
  notLeader: RESPONSE.systemError,
  noLeader: RESPONSE.systemError,
  fencedMasterEpoch: RESPONSE.controllerFencedMasterEpoch,
  fencedSyncStateSetEpoch: RESPONSE.controllerFencedSyncStateSetEpoch,
  notTheMaster: RESPONSE.controllerInvalidMaster,
  invalidReplicas: RESPONSE.controllerInvalidReplicas,
  brokerNotAlive: RESPONSE.controllerBrokerNotAlive,
  brokerIdTaken: RESPONSE.controllerBrokerIdInvalid,
  unknownBrokerSet: RESPONSE.controllerBrokerMetadataNotExist,
};

/**
 * Turns a refusal into an error answer. `codes` are specific to this request and override the common ones. `otherwise`
 * is for a refusal in neither table.
 */
export const refusalAnswer = (
  { code, message }: Refusal,
  codes: Codes = {},
  otherwise: ResponseCode = RESPONSE.systemError,
): RemotingAnswer => failure(codes[code] ?? EVERYWHERE[code] ?? otherwise, message);

/** Like `refusalAnswer`, for controller requests: without a leader, the answer is RocketMQ's `controllerNotLeader`. */
export const controllerRefusal = (
  refusal: Refusal,
  codes: Codes = {},
  otherwise?: ResponseCode,
): RemotingAnswer => refusalAnswer(refusal, { noLeader: RESPONSE.controllerNotLeader, ...codes }, otherwise);
