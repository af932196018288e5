import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fetchThrough, NeverSentError } from '../../../src/net/outbound/fetch.ts';
import { resolver } from '../../../src/net/outbound/resolver.ts';
import { startReceiver } from '../../support/webhook-receiver.ts';

test('a redirect is not followed, and counts as a request that no node has got', async (t) => {
  const proxy = await startReceiver();
  const other = await startReceiver();
  t.after(() => [proxy.close(), other.close()]);
  Object.assign(proxy.answer, { status: 308, location: other.url });
  const body = JSON.stringify({ type: 'test', timestamp: new Date(), data: { name: 'one' } });
  await assert.rejects(
    fetchThrough(resolver)(proxy.url, { method: 'POST', body }),
    (error) => error instanceof NeverSentError && /redirect \(status 308\)/.test(error.message),
  );
  assert.equal(other.calls.length, 0);
});
