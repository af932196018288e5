/**
 * Reads request bodies within a memory budget. It refuses a body that parsing would alter, or whose validation would
 * take too long.
 */

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { finished } from 'node:stream/promises';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { SDK_LIMITS } from '../sdk/limits.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import type { Upload, UploadBudget } from './upload-budgets.ts';

const { discardMs, messagesPerRequest } = GATEWAY_LIMITS;
const DEEPEST_BODY = 200;

const invalid = (why: string, field = 'body'): Result<never> => refused('invalidRequest', why, { field });

export type BodyLimits = { readonly budget: UploadBudget; readonly mostBytes: number };

/**
 * Reads a request's body. Its bytes count against the budget until the response has ended. `done` is not called if the
 * caller hangs up.
 */
export function readBody(
  request: IncomingMessage,
  response: ServerResponse,
  { budget, mostBytes }: BodyLimits,
  done: (body: Result<Buffer>) => void,
): void {
  const chunks: Buffer[] = [];
  const release = (): void => {
    request.off('data', onData).off('end', onEnd);
    budget.release(upload);
    chunks.length = 0;
    upload.bytes = 0;
  };
  const upload: Upload = {
    bytes: 0,
    // Discard the rest of the body before answering. A client that is still sending when the connection closes would
    // see a reset instead of the refusal.
    refuse(refusal) {
      release();
      void finished(request.resume(), { signal: AbortSignal.timeout(discardMs) })
        .catch(() => undefined)
        .then(() => done(refusal));
    },
  };
  const onData = (chunk: Buffer): void => {
    if (upload.bytes + chunk.length > mostBytes) {
      upload.refuse(
        refused('bodyTooLarge', `The body is larger than ${mostBytes} bytes.`, {
          field: 'body',
          expected: `at most ${mostBytes} bytes`,
        }),
      );
      return;
    }
    chunks.push(chunk);
    upload.bytes += chunk.length;
    budget.take(upload, chunk.length);
  };
  const onEnd = (): void => done(accepted(Buffer.concat(chunks.splice(0))));
  if (response.closed) return;
  response.on('close', release);
  request.on('data', onData).on('end', onEnd);
}

function decode(bytes: Buffer, contentType: string): Result<string> {
  const charset = /;\s*charset="?([\w:.-]{1,40})/i.exec(contentType)?.[1] ?? 'UTF-8';
  // ASCII is decoded as UTF-8, because `TextDecoder` treats the name `ascii` as windows-1252, and would accept any
  // byte.
  const isUnicode = /^(utf-?8|(us-)?ascii)$/i.test(charset);
  if (isUnicode && isUtf8(bytes)) return accepted(bytes.toString().replace(/^\uFEFF/, ''));
  try {
    // Without `stream`, some versions of Node read windows-1252 as Latin-1, and lose the euro sign.
    const label = /^utf-16$/i.test(charset) && bytes[0] === 0xfe ? 'utf-16be' : charset;
    const decoder = new TextDecoder(isUnicode ? 'utf-8' : label, { fatal: true });
    return accepted(decoder.decode(bytes, { stream: true }) + decoder.decode());
  } catch {
    return invalid(
      `The body cannot be read as ${charset}. Send UTF-8, or name its charset in Content-Type. Send bytes as \`bodyBase64\`.`,
    );
  }
}

const digitsOf = (number: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*|\./gi, ''))?.[0] ?? '';

/** Returns a number of this JSON text that a double cannot hold, such as an id of 64 bits. */
function inexactNumberIn(json: string): string | undefined {
  if (!/[:,[]\s*-?(?:[\d.]{16}|[\d.]{1,15}e)/i.test(json)) return undefined;
  const numbers = json
    .replace(/\\./g, '')
    .replace(/"[^"]*"/g, '')
    .match(/\d[\d.e+-]{4,}/gi);
  return numbers?.find((number) => digitsOf(number) !== digitsOf(String(Number(number))));
}

/**
 * Says why a parsed body has too many entries or levels, or returns null. This runs before validation, which would
 * report every wrong entry of a huge list. The JSON of a message's own body (`isOwn`) is not validated, so only its
 * depth is limited.
 */
function excessIn(value: unknown, name: string, depth: number, isOwn: boolean): string | null {
  if (typeof value !== 'object' || value === null) return null;
  if (depth > DEEPEST_BODY) return `The body is nested more than ${DEEPEST_BODY} levels deep.`;
  const isList = Array.isArray(value);
  const keys = isList ? value : Object.keys(value);
  const most = isList ? messagesPerRequest : SDK_LIMITS.propertiesPerMessage;
  if (!isOwn && keys.length > most) return `${name} has ${keys.length} entries; it may have at most ${most}.`;
  if (!isOwn && Object.hasOwn(value, '__proto__')) return `${name} has the key __proto__.`;
  for (const key of keys) {
    const excess = isList
      ? excessIn(key, name, depth + 1, isOwn)
      : excessIn(Reflect.get(value, key), key, depth + 1, isOwn || key === 'body');
    if (excess !== null) return excess;
  }
  return null;
}

/**
 * The media type is ignored, because `curl -d` and Python's urllib label JSON as form data. This allows no cross-site
 * request, because a browser's form cannot carry the token.
 */
export function parseJson(bytes: Buffer, contentType = ''): Result<unknown> {
  const text = decode(bytes, contentType);
  if (!text.ok) return text;
  let value: unknown;
  try {
    value = JSON.parse(text.value || '{}') ?? {};
  } catch {
    return invalid('The body is not JSON.');
  }
  const excess = excessIn(value, 'The request', 0, false);
  if (excess !== null) return invalid(excess);
  const number = inexactNumberIn(text.value);
  return number === undefined
    ? accepted(value)
    : invalid(`The number ${number.slice(0, 40)} would lose digits. Send the message's JSON as a string.`);
}
