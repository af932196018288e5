/** A client of RocketMQ's protocol as a script needs it: one connection, one call after the other, everything kept. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import type { RequestCode } from '../../src/rocketmq/wire/codes.ts';
import { type ConnectionEnd, endText, RemotingConnection } from '../../src/rocketmq/wire/connection.ts';
import {
  type FieldValue,
  fieldsOf,
  type RemotingCommand,
  type SerializeType,
} from '../../src/rocketmq/wire/remoting-command.ts';
import { WAIT_LIMIT_MS } from './eventually.ts';

export type Asked = {
  readonly fields?: Readonly<Record<string, FieldValue>>;
  /** Bytes as they are, anything else as JSON. */
  readonly body?: unknown;
  readonly serializeType?: SerializeType;
};

export type RemotingClient = {
  readonly socket: Socket;
  /** What came back, whatever it says; throws when nothing did. */
  ask(code: number, asked?: Asked): Promise<RemotingCommand>;
  tell(code: number, asked?: Asked): void;
  readonly ended: Promise<ConnectionEnd>;
  close(): void;
};

const BOUNDS = {
  frameBytes: 16_777_216,
  outgoingBytes: 64 * 1024 * 1024,
  served: 1,
  asked: 4_096,
  idleMs: 10 * WAIT_LIMIT_MS,
};

const contentOf = (code: number, { fields = {}, body, serializeType = 'json' }: Asked) => ({
  // Any number may be sent; scripts send unknown ones as well.
  code: code as RequestCode,
  fields: fieldsOf(fields),
  serializeType,
  ...(body === undefined ? {} : { body: Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)) }),
});

export async function remotingClient(at: {
  readonly host?: string;
  readonly port: number;
  /** The address that the other side sees. */
  readonly from?: string;
  readonly tls?: ConnectionOptions;
}): Promise<RemotingClient> {
  const target = { host: at.host ?? '127.0.0.1', port: at.port, localAddress: at.from };
  const socket = at.tls === undefined ? connect(target) : connectTls({ ...at.tls, ...target });
  await once(socket, at.tls === undefined ? 'connect' : 'secureConnect');
  let onEnd: (end: ConnectionEnd) => void = () => undefined;
  const ended = new Promise<ConnectionEnd>((resolve) => {
    onEnd = resolve;
  });
  const connection = new RemotingConnection(socket, BOUNDS, {
    onRequest: () => ({ code: 0 }),
    onBug: (error) => {
      throw error;
    },
    onEnd,
  });
  return {
    socket,
    ended,
    async ask(code, asked = {}) {
      const outcome = await connection.request(contentOf(code, asked), WAIT_LIMIT_MS);
      if (outcome.kind === 'answered') return outcome.answer;
      const why = outcome.kind === 'ended' ? endText(outcome.end) : outcome.kind;
      throw new Error(`request ${code} was not answered: ${why}`);
    },
    tell: (code, asked = {}) => connection.tell(contentOf(code, asked)),
    close: () => connection.destroy('the script is over'),
  };
}

export const bodyOf = (answer: RemotingCommand): unknown => JSON.parse(answer.body.toString());
