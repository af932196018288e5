/** Fetches a backup from the first node that gives one. It comes as a stream, which the admin client does not carry. */

import { backupEndpoints } from '../contract/backup.ts';
import { errorAnswerSchema } from '../contract/errors.ts';
import { withOpenEnumerations } from '../contract/open-enumerations.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { AdminAnswer, AdminClientOptions, AdminFailure } from '../sdk/admin-client.ts';
import { withUpgradeStep } from '../sdk/older-node.ts';

type Consume<Value> = (chunks: AsyncIterable<Uint8Array>) => Promise<Value>;

/** Bounds how much of an error response is read. A real refusal is far shorter. */
const REFUSAL_BYTES = 64 * 1024;

async function refusalOf(
  node: string,
  status: number,
  chunks: AsyncIterable<Uint8Array>,
): Promise<AdminFailure> {
  let text = Buffer.alloc(0);
  for await (const chunk of chunks) {
    text = Buffer.concat([text, chunk]);
    if (text.length > REFUSAL_BYTES) break;
  }
  try {
    const answer: unknown = JSON.parse(text.toString());
    const { code, message } = withOpenEnumerations(errorAnswerSchema).parse(answer).error;
    return { kind: 'refused', refusal: withUpgradeStep({ code, message }), node };
  } catch {
    throw new Error(`status ${status}`);
  }
}

/** Rejects if the node does not answer or the stream breaks. The timeout is an idle timeout, not a total one. */
async function downloadFrom<Value>(
  node: string,
  { token, timeoutMs, fetch = globalThis.fetch }: AdminClientOptions,
  allowStale: boolean,
  consume: Consume<Value>,
): Promise<AdminAnswer<Value>> {
  const ending = new AbortController();
  const silence = setTimeout(() => ending.abort(new Error(`silent for ${timeoutMs} ms`)), timeoutMs);
  async function* chunksOf({ body }: Response): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of body ?? []) {
        silence.refresh();
        yield chunk;
      }
      clearTimeout(silence);
    } catch (error) {
      ending.abort(error);
      throw error;
    }
  }
  try {
    const response = await fetch(new URL(`${backupEndpoints.backup.path}?allowStale=${allowStale}`, node), {
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      signal: ending.signal,
    });
    if (!response.ok)
      return { ok: false, failure: await refusalOf(node, response.status, chunksOf(response)) };
    const value = await consume(chunksOf(response));
    ending.signal.throwIfAborted();
    return { ok: true, value, node };
  } finally {
    clearTimeout(silence);
    ending.abort();
  }
}

export async function downloadBackup<Value>(
  connection: AdminClientOptions,
  allowStale: boolean,
  consume: Consume<Value>,
): Promise<AdminAnswer<Value>> {
  const details: string[] = [];
  let refusal: AdminFailure | null = null;
  for (const node of connection.nodes) {
    try {
      const answer = await downloadFrom(node, connection, allowStale, consume);
      if (answer.ok) return answer;
      refusal = answer.failure;
    } catch (error) {
      details.push(`${node}: ${messageOf(error instanceof Error ? (error.cause ?? error) : error)}`);
    }
  }
  return { ok: false, failure: refusal ?? { kind: 'unreachable', details } };
}
