/** Encodes replies as RESP2 or RESP3 text, to be written as latin1. */

import { unreachable } from '../core/primitives/assert.ts';
import { matchesGlob } from '../core/primitives/glob.ts';
import type { Steps } from '../core/primitives/steps.ts';
import { joinInSteps } from '../platform/turns.ts';
import type { Publication } from './events/group-events.ts';
import { bulk, type Protocol, printable, type SentinelReply } from './reply.ts';
import { type SentinelUser, sees } from './users.ts';

/** Replaces line breaks, which would end a RESP status or error line early. */
const oneLine = (text: string): string => text.replace(/[\r\n]+/g, ' ');

export function encodeReply(reply: SentinelReply, protocol: Protocol): string {
  switch (reply.kind) {
    case 'simple':
      return `+${oneLine(reply.text)}\r\n`;
    case 'error':
      return `-${printable(oneLine(reply.text))}\r\n`;
    case 'integer':
      return `:${reply.value}\r\n`;
    case 'bulk':
      return `$${reply.text.length}\r\n${reply.text}\r\n`;
    case 'verbatim':
      return protocol === 3
        ? `=${reply.text.length + 4}\r\ntxt:${reply.text}\r\n`
        : `$${reply.text.length}\r\n${reply.text}\r\n`;
    case 'null':
      if (protocol === 3) return '_\r\n';
      return reply.of === 'array' ? '*-1\r\n' : '$-1\r\n';
    case 'array':
      return `*${reply.items.length}\r\n${encodeAll(reply.items, protocol)}`;
    case 'map': {
      const { pairs } = reply;
      const head = protocol === 3 ? `%${pairs.length}` : `*${pairs.length * 2}`;
      return `${head}\r\n${encodeAll(pairs.flat(), protocol)}`;
    }
    case 'push':
      return `${protocol === 3 ? '>' : '*'}${reply.items.length}\r\n${encodeAll(reply.items, protocol)}`;
    case 'encoded':
      return reply.bytes.toString('latin1');
    case 'sequence':
      return encodeAll(reply.items, protocol);
    default:
      return unreachable(reply);
  }
}

/** One item of an {@link encodedArray}. */
export const encodeItem = (reply: SentinelReply, protocol: Protocol): Buffer =>
  Buffer.from(encodeReply(reply, protocol), 'latin1');

/** An array of many items. Encoding each item as it is made takes no long turn, and keeps no tree of replies. */
export function* encodedArray(items: readonly Buffer[]): Steps<SentinelReply> {
  return { kind: 'encoded', bytes: yield* joinInSteps([Buffer.from(`*${items.length}\r\n`), ...items]) };
}

function encodeAll(replies: readonly SentinelReply[], protocol: Protocol): string {
  let text = '';
  for (const reply of replies) text += encodeReply(reply, protocol);
  return text;
}

/** A client with at least one subscription. */
export type Subscriber = {
  readonly protocol: Protocol;
  readonly user: SentinelUser;
  readonly channels: ReadonlySet<string>;
  readonly patterns: ReadonlySet<string>;
};

/** A key for a client's protocol, visible groups and subscriptions. Clients with the same key get the same bytes. */
export const subscriberKey = ({ protocol, user, channels, patterns }: Subscriber): string =>
  JSON.stringify([protocol, user.groups, [...channels], [...patterns]]);

/** The publications for one client, in order, once for each matching subscription. */
export function messageText(publications: readonly Publication[], subscriber: Subscriber): string {
  const { protocol, user, channels, patterns } = subscriber;
  const push = (items: readonly SentinelReply[]): string => encodeReply({ kind: 'push', items }, protocol);
  let text = '';
  for (const { channel, payload, masterName } of publications) {
    if (!sees(user, masterName)) continue;
    if (channels.has(channel)) text += push([bulk('message'), bulk(channel), bulk(payload)]);
    for (const pattern of patterns) {
      if (!matchesGlob(pattern, channel)) continue;
      text += push([bulk('pmessage'), bulk(pattern), bulk(channel), bulk(payload)]);
    }
  }
  return text;
}
