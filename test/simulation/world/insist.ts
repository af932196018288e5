/** How an operator of a simulated tier makes a request. */
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Refusal } from '../../../src/core/primitives/refusal.ts';
import type { World } from './world.ts';

const RETRY_MS = 100;

/** Asks any node until the request is accepted, or until `refused` returns true for a refusal. */
export function insist(
  world: World,
  request: ClientRequest,
  done: () => void,
  refused: (refusal: Refusal) => boolean = () => false,
): void {
  const again = (): void => world.at(RETRY_MS, () => insist(world, request, done, refused));
  const node = must(world.nodes[Math.floor(world.nowMs) % world.nodes.length], 'a node');
  const taken = node.request(request, (reply) => {
    if (reply?.ok === true || reply?.refusal.code === 'duplicateName') done();
    else {
      if (reply !== null) world.note(`${request.type} refused: ${reply.refusal.message}`);
      if (reply === null || !refused(reply.refusal)) again();
    }
  });
  if (!taken) again();
}
