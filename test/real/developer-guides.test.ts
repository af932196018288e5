/**
 * Runs the manual's code examples about testing and about generated clients, exactly as printed, against
 * `pollux dev`.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { portsFrom } from '../../src/main/dev/local-tier.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { startMockSet } from '../released/mock-set.ts';
import { placeClient } from '../support/client-package.ts';
import { freeDevPort, startDev } from '../support/dev.ts';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { startManualPager } from '../support/manual-pager.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { repositoryRoot } from '../support/repository.ts';
import { tierDirectory } from '../support/tier.ts';
import { startReceiver } from '../support/webhook-receiver.ts';

const GENERATOR = 'org.openapitools:openapi-generator-cli:7.16.0';
/** The generated client needs pydantic 2, which Debian 12 lacks. */
const PYTHON_PACKAGES = 'python=3.12 pydantic>=2 urllib3 python-dateutil';
const PROGRAMS = join(repositoryRoot, 'test/real/processes/generated-clients');
const COMMAND_LIMIT_MS = 600_000;

/**
 * This code is appended to the guide's Python program, to cover the operations that the guide does not show.
 */
const MORE_PYTHON = `
from pollux_gateway import ApiException, Batch, ExtendRequest, GiveBackRequest, ReceivedMessage
assert ReceivedMessage.from_dict({**messages[0].to_dict(), "isResent": True}).is_resent
batch = Batch(messages=[Message(body={"cents": 5}, tag="paid", properties={"a": "b"}), Message(body_base64="AP8=")])
assert len(gateway.send("orders", SendRequest(batch)).outcomes) == 2
retried = set()
while len(retried) < 2:
    for message in gateway.receive("orders", "billing", ReceiveRequest()).messages:
        receipts = [message.receipt]
        assert gateway.extend("orders", "billing", ExtendRequest(receipts=receipts)).count == 1
        if message.attempt == 1:
            gateway.give_back("orders", "billing", GiveBackRequest(receipts=receipts))
        else:
            assert gateway.acknowledge("orders", "billing", AcknowledgeRequest(receipts=receipts)).count == 1
            retried.add((message.body, message.body_base64, message.tag))
assert retried == {('{"cents":5}', None, "paid"), (None, "AP8=", None)}, retried
try:
    gateway.send("no-such-topic", SendRequest(Message(body="x")))
except ApiException as refusal:
    print(refusal.status)
`;

const blocksOf = (guide: string, wanted: string) =>
  codeBlocksOf(readFileSync(join(repositoryRoot, 'docs/guides', guide), 'utf8')).filter(
    ({ language }) => language === wanted,
  );

