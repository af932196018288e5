import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { openListener } from '../open-listener.ts';

describe('the key-value configuration', () => {
  it('is put, read, listed and taken away', async (t) => {
    const { client, bugs } = await openListener(t);
    const one = await client();
    const ask = (code: number, fields: Record<string, string>) => one.ask(code, { fields });
    const at = { namespace: 'ORDER_TOPIC_CONFIG', key: 'TopicA' };
    assert.equal((await ask(REQUEST.putKvConfig, { ...at, value: 'broker-a:4' })).code, RESPONSE.success);
    assert.equal((await ask(REQUEST.getKvConfig, at)).fields.get('value'), 'broker-a:4');
    assert.deepEqual(bodyOf(await ask(REQUEST.getKvListByNamespace, at)), {
      table: { TopicA: 'broker-a:4' },
    });
    assert.equal((await ask(REQUEST.deleteKvConfig, at)).code, RESPONSE.success);
    const gone = await ask(REQUEST.getKvConfig, at);
    assert.deepEqual(
      [gone.code, gone.remark],
      [RESPONSE.queryNotFound, 'No config item, Namespace: ORDER_TOPIC_CONFIG Key: TopicA'],
    );
    assert.equal((await ask(REQUEST.getKvListByNamespace, at)).code, RESPONSE.queryNotFound);
    assert.equal((await ask(REQUEST.deleteKvConfig, at)).code, RESPONSE.success, 'twice is no error');
    assert.deepEqual(bugs, []);
  });

  it('takes nothing without a namespace or key, and nothing that is too long', async (t) => {
    const { client, node } = await openListener(t);
    const one = await client();
    for (const fields of [{ namespace: 'n' }, { key: 'k' }, {}]) {
      const { code, remark } = await one.ask(REQUEST.putKvConfig, { fields });
      assert.deepEqual([code, remark], [RESPONSE.systemError, 'namespace or key is null']);
      assert.equal((await one.ask(REQUEST.deleteKvConfig, { fields })).code, RESPONSE.systemError);
    }
    const value = 'v'.repeat(LIMITS.rocketmqValueCharacters + 1);
    const { code } = await one.ask(REQUEST.putKvConfig, { fields: { namespace: 'n', key: 'k', value } });
    assert.equal(code, RESPONSE.systemError);
    assert.equal(node.state().namespaces.size, 0);
  });
});

describe('properties of stock servers', () => {
  it('are shown as they apply, and may be set to that', async (t) => {
    const one = await (await openListener(t, { orderMessageEnable: true })).client();
    const shown = (await one.ask(REQUEST.getNamesrvConfig)).body.toString().split('\n');
    const applying = ['orderMessageEnable=true', 'supportActingMaster=true', 'notifyMinBrokerIdChanged=true'];
    for (const line of applying) assert.ok(shown.includes(line), line);
    const body = Buffer.from(`${applying.join('\r\n')}\nenableTopicList = TRUE\n`);
    assert.equal((await one.ask(REQUEST.updateNamesrvConfig, { body })).code, RESPONSE.success);
  });

  it('are not changed, and the answer says what to do instead', async (t) => {
    const one = await (await openListener(t)).client();
    const cases = [
      [
        REQUEST.updateNamesrvConfig,
        'orderMessageEnable=true',
        /set rocketmq\.orderMessageEnable in the conf/,
      ],
      [
        REQUEST.updateNamesrvConfig,
        'enableTopicList=true\nlistenPort=1',
        /changed\. listenPort: set listen\.rocketmq/,
      ],
      [REQUEST.updateNamesrvConfig, 'supportActingMaster=false', /enableSlaveActingMaster/],
      [REQUEST.updateNamesrvConfig, 'constructor=undefined', /constructor: pollux has no such setting/],
      [REQUEST.updateControllerConfig, 'enableElectUncleanMaster=true', /pollux broker-set /],
      [REQUEST.updateControllerConfig, 'a=b\n'.repeat(10_000), /nothing was changed\.$/],
    ] as const;
    for (const [request, text, expected] of cases) {
      const { code, remark } = await one.ask(request, { body: Buffer.from(text) });
      assert.equal(code, RESPONSE.noPermission);
      assert.match(remark ?? '', expected);
    }
  });
});
