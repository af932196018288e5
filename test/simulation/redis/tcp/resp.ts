/** RESP2 as a server reads and writes it. One character of these strings is one byte (latin1). */
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import { wordsOf } from '../model-stream.ts';
import { NO_ID, wireWords } from '../replication-stream.ts';
import { type AnyReply, ErrorReply, type ServerMessage } from '../reply.ts';

type Parsed = { readonly command: RedisCommand; readonly end: number };

/** The array of bulk strings that begins at `start`. */
export function parseCommand(text: string, start: number): Parsed | 'incomplete' | 'malformed' {
  let at = start;
  const readLength = (type: string): number | 'incomplete' | 'malformed' => {
    if (at < text.length && text[at] !== type) return 'malformed';
    const lineEnd = text.indexOf('\r\n', at);
    if (lineEnd < 0) return 'incomplete';
    const length = Number(text.slice(at + 1, lineEnd));
    at = lineEnd + 2;
    return Number.isInteger(length) && length >= 0 ? length : 'malformed';
  };
  const count = readLength('*');
  if (typeof count !== 'number') return count;
  const command: string[] = [];
  while (command.length < count) {
    const length = readLength('$');
    if (typeof length !== 'number') return length;
    if (at + length + 2 > text.length) return 'incomplete';
    command.push(text.slice(at, at + length));
    at += length + 2;
  }
  return { command, end: at };
}

/** The model has one kind of string. Sentinel accepts `PONG` only as a status. */
const isStatus = (text: string): boolean => text === 'OK' || text === 'PONG' || text === 'QUEUED';

export function encodeReply(reply: AnyReply): string {
  if (typeof reply === 'string')
    return isStatus(reply) ? `+${reply}\r\n` : `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply === 'number') return `:${reply}\r\n`;
  if (reply === null) return '$-1\r\n';
  if (reply instanceof ErrorReply) return `-${reply.message}\r\n`;
  return `*${reply.length}\r\n${reply.map(encodeReply).join('')}`;
}

/** A client can read the backlog with `PSYNC`, as a node does to keep unreplicated writes. It gets no snapshot. */
export function encodeMessage(message: ServerMessage): string {
  switch (message.kind) {
    case 'reply':
      return encodeReply(message.reply);
    case 'continue':
      return `+CONTINUE ${message.replicationId}\r\n`;
    case 'stream':
      return wireWords(...wordsOf(message.entry));
    case 'fullResync':
      return `+FULLRESYNC ${NO_ID} 0\r\n`;
    case 'snapshot':
      return '';
  }
}
