/** Reads a node's server-sent events with `fetch`, because `EventSource` cannot send a token. */
import type { ErrorAnswer } from '../../contract/errors.ts';
import { authorizationOf, parseAnswer } from './client.ts';

/**
 * Calls `onData` with the data of each event, which a node sends as one line. Resolves when the stream has ended or was
 * aborted, with the node's refusal if it gave one.
 */
export async function readEvents(
  url: string,
  signal: AbortSignal,
  onData: (data: string) => void,
): Promise<ErrorAnswer['error'] | null> {
  let reader: ReadableStreamDefaultReader<string> | undefined;
  try {
    const headers = { accept: 'text/event-stream', ...authorizationOf() };
    const response = await fetch(url, { headers, signal, cache: 'no-store' });
    if (!response.ok) return parseAnswer<ErrorAnswer>(await response.text()).error;
    reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  } catch {
    // The node is down, or a proxy has answered for it.
    return null;
  }
  for (let rest = ''; ; ) {
    const piece = await reader?.read().catch(() => undefined);
    if (piece?.value === undefined) return null;
    const lines = (rest + piece.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines)
      if (line.startsWith('data: ') && !signal.aborted) onData(line.slice('data: '.length));
  }
}