test('the guides for developers work as printed', long('governance'), async (t) => {
  const folder = tierDirectory();
  const port = await freeDevPort();
  const gateway = `http://127.0.0.1:${portsFrom(port)('gateway', 0)}`;
  // NODE_TEST_CONTEXT is unset, because a nested test runner that inherits it runs no files.
  const env = { ...process.env, GATEWAY: gateway, POLLUX_TOKEN: undefined, NODE_TEST_CONTEXT: undefined };
  const run = async (program: string, line: string): Promise<string> =>
    (await promisify(execFile)(program, line.split(' '), { cwd: folder, env, timeout: COMMAND_LIMIT_MS }))
      .stdout;
  const pager = await startManualPager(['docs/guides/dev.md', 'docs/guides/gateway.md']);
  t.after(pager.close);
  const line = [process.execPath, polluxEntry, 'dev', '--port', String(port)];
  const dev = await startDev(t, line, folder, { ...process.env, ...pager.devEnvironment });

  await t.test('the unit tests and the integration test pass', async () => {
    await placeClient(folder);
    for (const { lead, code } of blocksOf('dev.md', 'mjs')) {
      const name = /`(\S+\.mjs)`:$/.exec(lead)?.[1] ?? assert.fail(lead);
      writeFileSync(join(folder, name), code.replace(':7400', `:${port}`));
    }
    assert.match(await run(process.execPath, '--test'), /pass 3\n/);
  });

  const missing = ['mvn', 'micromamba', 'go'].find((program) => spawnSync('which', [program]).status !== 0);
  await t.test(
    'generated clients do every operation',
    leftOutIf(missing ? `there is no ${missing}` : null),
    async () => {
      writeFileSync(join(folder, 'openapi.json'), await (await fetch(`${gateway}/openapi.json`)).text());
      await Promise.all([
        run('mvn', `-q -B dependency:copy -Dartifact=${GENERATOR} -DoutputDirectory=. -Dmdep.stripVersion`),
        run('micromamba', `create -qy --no-pyc -p ./conda -c conda-forge ${PYTHON_PACKAGES}`),
      ]);
      for (const [options] of readText('docs/guides/gateway.md').matchAll(
        /(?<=^ {4}openapi-generator-cli ).*/gm,
      ))
        await run('java', `-jar openapi-generator-cli.jar ${options}`);

      writeFileSync(
        join(folder, 'python/example.py'),
        `${blocksOf('gateway.md', 'python')[0]?.code}${MORE_PYTHON}`,
      );
      assert.equal(await run(join(folder, 'conda/bin/python'), 'python/example.py'), 'hello\n404\n');

      await run('mvn', '-q -B -f java compile dependency:copy-dependencies -DincludeScope=runtime');
      const classPath = 'java/target/classes:java/target/dependency/*';
      assert.equal(await run('java', `-cp ${classPath} ${join(PROGRAMS, 'Generated.java')}`), 'passed\n');

      cpSync(join(PROGRAMS, 'generated.go'), join(folder, 'go/example/main.go'));
      // The generated module names a library that only its own tests use.
      writeFileSync(join(folder, 'go/go.mod'), 'module gateway\n\ngo 1.18\n');
      assert.equal(await run('env', `-C go GOCACHE=${folder}/go-cache go run ./example`), 'passed\n');
    },
  );
  await run(process.execPath, `${polluxEntry} application webhook-test --node http://127.0.0.1:${port}`);
  await pager.judge();
  await dev.end();
});

test('without Redis, pollux dev applies its files to a RocketMQ set, and calls only a webhook on this machine', async (t) => {
  const folder = tierDirectory();
  const port = await freeDevPort();
  const receiver = await startReceiver();
  t.after(receiver.close);
  for (const [name, webhook] of Object.entries({
    shop: receiver.url,
    billing: 'https://hooks.example.com/billing',
  })) {
    const topics = { [`${name}-events`]: { queues: { 'set-a': 2 } } };
    const application = {
      cluster: 'DefaultCluster',
      name,
      owner: 'team',
      contact: 'team@example.com',
      class: 'S3',
      webhook,
      topics,
    };
    writeFileSync(join(folder, `${name}.yaml`), JSON.stringify(application));
  }
  const line = [process.execPath, polluxEntry, 'dev', 'shop.yaml', 'billing.yaml', '--port', String(port)];
  const dev = await startDev(t, line, folder, { PATH: folder }, /.*end everything/s);
  assert.match(dev.welcome, /shop.yaml is applied again when a broker set registers.*No Redis runs/s);
  const node = { rocketmqPort: portsFrom(port)('rocketmq', 0) };
  const set = await startMockSet(node, 'set-a', `127.0.0.1:${await freePort()}`, 'idc-a');
  t.after(set.stop);
  await dev.says(/shop.yaml: applied.*billing.yaml: applied/s);
  const pollux = (words: string) =>
    promisify(execFile)(process.execPath, [
      polluxEntry,
      ...words.split(' '),
      '--cluster=DefaultCluster',
      '--node',
      `http://127.0.0.1:${port}`,
    ]);
  await pollux('application webhook-test shop');
  assert.deepEqual(
    receiver.calls.map(({ type }) => type),
    ['alert.raised', 'alert.cleared'],
  );
  await assert.rejects(pollux('application webhook-test billing'), /no webhook/);
  await dev.end();
});
