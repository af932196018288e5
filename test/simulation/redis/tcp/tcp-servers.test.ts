/** Model servers as a real client sees them over TCP. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Redis } from 'ioredis';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/ports.ts';
import { rawClient } from '../../../support/raw-client.ts';
import { TcpServers } from './tcp-servers.ts';

const MASTER = await freePort();
const SLAVE = await freePort();
const servers = new TcpServers('127.0.0.1');
await servers.add(MASTER, 'idc-a', 'repl-diskless-sync-delay 0');
await servers.add(SLAVE, 'idc-b', `replicaof 127.0.0.1 ${MASTER}`);
await eventually('the slave has its link up', () => servers.areLinked());

const clients: Redis[] = [];
function clientOf(port: number): Redis {
  const client = new Redis({ host: '127.0.0.1', port, retryStrategy: null }).on('error', () => undefined);
  clients.push(client);
  return client;
}

after(() => {
  for (const client of clients) client.disconnect();
  for (const port of [MASTER, SLAVE]) servers.kill(port);
});

test('commands may arrive in pieces, and other bytes end the connection', async (t) => {
  const { socket, heard } = await rawClient(t, MASTER);
  socket.write('*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$4\r\nno');
  await eventually('the first reply', () => heard() === '+PONG\r\n');
  socket.write('ne\r\nnonsense');
  await eventually('the connection ends', () => socket.destroyed);
  assert.equal(heard(), '+PONG\r\n$-1\r\n');
});

test('INFO has the sections that were asked for, with the fields of a real server', async () => {
  const text = await clientOf(MASTER).info('server', 'replication');
  assert.deepEqual(text.match(/^# \w+/gm), ['# Server', '# Replication']);
  assert.match(text, /^multiplexing_api:epoll\r$/m);
  assert.match(
    text,
    new RegExp(`^slave0:ip=127.0.0.1,port=${SLAVE},state=online,offset=\\d+,lag=\\d+\r$`, 'm'),
  );
});

test('a subscriber at the slave gets what is published at the master', async () => {
  const heard: string[] = [];
  await clientOf(SLAVE)
    .on('message', (_channel: string, message: string) => heard.push(message))
    .subscribe('news');
  await clientOf(MASTER).publish('news', 'hello');
  await eventually('the message arrives', () => heard.includes('hello'));
});

test('a script that turns replication off adds nothing to the log of writes', async () => {
  const master = clientOf(MASTER);
  const changes = async () => /rdb_changes_since_last_save:\d+/.exec(await master.info('persistence'))?.[0];
  const before = await changes();
  const script = `redis.set_repl(redis.REPL_NONE) redis.call('HSET', KEYS[1], 'a', '1') redis.call('DEL', KEYS[1])
    return redis.call('PUBLISH', 'probes', '1')`;
  assert.equal(await master.eval(script, 1, 'probe'), 0);
  assert.equal(await changes(), before);
  await master.hset('kept', 'a', '1');
  assert.notEqual(await changes(), before);
});

test('a slave at an isolated place acknowledges nothing until the cut ends', async () => {
  const master = clientOf(MASTER);
  servers.isolate('idc-a');
  await master.set('key', 'value');
  assert.equal(await master.wait(1, 50), 0);
  servers.isolate(null);
  assert.equal(await master.wait(1, 0), 1);
  assert.equal(await clientOf(SLAVE).get('key'), 'value');
});

test('a killed server closes its connections, refuses new ones, and comes back as another process', async (t) => {
  const runIdAt = async (client: Redis) => /run_id:\w+/.exec(await client.info('server'))?.[0];
  const client = clientOf(SLAVE);
  const before = await runIdAt(client);
  servers.kill(SLAVE);
  await eventually('the connection ends', () => client.status === 'end');
  await assert.rejects(rawClient(t, SLAVE), /ECONNREFUSED/);
  await servers.start(SLAVE);
  assert.notEqual(await runIdAt(clientOf(SLAVE)), before);
});
