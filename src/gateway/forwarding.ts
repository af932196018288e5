/**
 * Passes receipts on to the gateway that holds their messages. That gateway's address comes from the tier, which gives
 * it only for a session of the same consumer group, and only to a token of that group. The token itself is never passed
 * on.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { GatewayAddress } from '../core/streams/session-messages.ts';
import { fetchThrough } from '../net/outbound/fetch.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { AdminClient } from '../sdk/admin-client.ts';
import type { ClientOptions } from './clients.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import { FORWARD_PATH, type Settlement } from './operations.ts';

const LIMITS = GATEWAY_LIMITS.forward;

/** Sends receipts to the gateway that holds their messages, and returns how many of them were valid. */
type Holder = (settlement: Settlement) => Promise<Result<number>>;

const GONE: Holder = async () => accepted(0);

function holderAt({ address, certificate }: GatewayAddress): Holder {
  // The host name is not checked, because the certificate is usually issued for the load balancer's name. Only the
  // certificate that the tier has supplied is trusted.
  const tls = { ca: certificate ?? [], allowPartialTrustChain: true, checkServerIdentity: () => undefined };
  const fetch = fetchThrough(resolver, { isBackground: true, tls });
  const url = `${certificate === null ? 'http' : 'https'}://${address}${FORWARD_PATH}`;
  return async (settlement) => {
    try {
      const response = await fetch(url, {
        method: 'POST',
        body: JSON.stringify(settlement),
        signal: AbortSignal.timeout(LIMITS.timeoutMs),
      });
      const chunks: Uint8Array[] = [];
      for await (const chunk of response.body ?? []) if (chunks.push(chunk) > 1) break;
      const count = /^\{"count":(\d{1,4})\}$/.exec(Buffer.concat(chunks).toString())?.[1];
      if (count === undefined) throw new Error('the answer is not that of a gateway');
      return accepted(Number(count));
    } catch (error) {
      return refused(
        'timedOut',
        `The gateway at ${address} holds these messages, and has not confirmed the receipts: ${messageOf(error)}. Try again. If it runs, check its option --advertise; if not, the messages come again.`,
      );
    }
  };
}

export class Forwarding {
  readonly #tier: ClientOptions;
  readonly #holders = new BoundedMap<string, Promise<Result<Holder>>>(LIMITS.known);

  constructor(tier: ClientOptions) {
    this.#tier = tier;
  }

  async settle(token: string, session: string, settlement: Settlement): Promise<Result<number>> {
    const key = `${session} ${settlement.consumerGroup} ${token}`;
    const known = this.#holders.get(key);
    const finding = known ?? this.#find(token, session, settlement.consumerGroup);
    this.#holders.set(key, finding);
    const holder = await finding;
    const settled = holder.ok ? await holder.value(settlement) : holder;
    if (!settled.ok || (holder.ok && holder.value === GONE)) this.#holders.delete(key);
    return settled;
  }

  async #find(
    token: string,
    session: string,
    consumerGroup: string,
    looksAgain = true,
  ): Promise<Result<Holder>> {
    const client = new AdminClient({ ...this.#tier, token, timeoutMs: LIMITS.timeoutMs });
    const answer = await client.call('gatewayList', {
      parameters: { consumerGroup },
      query: { cluster: this.#tier.cluster },
    });
    if (!answer.ok && answer.failure.kind === 'refused')
      return { ok: false, refusal: answer.failure.refusal };
    const found = answer.ok && answer.value.gateways.find((one) => one.session === session);
    if (found) return accepted(holderAt(found));
    if (!answer.ok || !answer.value.isComplete)
      return refused(
        'noLeader',
        'The tier cannot say now which gateway holds these messages. Try again shortly.',
      );
    // Ask once more after a pause. A gateway of 0.6.0 announces its address only with its session's second report, and
    // may have delivered a message before that.
    return looksAgain
      ? sleep(LIMITS.lookAgainMs).then(() => this.#find(token, session, consumerGroup, false))
      : accepted(GONE);
  }
}
