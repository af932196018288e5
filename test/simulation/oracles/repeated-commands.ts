/** A leader does not fill the log with one command: a refused one is proposed again only after a growing pause. */
import { inspect } from 'node:util';
import { decodeCommand } from '../../../src/core/state/command-codec.ts';
import { demand } from '../world/violation.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

const WINDOW_MS = 10_000;
const MOST_IN_WINDOW = 12;

export function repeatedCommands(): Oracle {
  let overview = BEFORE_ANYTHING;
  /**
   * The types of the commands that clients have proposed. They are not judged, because simulated operators retry
   * without the leader's backoff.
   */
  const typesOfClients = new Set<string>();
  const decidedMs = new Map<string, number[]>();

  return {
    begin(everything) {
      overview = everything;
    },
    asked(_node, request) {
      if (request.type === 'propose') typesOfClients.add(request.command.type);
    },
    decided(_node, { term, data }) {
      if (data.byteLength === 0) return;
      const command = decodeCommand(data);
      if (typesOfClients.has(command.type) || ('by' in command && command.by === 'operator')) return;
      const text = inspect({ ...command, wallMs: 0, term }, { depth: null, breakLength: Infinity });
      const recent = (decidedMs.get(text) ?? []).filter((atMs) => overview.nowMs() - atMs < WINDOW_MS);
      decidedMs.set(text, [...recent, overview.nowMs()]);
      demand(
        recent.length < MOST_IN_WINDOW,
        'a refused command is repeated only after a growing pause',
        () => text,
      );
    },
  };
}
