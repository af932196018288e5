/** Where a replay goes: to a whole topic through a producer, or to one consumer group through the nodes. */
import type { ArchivedMessage } from '../../archive/format/rows.ts';
import { GroupSender } from '../../archive/replay/group-sender.ts';
import { groupMessageOf, outgoingOf } from '../../archive/replay/outgoing.ts';
import { type Sender, TopicSender } from '../../archive/replay/sender.ts';
import { replayProducer, writableRoute } from '../../archive/replay/target.ts';
import type { SdkAccess } from '../../archive/sdk-access.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { failureText } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { type ReplayReceivers, receiversOf } from './replay-plan.ts';

export type ReplayTarget = ReplayReceivers & {
  readonly perSecond: number;
  /** Refuses a message that the target cannot get unchanged. */
  convert(archived: ArchivedMessage): Result<unknown>;
  open(stop: AbortSignal): { readonly sender: Sender; close(): Promise<void> };
};

type Wanted = { readonly to: string; readonly toGroup: string | null; readonly rate: number };

export async function targetOf(
  invocation: Invocation,
  access: SdkAccess,
  { to, toGroup, rate }: Wanted,
): Promise<Result<ReplayTarget>> {
  const { client, cluster } = invocation;
  const receivers = await receiversOf(invocation, to);
  const checked = await writableRoute(access, to);
  if (!checked.ok) return checked;
  const route = checked.value;
  const perSecond = Math.min(rate, route.limitPerSecond ?? rate);
  if (toGroup === null)
    return accepted({
      ...receivers,
      perSecond,
      convert: (archived) => outgoingOf(archived, route),
      open: (stop) => {
        const producer = replayProducer(access);
        return {
          sender: new TopicSender({ producer, route, perSecond, stop }),
          close: () => producer.close(),
        };
      },
    });
  const group = receivers.consumerGroups.find(({ name }) => name === toGroup);
  if (group === undefined && receivers.hasAllGroups) {
    const readers = receivers.consumerGroups.map(({ name }) => name).join(', ') || 'none';
    const message = `Consumer group ${toGroup} does not read topic ${to}. The topic's consumer groups are: ${readers}.`;
    return refused('unknownConsumerGroup', message);
  }
  const line = { parameters: { topic: to, consumerGroup: toGroup }, query: { cluster } };
  return accepted({
    consumerGroups: [group ?? { name: toGroup, owner: null }],
    hasAllGroups: true,
    perSecond,
    convert: groupMessageOf,
    open: (stop) => ({
      sender: new GroupSender({
        request: (body) => client.call('messageReplay', { ...line, body }),
        describe: failureText,
        perSecond,
        stop,
      }),
      close: async () => undefined,
    }),
  });
}
