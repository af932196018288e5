import type { FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';
import { groupBy, sum } from '../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { openTable } from '../core/primitives/unknown-values.ts';
import { REFUSAL_STATUS, refusalOfIssues } from '../http/refusals.ts';
import type { SendOutcome } from '../sdk/send-outcome.ts';
import type { BrokerHealth } from './broker-health.ts';
import type { GatewayCaller } from './callers.ts';
import type { Clients, SubscriptionName } from './clients.ts';
import type { Forwarding } from './forwarding.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import {
  type GatewayMessage,
  OPERATIONS,
  type Settlement,
  sendSchemas,
  settlementSchema,
} from './operations.ts';
import { sessionOfReceipt } from './receipts.ts';

export type GatewayAnswer = { readonly status: number; readonly body: unknown };
export type GatewayCall = {
  readonly caller: GatewayCaller;
  readonly reading: SubscriptionName;
  readonly body: unknown;
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
};
export type HandlerPorts = {
  readonly clients: Clients;
  readonly brokers: BrokerHealth;
  readonly forwarding: Forwarding;
  count(event: string, messages: number): void;
  onNewReader(request: FastifyRequest, caller: GatewayCaller): void;
};

const ok = (body: unknown): Result<GatewayAnswer> => accepted({ status: 200, body });

export function parse<Schema extends z.ZodType>(
  part: string,
  schema: Schema,
  input: unknown,
): Result<z.output<Schema>> {
  const parsed = schema.safeParse(input);
  return parsed.success
    ? accepted(parsed.data)
    : { ok: false, refusal: refusalOfIssues(part, input, parsed.error.issues) };
}

/**
 * The gateway passes a node's refusal on. If it does not know the code, it answers with 502 Bad Gateway. A tier refuses
 * a gateway with `upgradeUnfinished` only until it serves again, so the caller should retry.
 */
export const GATEWAY_STATUS = openTable(
  { ...REFUSAL_STATUS, upgradeUnfinished: REFUSAL_STATUS.noLeader },
  () => 502,
);

function statusOf(outcome: SendOutcome): number {
  if (outcome.kind !== 'refused') return outcome.kind === 'acknowledged' ? 200 : REFUSAL_STATUS.timedOut;
  return GATEWAY_STATUS[
    outcome.code === 'closed' || outcome.code === 'aborted' ? 'overloaded' : outcome.code
  ];
}

const messageOf = (
  { body, bodyBase64 = '', key, tag, properties, id, delayMs }: GatewayMessage,
  trace: FastifyRequest['headers'],
) => ({
  body: body ?? Buffer.from(bodyBase64, 'base64'),
  ...(key !== undefined && { key }),
  ...(tag && { tag }),
  ...(properties && { properties }),
  ...(id && { id }),
  ...(delayMs && { delayMs }),
  ...(trace['traceparent'] !== undefined && { trace }),
});

async function send(
  { clients, brokers, count }: HandlerPorts,
  { caller, reading: { topic }, body, request: { headers } }: GatewayCall,
): Promise<Result<GatewayAnswer>> {
  const isBatch = typeof body === 'object' && body !== null && 'messages' in body;
  const parsed = parse('body', isBatch ? sendSchemas.many : sendSchemas.one, body);
  if (!parsed.ok) return parsed;
  const producer = clients.producerOf(caller);
  if (!producer.ok) return producer;
  const messages = 'messages' in parsed.value ? parsed.value.messages : [parsed.value];
  const outcomes = await producer.value.sendBatch(
    topic,
    messages.map((message) => messageOf(message, headers)),
  );
  for (const { kind } of outcomes) count(`send_${kind}`, 1);
  // An unknown outcome decides the HTTP status before a refusal does. A caller that reads only the status must not
  // believe that nothing was written when a part of the batch may have been.
  const worst =
    outcomes.find(({ kind }) => kind === 'unknown') ?? outcomes.find(({ kind }) => kind === 'refused');
  if (worst === undefined || worst.kind === 'refused') brokers.noteUse(caller, topic, worst ?? null);
  return accepted({
    status: worst === undefined ? 200 : statusOf(worst),
    body: isBatch ? { outcomes } : outcomes[0],
  });
}

