/** The request by which a node stores a message at a master, as a producer does (SEND_MESSAGE_V2). Its fields have names of one letter. */
import type { BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { encodeProperties } from '../../../rocketmq/wire/messages/stored.ts';

type Send = {
  readonly producerGroup: string;
  readonly topic: string;
  readonly queue: number;
  readonly bornWallMs: number;
  readonly properties: ReadonlyMap<string, string>;
  readonly body: Buffer;
  readonly sysFlag?: number;
  readonly flag?: number;
};

export const sendRequest = (send: Send): BrokerAdminRequest => ({
  code: ADMIN_REQUEST.sendMessage,
  fields: {
    a: send.producerGroup,
    b: send.topic,
    // The template, and the number of queues, for a topic that the broker would create by itself.
    c: 'TBW102',
    d: 1,
    e: send.queue,
    f: send.sysFlag ?? 0,
    g: send.bornWallMs,
    h: send.flag ?? 0,
    // With WAIT, the broker answers once its slaves have the message.
    i: encodeProperties(new Map([...send.properties, ['WAIT', 'true']])),
    // The attempts so far.
    j: 0,
    // The unit mode, and whether the body is a batch. Both are optional, but RocketMQ 5.2 fails without them.
    k: false,
    m: false,
  },
  body: send.body,
});
