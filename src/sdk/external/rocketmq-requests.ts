/**
 * Takes two avoidable costs out of each send of RocketMQ's client. The client makes one gRPC call for each message, so
 * they add up to a sixth of its processor time.
 */
import { randomUUID } from 'node:crypto';
import type { Producer } from 'rocketmq-client-nodejs';

const REQUEST_ID_HEADER = 'x-mq-request-id';

/**
 * Makes the client build its headers once a second. Besides the request's id, only their time changes, which has whole
 * seconds, and with it the signature.
 */
function reuseHeaders(producer: Producer): void {
  const build = producer.getRequestMetadata.bind(producer);
  let last: { readonly second: number; readonly headers: ReturnType<typeof build> } | null = null;
  producer.getRequestMetadata = () => {
    const second = Math.floor(Date.now() / 1_000);
    if (last?.second !== second) last = { second, headers: build() };
    const headers = last.headers.clone();
    headers.set(REQUEST_ID_HEADER, randomUUID());
    return headers;
  };
}

/**
 * gRPC captures the caller's stack at the start of each call, in case the call fails. The SDK reports only an error's
 * message. The limit is 0 only during that synchronous start, and `Reflect.set` tolerates a frozen `Error`.
 */
function captureNoStacks(producer: Producer): void {
  const requests = producer.getRpcClientManager();
  const send = requests.sendMessage.bind(requests);
  requests.sendMessage = (endpoints, request, timeoutMs) => {
    const { stackTraceLimit } = Error;
    Reflect.set(Error, 'stackTraceLimit', 0);
    try {
      return send(endpoints, request, timeoutMs);
    } finally {
      Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    }
  };
}

export function withCheaperRequests(producer: Producer): Producer {
  reuseHeaders(producer);
  captureNoStacks(producer);
  return producer;
}
