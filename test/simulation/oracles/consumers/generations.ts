/**
 * Once a generation of a queue has begun, nobody reads, acknowledges or begins a handler under an older one. The exception is a
 * success that is counted as late; `outcomes.ts` holds that its message was handled.
 */
import { demand } from '../../world/violation.ts';
import { type Change, type ConsumerOracle, queueOfCall } from './consumer-oracle.ts';

type Owner = { readonly client: string; readonly generation: number };

export function generations(count: (what: string) => void): ConsumerOracle {
  /** Each effect is one object on all servers that it reaches. */
  const claims = new WeakMap<object, Owner>();
  /** By queue: the highest generation that any server has granted, and the last that a handler has seen. */
  const granted = new Map<string, Owner>();
  const handling = new Map<string, Owner>();

  /** Who claimed last before this change, as far as its server knows. */
  const ownerBefore = ({ server: { writes } }: Change, key: string): Owner | undefined => {
    for (let at = writes.length - 2; at >= 0; at -= 1)
      for (const effect of writes[at]?.effects ?? [])
        if (claims.has(effect) && effect[1] === key) return claims.get(effect);
    return undefined;
  };

  const noteClaim = (change: Change, key: string, owner: Owner): void => {
    const [, number, consumerGroup] = /:(\d+):owner:(.*)$/.exec(key) ?? [];
    const queue = `${change.brokerGroup}/${number} of ${consumerGroup}`;
    const before = ownerBefore(change, key) ?? owner;
    const isHandOver = before.client !== owner.client;
    demand(
      owner.generation >= before.generation + Number(isHandOver),
      'generations only rise',
      () =>
        `${queue} goes from ${before.client} at ${before.generation} to ${owner.client} at ${owner.generation}`,
    );
    if (isHandOver) count('queuesHandedOver');
    if (owner.generation > (granted.get(queue)?.generation ?? 0)) granted.set(queue, owner);
  };

  return {
    changed(change) {
      const { client, effects } = change;
      const isLate = effects.some(([kind, , name]) => kind === 'HSET' && name === 'lateSuccesses');
      if (isLate) count('lateSuccesses');
      for (const effect of effects) {
        const [kind, key, name, value] = effect;
        if (kind === 'HSET' && name === 'generation') {
          const owner = { client, generation: Number(value) };
          noteClaim(change, key, owner);
          claims.set(effect, owner);
        }
        if (kind !== 'XCLAIM' && (kind !== 'XACK' || isLate)) continue;
        const owner = ownerBefore(change, `${key}:owner:${name}`);
        demand(
          owner?.client === client,
          `nothing is ${kind === 'XACK' ? 'acknowledged' : 'read'} under an old generation`,
          () => `${client} touches ${value} of ${key}, which ${owner?.client} owns at ${owner?.generation}`,
        );
      }
    },
    began(call) {
      const {
        client,
        delivery: { generation, id },
      } = call;
      const queue = queueOfCall(call);
      const claim = granted.get(queue);
      const last = handling.get(queue);
      // An owner learns of its own new generation only with the answer to its claim.
      for (const other of [last, claim?.client === client ? undefined : claim])
        demand(
          other === undefined || generation >= other.generation + Number(other.client !== client),
          'no handler begins under an old generation',
          () =>
            `${client} begins ${id} in ${queue} at ${generation}, after ${other?.client} began ${other?.generation}`,
        );
      handling.set(queue, { client, generation });
    },
  };
}
