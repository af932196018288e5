/** Reads what RocketMQ's clients have written about a message into the trace topic, if they have tracing switched on. */
import type { DeliveryStatus } from '../../../../core/primitives/message-life.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';

/** One call of a group's listener. `outcome` is null while the call has not ended. */
export type TracedCall = {
  readonly consumerGroup: string;
  readonly wallMs: number;
  readonly host: string;
  readonly outcome: 'succeeded' | Pick<DeliveryStatus, 'reason'> | null;
};

export type Traces = { readonly producerGroup: string | null; readonly calls: readonly TracedCall[] };

/** The reasons of a failed listener call, indexed by the client's `ConsumeReturnType`. */
const REASONS = [
  '',
  'the listener timed out',
  'the listener threw an exception',
  'the listener returned null',
  'the listener asked for a retry',
];

/** One message of the trace topic holds many records, each a list of fields that begins with its kind. */
export function tracesOf(batches: readonly StoredMessage[], id: string): Traces {
  const records = batches.flatMap(({ body, bornHost: host }) =>
    body
      .toString()
      .split('\u0002')
      .map((text) => ({ host, fields: text.split('\u0001') })),
  );
  const ofKind = (kind: string, idAt: number) =>
    records.filter(({ fields }) => fields[0] === kind && fields[idAt] === id);
  const ends = new Map(
    ofKind('SubAfter', 2).map(({ fields: [, request, , , isSuccess, , code] }) => [
      request,
      isSuccess === 'true' ? ('succeeded' as const) : { reason: REASONS[Number(code)] || null },
    ]),
  );
  const calls = ofKind('SubBefore', 5).map(({ host, fields: [, time, , consumerGroup = '', request] }) => ({
    consumerGroup,
    host,
    wallMs: Number(time),
    outcome: ends.get(request) ?? null,
  }));
  return {
    producerGroup: ofKind('Pub', 5)[0]?.fields[3] ?? null,
    calls: calls.sort((one, other) => one.wallMs - other.wallMs),
  };
}
