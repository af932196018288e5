import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Clients } from '../../src/gateway/clients.ts';
import { GATEWAY_LIMITS } from '../../src/gateway/limits.ts';

test("a gateway that one application has filled still serves another's callers", async (t) => {
  // A producer connects to nothing before its first send.
  const clients = new Clients(
    { nodes: ['http://127.0.0.1:1'], cluster: 'default' },
    {
      logins: () => ({}),
      address: () => assert.fail('no subscription is made'),
      onEvent: () => undefined,
      checkToken: () => undefined,
    },
  );
  t.after(() => clients.close());
  const isServed = (application: string, number: number): boolean => {
    const token = `${application}-${number}`;
    const scope = [`default/${application}`];
    return clients.producerOf({ name: token, token, role: 'client', scope, expiresWallMs: null }).ok;
  };
  const last = GATEWAY_LIMITS.clients;
  for (let number = 1; number <= last; number += 1) assert.ok(isServed('noisy', number));
  assert.deepEqual(
    [isServed('noisy', last + 1), isServed('quiet', 1), isServed('noisy', last), isServed('noisy', 1)],
    [false, true, false, true],
  );
});
