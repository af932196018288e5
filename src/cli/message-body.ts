/** Shows the body of a message. */
import { isUtf8 } from 'node:buffer';
import { counted } from '../core/primitives/figure-text.ts';

const SHOWN_BINARY_BYTES = 1_024;

/** Formats a message body. UTF-8 is returned as it is, since all output is escaped later. Binary data becomes hex. */
export function bodySection(body: Buffer, bytes = body.length): readonly [heading: string, text: string] {
  const size = `${bytes > body.length ? `the first ${body.length} of ` : ''}${counted(bytes, 'byte')}`;
  // A body that was cut may end within a character.
  const isText = [0, 1, 2, 3].some(
    (less) => (less === 0 || bytes > body.length) && isUtf8(body.subarray(0, body.length - less)),
  );
  if (isText && !body.includes(0)) return [`BODY, ${size}`, body.toString()];
  const hex = body.toString('hex', 0, SHOWN_BINARY_BYTES);
  const lines = (hex.match(/.{1,64}/g) ?? []).map((line) => line.replace(/..(?=.)/g, '$& '));
  if (body.length > SHOWN_BINARY_BYTES) lines.push('... --json has all of it, in base64');
  return [`BODY, ${size}, in hexadecimal`, lines.join('\n')];
}
