/** What listens at the address of a stopped server learns nothing that opens another one, and costs a node little. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { type Ground, type GroundServer, isWhole, prepareGround } from '../support/ground.ts';
import { standIn, usersLetIn } from './stand-in.ts';

const GROUP = 'orders-a';
const PASSWORD = 'the-password-of-the-operator-on-all-servers';
const ENOUGH_LOGINS = 30;
const MEGABYTE = Buffer.alloc(1024 * 1024, 'x');
let ground: Ground;

before(async () => {
  const password = { environment: 'SERVER_PASSWORD' };
  const redis = {
    steeringSecret: { file: 'steering-secret' },
    admin: { username: 'admin', password },
    applicationPassword: password,
  };
  ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
    redisConfig: [`requirepass ${PASSWORD}`, `user admin on >${PASSWORD} ~* &* +@all`],
    tier: { configuration: { redis }, environment: { SERVER_PASSWORD: PASSWORD } },
  });
});
after(async () => {
  await ground?.close();
});

function server(position: number): GroundServer {
  const found = ground.groups[0]?.servers[position];
  assert.ok(found);
  return found;
}

test('an endless INFO is cut off at its limit', async (t) => {
  const { redis } = server(1);
  await redis.kill();
  const takenMegabytes: number[] = [];
  const mock = await standIn(redis.port, (socket, request) => {
    if (!/INFO/i.test(request)) return void socket.write('+OK\r\n');
    let sent = 0;
    const more = (error?: Error | null): void => {
      if (!error && sent++ < 64) socket.write(MEGABYTE, more);
    };
    socket.on('close', () => takenMegabytes.push(sent)).write('$500000000\r\n', more);
  });
  t.after(() => mock.close());
  await eventually('nodes have asked', () => takenMegabytes.length >= 6);
  // The kernel's buffers take some megabytes that no node reads.
  assert.ok(Math.max(...takenMegabytes) < 16, `megabytes taken: ${takenMegabytes}`);
  await eventually('the operator is told why', async () =>
    JSON.stringify(await ground.group(GROUP)).includes('its answer is longer than'),
  );
});

test('what refuses all logins at the address of a slave hears none that opens another server', async (t) => {
  const mock = await standIn(server(1).redis.port);
  t.after(() => mock.close());
  await eventually('nodes have tried their logins', () => mock.logins.length >= ENOUGH_LOGINS);
  assert.deepEqual(await usersLetIn(mock.logins, [server(0).redis.address, server(2).redis.address]), []);
  await eventually('an alert names the server', async () =>
    JSON.stringify((await ground.tier.call('GET', '/v1/status')).body).includes(
      'Another server listens there',
    ),
  );
});

test('nor at the address of a master, which is failed over all the same', async (t) => {
  await server(1).redis.start();
  await eventually('the slave is a member again', async () => {
    const info = await server(1).redis.client({ password: PASSWORD }).info();
    const group = await ground.group(GROUP);
    return isWhole(group) && info.includes(`run_id:${group.replicas[1]?.incarnation}`);
  });
  const [, password = ''] = (await server(2)
    .redis.client({ username: 'admin', password: PASSWORD })
    .config('GET', 'masterauth')) as string[];
  await server(0).redis.kill();
  const mock = await standIn(server(0).redis.port);
  t.after(() => mock.close());
  await eventually('nodes have tried their logins', () => mock.logins.length >= ENOUGH_LOGINS);
  const others = [server(1).redis.address, server(2).redis.address];
  assert.deepEqual(await usersLetIn(mock.logins, others), []);
  await eventually('another master reigns', async () => {
    const { phase, master } = await ground.group(GROUP);
    return phase.kind === 'active' && master?.replica !== server(0).id;
  });
  assert.deepEqual(
    await usersLetIn([...mock.logins, { username: `repl-${server(2).id}`, password }], others),
    [],
  );
});
