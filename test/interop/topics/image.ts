/** A gateway from the container image, which has to bring the clients of Kafka and RocketMQ with it. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { ImageStore, packInto, ULIMITS } from '../../support/container-image.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import { COLD_BROKER } from '../conditions.ts';
import { gatewayAccess } from './access.ts';
import { Stage } from './cells.ts';
import type { Ground } from './ground.ts';

const IMAGE = 'localhost/pollux:test';

/** Starts the container with the same restrictions as the Helm chart sets. Returns the gateway's URL. */
async function startGatewayFromImage(t: TestContext, { redis, kafka }: Ground): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-image-'));
  const store = new ImageStore(join(directory, 'image'));
  t.after(async () => {
    await store.close();
    rmSync(directory, { recursive: true, force: true });
  });
  await packInto(join(directory, 'release'));
  await store.fromPackage(IMAGE, join(directory, 'release'));
  const address = `127.0.0.1:${await freePort()}`;
  await store.podman(
    'run',
    '--detach',
    '--name=gateway',
    '--pull=never',
    '--network=host',
    '--http-proxy=false',
    '--no-healthcheck',
    '--image-volume=ignore',
    '--read-only',
    '--read-only-tmpfs=false',
    '--cap-drop=ALL',
    ...ULIMITS,
    `--env=POLLUX_NODES=${redis.tier.urls.join()}`,
    `--volume=${kafka.brokersFile}:/etc/pollux/brokers.json:ro`,
    IMAGE,
    'gateway',
    '--idc=idc-a',
    `--listen=${address}`,
    '--brokers-file=/etc/pollux/brokers.json',
  );
  await eventually('the gateway is healthy', async () => (await fetch(`http://${address}/healthz`)).ok);
  return `http://${address}`;
}

export async function sendsFromImage(t: TestContext, ground: Ground): Promise<void> {
  const access = {
    ...gatewayAccess(await startGatewayFromImage(t, ground), ground.redis.tier.token),
    name: 'image' as const,
  };
  for (const kind of ['kafka', 'rocketmq'] as const)
    await t.test(kind, async () => {
      const stage = new Stage(ground, kind, access);
      const letter = { id: 'from-the-image', body: Buffer.from(`for ${kind}`) };
      await stage.declare();
      stage.start();
      try {
        await repeatOn([COLD_BROKER], () => stage.send(stage.plain, [letter]));
        const [received] = await stage.await(letter.id, 1);
        assert.deepEqual(received?.body, letter.body);
      } finally {
        await stage.stop();
      }
    });
}
