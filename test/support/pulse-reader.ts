/** Reads `/v1/pulse` as a page does, and holds every event to the contract. */
import assert from 'node:assert/strict';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import type { PulseEvent, PulseFrame } from '../../src/contract/pulse.ts';
import { eventually } from './eventually.ts';

export type PulseReader = {
  /** All so far, in their order. */
  readonly events: readonly PulseEvent[];
  bytes(): number;
  /** The first frame from now on that is as wanted; at the first call, from the start of the stream on. */
  frame(what: string, isWanted?: (frame: PulseFrame) => boolean): Promise<PulseFrame>;
  /** Throws if an event broke the contract. */
  close(): Promise<void>;
};

function eventOf(block: string): PulseEvent[] {
  const [, name, data] = /^event: (.*)\ndata: (.*)$/.exec(block) ?? [];
  if (data === undefined) return [];
  const event = ENDPOINTS.pulse.answer.parse(JSON.parse(data));
  assert.equal(name, event.type);
  return [event];
}

export async function readPulse(httpUrl: string, query = ''): Promise<PulseReader> {
  const { status, body } = await fetch(`${httpUrl}/v1/pulse${query}`);
  assert.ok(status === 200 && body !== null, `the stream was answered with ${status}`);
  const chunks = body.pipeThrough(new TextDecoderStream()).getReader();
  const events: PulseEvent[] = [];
  let bytes = 0;
  let rest = '';
  let broken: unknown = null;
  const read = async (): Promise<void> => {
    for (;;) {
      // The node may be killed.
      const { value } = await chunks.read().catch(() => ({ value: undefined }));
      if (value === undefined) return;
      bytes += value.length;
      const blocks = `${rest}${value}`.split('\n\n');
      rest = blocks.pop() ?? '';
      events.push(...blocks.flatMap(eventOf));
    }
  };
  const reading = read().catch((error: unknown) => {
    broken = error;
  });
  let taken = 0;
  return {
    events,
    bytes: () => bytes,
    frame: (what, isWanted = () => true) => {
      const from = taken === 0 ? 0 : events.length;
      taken += 1;
      return eventually(what, () => {
        assert.ifError(broken);
        return (
          events
            .slice(from)
            .filter((event) => event.type === 'frame')
            .find(isWanted) ?? null
        );
      });
    },
    close: async () => {
      await chunks.cancel().catch(() => undefined);
      await reading;
      assert.ifError(broken);
    },
  };
}
