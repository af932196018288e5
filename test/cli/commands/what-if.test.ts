/** `pollux what-if` and `pollux idc capacity`, through a real listener. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { incarnation, lineage } from '../../../src/core/primitives/identifiers.ts';
import { report } from '../../core/promotion/group-fixture.ts';
import { type FakeNode, fakeNode, keyOf, TOKEN } from '../../http/fake-node.ts';
import { closeListeners, openListener } from '../../http/listener-fixture.ts';
import { json } from '../../sdk/fake-node.ts';
import { repositoryRoot } from '../../support/repository.ts';
import { runAgainst, runLine } from '../run-against.ts';

afterEach(closeListeners);

/** All its nodes and servers are well. */
function wellNode(): FakeNode {
  const node = fakeNode();
  const health = node.nodeHealth();
  const self = must(health.nodes[0], 'the node itself');
  const nodes = [...node.store.members.values()].map(({ name, site }) => ({ ...self, node: name, site }));
  node.nodeHealth = () => ({ ...health, nodes });
  const unmeasured = { detail: '', heardMsAgo: 0, lagBytes: null, version: null, restartedMsAgo: null };
  node.serverRows = [...node.store.groups.values()].flatMap(({ cluster, name, replicas }) =>
    replicas.map(({ id, site, endpoints }) => ({
      cluster,
      group: name,
      id,
      site,
      address: endpoints.client,
      ...({ role: 'slave', state: 'up', ...unmeasured } as const),
    })),
  );
  const { figures } = node;
  const follows = { address: '', linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };
  node.figures = () => ({
    ...figures(),
    reportOf: (_, id) =>
      report(id, 2n ** 54n, {
        incarnation: incarnation(`run-${id}`),
        lineage: lineage('lineage-1'),
        ...(id.endsWith('-1') ? { role: 'master', follows: null } : { follows }),
      }),
  });
  node.rates.set(keyOf('orders-a'), 3 * 2 ** 20).set(keyOf('orders-b'), 2 ** 20);
  return node;
}

async function tier() {
  const listener = await openListener(wellNode());
  const pollux = (line: string) =>
    runLine(['--node', listener.url, ...line.split(' ')], { env: { POLLUX_TOKEN: TOKEN } });
  return { ...listener, pollux };
}

const QUESTIONS = {
  'IDC idc-a is lost': ['idc-a', 'IDC-A', 'idc idc-a is lost'],
  'the witness is lost': ['witness', 'the witness dies'],
  'the leading node node-a dies': ['leader', 'node node-a', 'the leader is killed'],
  'master orders-a-1 of orders-a dies': [
    'orders-a',
    'master of orders-a',
    '127.0.0.1:7101',
    'orders-a/orders-a-1',
  ],
  'the link between idc-a and idc-b is cut': [
    'link',
    'link idc-a idc-b',
    'the link between idc-a and idc-b is cut',
    'link idc-a:idc-b',
    'partition idc-a,idc-b',
  ],
  'slave orders-a-2 of orders-a has a full disk': ['disk full orders-a-2', 'orders-a-2 disk-full'],
  'master orders-b-1 of orders-b freezes': ['frozen orders-b', 'orders-b-1 hangs'],
  'slave orders-a-3 of orders-a lags': ['lagging slave orders-a-3', 'orders-a-3 lags'],
  'DNS is gone': ['dns', 'DNS gone'],
};

describe('pollux what-if', () => {
  it('takes what people type, and names a command that asks the same', async () => {
    const { pollux } = await tier();
    const ask = async (words: string) => {
      const { stdout } = await pollux(`what-if ${words} --json`);
      return (
        ENDPOINTS.whatIf.answer.safeParse(JSON.parse(stdout)).data ?? assert.fail(`${words}: ${stdout}`)
      ).question;
    };
    for (const [text, forms] of Object.entries(QUESTIONS)) {
      for (const words of forms) assert.equal((await ask(words)).text, text, words);
      const { command } = await ask(forms[0] ?? '');
      assert.equal((await ask(command.replace('pollux what-if ', ''))).text, text, command);
    }
  });

  it('says what is wrong with a question', async () => {
    const { pollux } = await tier();
    const wrong = [
      ['what-if', 1, /Say what fails.*idc-a, idc-b, witness/s],
      ['what-if idc-c', 1, /is called idc-c.*sites: idc-a, idc-b, witness; nodes: node-a/s],
      ['what-if idc-a idc-b', 1, /one failure at a time/],
      ['what-if link idc-a', 1, /two different sites/],
      ['what-if frozen lagging orders-a-2', 2, /names 2 failures/],
      ['what-if slave of orders-a', 2, /name the slave by its id/],
      ['what-if idc-a --capacity 40', 2, /followed by B, KB, MB/],
      ['idc capacity witness 1MB/s', 1, /not an IDC.*idc-a \| idc-b/s],
    ] as const;
    for (const [line, code, message] of wrong) {
      const { exit, stderr } = await pollux(line);
      assert.match(stderr, message);
      assert.equal(exit, code, line);
    }
  });

  it('notices that a question about a slave names a master, however the node words the question', async () => {
    const { pollux } = await tier();
    const answer = ENDPOINTS.whatIf.answer.parse(
      JSON.parse((await pollux('what-if orders-a --json')).stdout),
    );
    const question = { ...answer.question, text: 'orders-a loses its master' };
    const said = await runAgainst(() => json({ ...answer, question }), ['what-if', 'slave', 'orders-a']);
    assert.match(said.stderr, /name the slave by its id/);
  });

  it('prints the verdict first, then the tables, as its page shows them', async () => {
    const { pollux } = await tier();
    await pollux('group set orders-a --on-shortage degrade');
    assert.equal((await pollux('idc capacity idc-b 3MB/s')).stdout, 'idc-b can carry 3 MiB/s\n');
    const page = readFileSync(join(repositoryRoot, 'docs/guides/drills.md'), 'utf8');
    const [, example] = /\$ pollux what-if idc-a\n(.*?)```/s.exec(page) ?? [];
    assert.equal((await pollux('what-if idc-a')).stdout, example);
    assert.match((await pollux('what-if idc-a --capacity 1GB/s')).stdout, /1 GiB\/s +- +yes/);
    assert.match((await pollux('what-if idc-a --limit 1')).stdout, /and 1 more group; --limit/);
    await pollux('idc capacity idc-b --remove');
    assert.match((await pollux('idc capacity')).stdout, /^idc-b +1 +1 MiB\/s +- +-$/m);
  });

  it('needs no token, and lists untouched groups only on request', async () => {
    const { ask } = await tier();
    const listed = async (query: string) =>
      (await ask(ENDPOINTS.whatIf, `/v1/what-if?target=orders-a${query}`, { token: false })).groups.map(
        ({ group }) => group,
      );
    assert.deepEqual(await listed(''), ['orders-a']);
    assert.deepEqual(await listed('&all=true'), ['orders-a', 'orders-b']);
    assert.deepEqual(await listed('&search=S-B'), ['orders-b']);
  });
});
