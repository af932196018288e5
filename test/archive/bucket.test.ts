/** Stores that differ from Amazon's, as reports of their users describe them. SeaweedFS is in `real/archive.test.ts`. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { S3Store } from '../../src/archive/stores/s3-store.ts';

type Refusal = readonly [status: number, code: string];

/** A bucket that takes every request which `refusalOf` lets pass. Each deletion leaves a marker if `isVersioned`. */
async function bucketFor(
  t: TestContext,
  refusalOf: (request: IncomingMessage) => Refusal | null,
  isVersioned = false,
): Promise<S3Store> {
  const server = createServer(async (request, response) => {
    await request.toArray();
    const [status, code] = refusalOf(request) ?? [200, null];
    if (isVersioned && request.method === 'DELETE') response.setHeader('x-amz-delete-marker', 'true');
    const body =
      code === null ? '<Result/>' : `<Error><Code>${code}</Code><Message>${code}</Message></Error>`;
    response.writeHead(status).end(request.method === 'GET' || code !== null ? body : '');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const before = process.env;
  t.after(() => {
    process.env = before;
    server.close().closeAllConnections();
  });
  // The names below `localhost` are loopback addresses, but not every system's resolver knows that.
  const { lookup } = dns;
  t.mock.method(dns, 'lookup', (name: string, ...rest: unknown[]) => {
    assert.match(name, /^(messages\.)?localhost$/);
    return Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]);
  });
  process.env = {
    AWS_ENDPOINT_URL: `http://localhost:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'archiver',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  return new S3Store('messages', []);
}

test('an archiver can use stores with the bucket in the host name, without CRC headers, or with 404 for a deletion', async (t) => {
  const store = await bucketFor(t, ({ method, headers }) => {
    if (!headers.host?.startsWith('messages.')) return [403, 'SecondLevelDomainForbidden'];
    if (Object.keys(headers).some((name) => name.includes('checksum'))) return [501, 'NotImplemented'];
    return method === 'DELETE' ? [404, 'NoSuchKey'] : null;
  });
  assert.deepEqual(await store.checkRights(), []);
});

test('a login that may not delete is refused', async (t) => {
  const store = await bucketFor(t, ({ method }) => (method === 'DELETE' ? [403, 'AccessDenied'] : null));
  await assert.rejects(store.checkRights(), /cannot be cleared of old files: AccessDenied/);
});

test('a login that may not delete versions gets a warning, and cannot erase', async (t) => {
  const refusalOf = ({ url = '' }: IncomingMessage): Refusal | null =>
    /[?&]version/.test(url) ? [403, 'AccessDenied'] : null;
  const store = await bucketFor(t, refusalOf, true);
  assert.match((await store.checkRights()).join(), /Expired days stay readable.*s3:DeleteObjectVersion/);
  await assert.rejects(
    store.removeOldVersions('cluster=default', () => true),
    /needs s3:ListBucketVersions/,
  );
});
