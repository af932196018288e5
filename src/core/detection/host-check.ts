/** Finds out whether a host's kernel answers. Each attempt is a connection of its own, because a kernel repeats a lost SYN only after a second. */
import type { HostState } from './evidence.ts';

/** Dials the host once. Null says nothing about the host, as when this process has no file descriptor left. */
type Attempt = (atMs: number) => Promise<HostState | null>;

/** Calls `found` once: with `gone` if every attempt ends so, and else with the first other result. The returned function cancels the check. */
export function checkHost(
  timers: { after(delayMs: number, action: () => void): () => void },
  attemptsAtMs: readonly number[],
  attempt: Attempt,
  found: (host: HostState | null) => void,
): () => void {
  let isOver = false;
  let unanswered = 0;
  const end = (): void => {
    isOver = true;
    for (const stop of stops) stop();
  };
  const attempted = (host: HostState | null): void => {
    if (host === 'gone') unanswered += 1;
    if (isOver || (host === 'gone' && unanswered < attemptsAtMs.length)) return;
    end();
    found(host);
  };
  const stops = attemptsAtMs.map((atMs) => timers.after(atMs, () => void attempt(atMs).then(attempted)));
  return end;
}