async function receive(
  { clients, brokers, count, onNewReader }: HandlerPorts,
  { caller, reading, body, request, reply }: GatewayCall,
): Promise<Result<GatewayAnswer>> {
  const wish = parse('body', OPERATIONS.receive.body, body);
  if (!wish.ok) return wish;
  // Generated clients send an empty list in place of one that the caller has not set.
  const tags = wish.value.tags?.length === 0 ? undefined : wish.value.tags;
  const subscription = clients.subscribe(caller, reading, tags);
  if (!subscription.ok) return subscription;
  const messages = await subscription.value.receive(wish.value, (end) => reply.raw.once('close', end));
  if (!messages.ok) {
    brokers.noteUse(caller, reading.topic, messages.refusal);
    return messages;
  }
  if (messages.value.length > 0) brokers.noteUse(caller, reading.topic, null);
  if (messages.value.length > 0 && subscription.value.isNewReader(request.ip)) onNewReader(request, caller);
  count('receive', messages.value.length);
  return ok({ messages: messages.value });
}

const settle =
  (operation: Settlement['operation']) =>
  async (
    { clients, forwarding, count }: HandlerPorts,
    { caller, reading, body }: GatewayCall,
  ): Promise<Result<GatewayAnswer>> => {
    const parsed = parse('body', OPERATIONS[operation].body, body);
    if (!parsed.ok) return parsed;
    const settlement = settlementSchema.parse({ ...parsed.value, ...reading, operation });
    const all = new Set(settlement.receipts);
    const bySession = [...groupBy(all, sessionOfReceipt)];
    const { holders } = GATEWAY_LIMITS.forward;
    if (bySession.length > holders)
      return refused('invalidRequest', `One request takes the receipts of at most ${holders} gateways.`, {
        field: 'receipts',
      });
    const own = clients.find(caller, reading);
    const results = await Promise.all(
      bySession.map(([session, receipts]) => {
        if (session === null) return accepted(0);
        const part = { ...settlement, receipts };
        const holder = session === own?.sessionId ? own : clients.ofSession(session);
        // Receipts of another consumer group are invalid in any case, so do not ask the tier, whose leader may be too
        // new to answer.
        if (holder !== undefined && !holder.reads(part)) return accepted(0);
        return holder?.token === caller.token
          ? accepted(holder.settle(part))
          : forwarding.settle(caller.token, session, part);
      }),
    );
    const taken = sum(results.map((result) => (result.ok ? result.value : 0)));
    count(operation, taken);
    if (taken > 0 && bySession.some(([session]) => session !== own?.sessionId)) own?.sendCallersOn();
    if (taken === all.size) return ok({ count: taken });
    const why =
      'Their leases have ended, they were given back, or their gateway has stopped. A message that was not acknowledged comes again.';
    return (
      results.find((result) => !result.ok) ??
      refused(
        'staleGeneration',
        `${all.size - taken} of the receipts are not valid, and ${taken} were taken. ${why}`,
        { field: 'receipts' },
      )
    );
  };

export const HANDLERS = {
  send,
  receive,
  acknowledge: settle('acknowledge'),
  giveBack: settle('giveBack'),
  extend: settle('extend'),
} satisfies Record<keyof typeof OPERATIONS, unknown>;

/**
 * Handles receipts that another gateway has forwarded. The request needs no token, because only the receiver of a
 * message knows its receipt.
 */
export function takeForwarded({ clients }: HandlerPorts, body: unknown): Result<GatewayAnswer> {
  const parsed = parse('body', settlementSchema, body);
  if (!parsed.ok) return parsed;
  return ok({
    count: clients.ofSession(sessionOfReceipt(parsed.value.receipts[0] ?? ''))?.settle(parsed.value) ?? 0,
  });
}
