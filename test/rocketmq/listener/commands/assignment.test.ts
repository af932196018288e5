import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { RECENT_LOSS_MS } from '../../../../src/core/alerts/idc-losses.ts';
import { consumerGroupName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { idcLostAlert } from '../../../core/alerts/idc-lost.ts';
import {
  AUTHOR,
  BROKER_B,
  CLUSTER,
  IDC_A,
  IDC_B,
  registration,
  version,
} from '../../../core/state/broker-set-fixture.ts';
import type { CommandOf } from '../../../core/state/ledger.ts';
import { must } from '../../../http/fake-node.ts';
import { openListener } from '../open-listener.ts';

const QUEUES = ['q 0 broker-a', 'q 1 broker-a', 'q 0 broker-b', 'q 1 broker-b'];
/** The first is placed by its address. The second names its IDC, which goes before its address. */
const IN_A = '10.1.0.9@one~pollux1~';
const IN_B = '10.1.0.8@two~pollux1~IDC-B@unit';
const GROUP = { cluster: CLUSTER, name: consumerGroupName('billing') };

async function opened(t: TestContext) {
  const { node, client, bugs } = await openListener(t);
  must(node.apply(registration(1)));
  must(node.apply(registration(2, { name: BROKER_B, site: IDC_B })));
  must(node.apply({ type: 'consumerGroup.add', ...GROUP, owner: '', labels: {} }));
  const connection = await client();
  const ask = (lines: readonly string[], consumerGroup = 'billing') =>
    connection.ask(REQUEST.assignQueues, { fields: { consumerGroup }, body: Buffer.from(lines.join('\n')) });
  const assigned = async (members: readonly string[], group?: string): Promise<string[]> => {
    const { code, body, remark } = await ask([...QUEUES, ...members.map((id) => `m ${id}`)], group);
    assert.equal(code, RESPONSE.success, remark ?? '');
    return body.toString().split('\n');
  };
  return { node, ask, assigned, bugs };
}

describe('29001, the queues of each member', () => {
  it("gives an IDC's queues to its members, in whatever order they are named", async (t) => {
    const { assigned } = await opened(t);
    assert.deepEqual(await assigned([IN_A, IN_B]), ['0,0,1,1', '']);
    assert.deepEqual(await assigned([IN_B, IN_A]), ['1,1,0,0', '']);
    assert.deepEqual(await assigned([IN_A, '10.1.0.9@three~pollux1~', IN_B]), ['0,1,2,2', '']);
  });

  it('gives the queues of an IDC without members to the others, and follows a master that moves', async (t) => {
    const { node, assigned } = await opened(t);
    assert.deepEqual(await assigned([IN_B]), ['0,0,0,0', '']);
    must(node.apply(registration(3, { site: IDC_B, dataVersion: version(2) })));
    must(node.apply(registration(4, { name: BROKER_B, site: IDC_A, dataVersion: version(2) })));
    assert.deepEqual(await assigned([IN_A, IN_B]), ['1,1,0,0', '']);
  });

  it('leaves out the paused members of that group, and names them', async (t) => {
    const { node, assigned } = await opened(t);
    const cases: readonly [CommandOf<'consumerGroup.pause'>['scope'], string[]][] = [
      [{ kind: 'member', member: 'one' }, ['1,1,1,1', '0']],
      [{ kind: 'member', member: IN_B }, ['0,0,0,0', '1']],
      [{ kind: 'idc', idc: IDC_B }, ['0,0,0,0', '1']],
      [{ kind: 'group' }, ['-1,-1,-1,-1', '0,1']],
    ];
    for (const [scope, expected] of cases) {
      must(node.apply({ type: 'consumerGroup.pause', ...GROUP, ...AUTHOR, scope, reason: '' }));
      assert.deepEqual(await assigned([IN_A, IN_B]), expected);
      assert.deepEqual(await assigned([IN_A, IN_B], 'other'), ['0,0,1,1', '']);
      must(node.apply({ type: 'consumerGroup.resume', ...GROUP, ...AUTHOR, scope }));
    }
  });

  it('gives the queues of members in a lost IDC to the others, while brokers may list dead members', async (t) => {
    const { node, assigned } = await opened(t);
    node.alertRows = [idcLostAlert(IDC_A, Date.now())];
    assert.deepEqual(await assigned([IN_A, IN_B]), ['1,1,1,1', '']);
    node.alertRows = [idcLostAlert(IDC_A, Date.now() - RECENT_LOSS_MS - 1_000)];
    assert.deepEqual(await assigned([IN_A, IN_B]), ['0,0,1,1', '']);
  });

  it('leaves the queues with members in a lost IDC if no other member may read', async (t) => {
    const { node, assigned } = await opened(t);
    node.alertRows = [idcLostAlert(IDC_A, Date.now())];
    assert.deepEqual(await assigned([IN_A]), ['0,0,0,0', '']);
    const scope = { kind: 'idc', idc: IDC_B } as const;
    must(node.apply({ type: 'consumerGroup.pause', ...GROUP, ...AUTHOR, scope, reason: '' }));
    assert.deepEqual(await assigned([IN_A, IN_B]), ['0,0,0,0', '1']);
  });

  it('refuses a body that is malformed or beyond the limits', async (t) => {
    const { ask, bugs } = await opened(t);
    const many = (count: number, line: (nth: number) => string) =>
      Array.from({ length: count }, (_, nth) => line(nth));
    const queues = many(LIMITS.queuesPerAllocationPlan, (nth) => `q ${nth} broker-a`);
    const members = many(LIMITS.consumersPerAllocationPlan, (nth) => `m 10.1.0.9@${nth}~pollux1~`);
    assert.equal((await ask([...queues, ...members])).code, RESPONSE.success);
    const bodies = [
      [],
      ['{}'],
      ['q -1 broker-a'],
      ['q 0'],
      ['m '],
      [`m ${'x'.repeat(LIMITS.opaqueCharacters + 1)}`],
      [...queues, 'q 0 broker-b'],
      [...members, `m ${IN_A}`],
      [...queues, ...members, `m ${IN_A}`],
    ];
    for (const body of bodies)
      assert.equal((await ask(body)).code, RESPONSE.requestCodeNotSupported, body.at(-1));
    assert.deepEqual(bugs, []);
  });

  it('answers for unknown sets, repeated lines and no members', async (t) => {
    const { ask, assigned, bugs } = await opened(t);
    assert.deepEqual(await assigned([]), ['-1,-1,-1,-1', '']);
    assert.equal((await ask(['q 0 some set', `m ${IN_A}`], 'a%b|c')).body.toString(), '0\n');
    assert.equal((await ask(['q 0 broker-a', 'q 0 broker-a', `m ${IN_A}`])).body.toString(), '0,0\n');
    assert.deepEqual(await assigned([IN_A, IN_A]), ['1,1,1,1', '']);
    assert.deepEqual(bugs, []);
  });
});
