import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareSettings } from '../../../../../src/governance/brokers/rocketmq/details/settings.ts';
import { WITHHELD } from '../../../../../src/governance/topics/details.ts';

test("no secret is shown, whether it is RocketMQ's or a plug-in's", () => {
  const secrets = [
    'initAuthenticationUser={"username":"root","password":"4711"}',
    'innerClientAuthenticationCredentials={"accessKey":"a","secretKey":"4711"}',
    'socksProxyConfig={"0.0.0.0/0":{"password":"4711"}}',
    'metricsGrpcExporterHeader=authorization:4711',
    'objectStoreSecretKey=4711',
    'keystorePassword=4711',
    'pluginUrl=mysql://root:4711@db',
    'pluginPem=-----BEGIN PRIVATE KEY-----\nabc4711==\nabd4711=\n-----END PRIVATE KEY-----',
  ];
  const settings = compareSettings([secrets.join('\n')]);
  assert.deepEqual(
    settings.map(({ values }) => values),
    secrets.map(() => [WITHHELD]),
  );
  assert.doesNotMatch(JSON.stringify(settings), /4711/);
});

test('a setting differs if a broker that has answered has another value, or none', () => {
  const master =
    'brokerId=0\r\nflushDiskType=SYNC_FLUSH\r\nmaxMessageSize=4096\r\nnewSwitch=true\r\nsecretKey=a\r\n';
  const slave = 'brokerId=1\nflushDiskType=ASYNC_FLUSH\nmaxMessageSize=4096\nsecretKey=b\n';
  assert.deepEqual(
    compareSettings([master, slave, null]).map(({ name, values, difference }) => [
      name,
      ...values,
      difference,
    ]),
    [
      ['brokerId', '0', '1', null, 'expected'],
      ['flushDiskType', 'SYNC_FLUSH', 'ASYNC_FLUSH', null, 'unexpected'],
      ['maxMessageSize', '4096', '4096', null, 'none'],
      ['newSwitch', 'true', null, null, 'unexpected'],
      ['secretKey', WITHHELD, WITHHELD, null, 'unexpected'],
    ],
  );
});
