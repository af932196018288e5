import { inspect } from 'node:util';
import { unreachable } from '../core/primitives/assert.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { RefusalCode } from '../core/primitives/refusal.ts';
import { visibleText } from '../core/primitives/visible-text.ts';
import { asApplication } from './tracing/open-telemetry.ts';

/** The events of a producer or consumer. Without a listener, failures go to standard error. */
export type SdkEvent =
  /** A connection to a group's master is ready. */
  | { readonly type: 'connected'; readonly group: string; readonly epoch: number; readonly address: string }
  /** A connection to a group's master closed, or could not be opened. */
  | { readonly type: 'disconnected'; readonly group: string; readonly epoch: number; readonly detail: string }
  /** A newer route of the topic is in use. */
  | { readonly type: 'routeChanged'; readonly topic: string; readonly index: number }
  /** Nodes could not be asked, or refused; the client tries again. */
  | { readonly type: 'nodesRefused'; readonly code: string; readonly detail: string }
  /** A problem that no return value can report. The client goes on as far as it can. `messagesTrimmed` has a `topic`. */
  | { readonly type: 'problem'; readonly code: RefusalCode; readonly detail: string; readonly topic?: string }
  /** A send is tried again under the same message id. */
  | { readonly type: 'sendRetried'; readonly id: string; readonly group: string; readonly detail: string }
  /** The queues that a consumer reads have changed. */
  | {
      readonly type: 'allocated';
      readonly queues: readonly { readonly topic?: string; readonly group: string; readonly queue: number }[];
    }
  /** An operator has paused this consumer, or resumed it. */
  | { readonly type: 'paused'; readonly isPaused: boolean }
  /** The consumer group was missing on a master and has been made again, to be read from `fromId`. */
  | { readonly type: 'groupCreated'; readonly group: string; readonly queue: number; readonly fromId: string }
  /** The application's handler failed; the message comes again, unless that was its last attempt. */
  | {
      readonly type: 'handlerFailed';
      readonly id: string;
      readonly group: string;
      readonly queue: number;
      readonly error: unknown;
      readonly attempt?: number;
      /** Set if the call had several messages. The other fields then describe the first one. */
      readonly batchSize?: number;
    }
  /** A message became a dead letter; `pollux topic dead-letters` shows it. */
  | {
      readonly type: 'deadLetter';
      readonly id: string;
      readonly topic: string;
      readonly group: string;
      readonly queue: number;
      readonly attempts: number;
      readonly reason: string;
    }
  /** An entry of the stream is no message of this SDK; it was acknowledged and passed over. */
  | {
      readonly type: 'malformedEntry';
      readonly topic?: string;
      readonly group: string;
      readonly queue: number;
      readonly entryId: string;
    };

/** Receives the events of a producer or consumer. Its exceptions are ignored. */
export type SdkListener = (event: SdkEvent) => void;

/** Each kind of failure is printed at most once in this time. */
const QUIET_MS = 10_000;
const ERROR_CHARACTERS = 1_000;

/** Whatever an application may throw, as a bounded text. */
export const describeError = (error: unknown): string =>
  (error instanceof Error
    ? `${error.name}: ${messageOf(error)}`
    : typeof error === 'string'
      ? error
      : inspect(error, { breakLength: Number.POSITIVE_INFINITY })
  ).slice(0, ERROR_CHARACTERS);

/** The line to print for an event. Null if the event is no failure, or the SDK recovers from it by itself. */
function failureOf(event: SdkEvent): string | null {
  switch (event.type) {
    case 'problem':
    case 'nodesRefused':
      return event.detail;
    case 'handlerFailed': {
      const batch = event.batchSize === undefined ? '' : `a batch of ${event.batchSize} that begins with `;
      return `The handler failed on ${batch}message ${event.id}, attempt ${event.attempt ?? 1}: ${describeError(event.error)}`;
    }
    case 'deadLetter':
      return `Message ${event.id} of topic ${event.topic} was put aside; \`pollux topic dead-letters list\` shows it. ${event.reason}`;
    case 'malformedEntry':
      return `Entry ${event.entryId} in queue ${event.queue} of ${event.group} is not a pollux message, and was skipped.`;
    case 'connected':
    case 'disconnected':
    case 'routeChanged':
    case 'sendRetried':
    case 'allocated':
    case 'paused':
    case 'groupCreated':
      return null;
    default:
      return unreachable(event);
  }
}

function printFailures(): SdkListener {
  /** When each kind of failure was last printed. The map is bounded by the number of codes and event types. */
  const printed = new Map<string, { readonly atMs: number; skipped: number }>();
  return (event) => {
    const failure = failureOf(event);
    if (failure === null) return;
    const kind = 'code' in event ? event.code : event.type;
    const atMs = performance.now();
    const last = printed.get(kind);
    if (last !== undefined && atMs - last.atMs < QUIET_MS) {
      last.skipped += 1;
      return;
    }
    printed.set(kind, { atMs, skipped: 0 });
    const more =
      last === undefined || last.skipped === 0 ? '' : ` (and ${last.skipped} more since the last line)`;
    console.error(visibleText(`pollux: ${kind}: ${failure}${more}`));
  };
}

/** The application's listener, or one that prints failures. A listener that throws or rejects must not stop traffic. */
export function shielded(listener: SdkListener | undefined): SdkListener {
  const hear: (event: SdkEvent) => unknown = listener ?? printFailures();
  return (event) => {
    try {
      const returned = asApplication(() => hear(event));
      if (returned instanceof Promise) returned.catch(() => undefined);
    } catch {
      // The listener itself failed, so there is nowhere to report this.
    }
  };
}
