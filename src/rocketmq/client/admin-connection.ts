/**
 * One connection of the governance worker to a broker, for many requests. It counts the requests and the
 * bytes of their answers.
 */

import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import { type AdminRequestCode, RESPONSE } from '../wire/codes.ts';
import { IDLE_MS, RemotingConnection } from '../wire/connection.ts';
import { REMOTING_LIMITS } from '../wire/limits.ts';
import { type BodySchema, parseBody } from '../wire/parse.ts';
import { type FieldValue, fieldsOf, type RemotingCommand } from '../wire/remoting-command.ts';
import {
  accountAdvice,
  type BrokerAccess,
  deniedRightAdvice,
  LACKS_A_RIGHT,
  signed,
  withoutAccountName,
} from './broker-access.ts';
import { dial, endpointOf } from './dial.ts';

const BOUNDS = {
  frameBytes: REMOTING_LIMITS.frameBytes,
  outgoingBytes: REMOTING_LIMITS.frameBytes,
  served: 1,
  asked: 64,
  idleMs: IDLE_MS,
} as const;
const REMARK_CHARACTERS = 200;

export type AdminTarget = {
  readonly address: string;
  readonly access: BrokerAccess;
  readonly mayDial: AddressFilter;
  readonly timeoutMs: number;
};

export type BrokerAdminRequest = {
  readonly code: AdminRequestCode;
  readonly fields?: Readonly<Record<string, FieldValue>>;
  readonly body?: Buffer;
  readonly timeoutMs?: number;
  /** A response code that says "there is none", and is read as an empty object. */
  readonly emptyCode?: number;
  /** The broker sends no body in place of an empty list. Such an answer is read as null. */
  readonly mayLackBody?: true;
};

/**
 * The error for every failure to reach a broker. Anybody can register an address and read this message, so it does not
 * distinguish a closed port from another service: that would allow port scans.
 */
const noAnswer = (address: string): Result<never> =>
  refused('brokerUnreachable', `No broker answers at ${address}.`);

const outOfRange = (address: string): Result<never> =>
  refused(
    'brokerUnreachable',
    `The nodes do not connect to the broker at ${address}. Add its address to rocketmq.brokerRanges on every node.`,
  );

export class AdminConnection {
  requests = 0;
  answerBytes = 0;
  readonly #target: AdminTarget;
  readonly #connection: RemotingConnection;

  private constructor(target: AdminTarget, connection: RemotingConnection) {
    this.#target = target;
    this.#connection = connection;
  }

  get address(): string {
    return this.#target.address;
  }

  /** Runs `work` on a new connection, and closes it. */
  static async use<Value>(
    target: AdminTarget,
    work: (broker: AdminConnection) => Promise<Result<Value>>,
  ): Promise<Result<Value>> {
    const { address, access, mayDial, timeoutMs } = target;
    const endpoint = endpointOf(address);
    const dialled =
      endpoint && (await dial({ ...endpoint, tls: access.tls }, timeoutMs, mayDial, () => undefined));
    if (dialled?.kind === 'outOfRange') return outOfRange(address);
    if (dialled?.kind !== 'connected') return noAnswer(address);
    const connection = new RemotingConnection(dialled.socket, BOUNDS, {
      onRequest: () => ({ code: RESPONSE.requestCodeNotSupported }),
      onBug: () => undefined,
      onEnd: () => undefined,
    });
    try {
      return await work(new AdminConnection(target, connection));
    } finally {
      connection.destroy('its requests are answered');
    }
  }

  /** Sends a request, and returns the body of a successful answer. */
  async ask(request: BrokerAdminRequest): Promise<Result<Buffer>> {
    const answer = await this.#answerTo(request);
    return answer.ok ? accepted(answer.value.body) : answer;
  }

  async read<Value>(schema: BodySchema<Value>, request: BrokerAdminRequest): Promise<Result<Value>> {
    const body = await this.ask(request);
    if (!body.ok) return body;
    const isNull = request.mayLackBody === true && body.value.length === 0;
    const parsed = parseBody(schema, isNull ? Buffer.from('null') : body.value);
    return parsed.kind === 'damaged' ? this.#unknownForm(request) : accepted(parsed.value);
  }

  /** Sends a request, and returns a header field of a successful answer, which has to match `form`. */
  async readText(field: string, form: RegExp, request: BrokerAdminRequest): Promise<Result<string>> {
    const answer = await this.#answerTo(request);
    if (!answer.ok) return answer;
    const text = answer.value.fields.get(field) ?? '';
    return form.test(text) ? accepted(text) : this.#unknownForm(request);
  }

  async readNumber(field: string, request: BrokerAdminRequest): Promise<Result<number>> {
    const digits = await this.readText(field, /^-?\d{1,15}$/, request);
    return digits.ok ? accepted(Number(digits.value)) : digits;
  }

  #unknownForm({ code }: BrokerAdminRequest): Result<never> {
    return refused(
      'brokerRefused',
      `The broker at ${this.#target.address} answers request ${code} in an unknown form.`,
    );
  }

  async #answerTo({
    code,
    fields = {},
    body,
    timeoutMs,
    emptyCode,
  }: BrokerAdminRequest): Promise<Result<RemotingCommand>> {
    const { address, access } = this.#target;
    const request = signed({ code, fields: fieldsOf(fields), ...(body && { body }) }, access.account);
    this.requests += 1;
    const outcome = await this.#connection.request(request, timeoutMs ?? this.#target.timeoutMs);
    if (outcome.kind !== 'answered') return noAnswer(address);
    const { answer } = outcome;
    this.answerBytes += answer.body.length;
    if (answer.code === RESPONSE.success) return accepted(answer);
    if (answer.code === emptyCode) return accepted({ ...answer, body: Buffer.from('{}') });
    const advice = accountAdvice(answer, access);
    const said = withoutAccountName(answer.remark ?? `code ${answer.code}`, access.account);
    const remark = visibleText(said.slice(0, REMARK_CHARACTERS));
    // The advice for a missing ACL right names the right that elections need. The broker's own remark names the resource
    // that this request needs, so prefer it.
    const why = advice === null || advice.includes(LACKS_A_RIGHT) ? remark : advice;
    const sentences = [why.replace(/\.$/, ''), deniedRightAdvice(code, remark) ?? []].flat();
    return refused(
      'brokerRefused',
      `The broker at ${address} refuses request ${code}: ${sentences.join('. ')}.`,
    );
  }
}
