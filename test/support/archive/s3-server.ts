/** SeaweedFS on loopback, as an S3 server that checks signatures. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { eventually } from '../eventually.ts';
import { freePort } from '../ports.ts';

const BUCKET = 'messages';
const PREFIX = 'old messages';
const LOGIN = { accessKeyId: 'archiver', secretAccessKey: 'the-secret-of-the-archiver' };

export const whyNoS3 = (): string | null =>
  spawnSync('weed', ['version']).status === 0 ? null : "SeaweedFS's program weed is not on the PATH";

async function storageOptions(
  directory: string,
  filerPort: number,
  filerGrpcPort: number,
): Promise<string[]> {
  const options = ['-ip=127.0.0.1', `-dir=${directory}`, '-master.telemetry=false', '-master.peers=none'];
  for (const part of ['master', 'volume'])
    options.push(`-${part}.port=${await freePort()}`, `-${part}.port.grpc=${await freePort()}`);
  return [
    ...options,
    '-master.volumeSizeLimitMB=64',
    '-volume.max=32',
    '-volume.minFreeSpace=0',
    '-filer',
    `-filer.port=${filerPort}`,
    `-filer.port.grpc=${filerGrpcPort}`,
    `-filer.localSocket=${join(directory, 'filer.sock')}`,
  ];
}

function startWeed(directory: string, line: readonly string[]) {
  const child = spawn('weed', ['-logtostderr', ...line], {
    cwd: directory,
    stdio: 'ignore',
    env: { PATH: process.env['PATH'] },
  });
  const ended = once(child, 'exit');
  const kill = (): boolean => child.kill('SIGKILL');
  process.once('exit', kill);
  return {
    child,
    async kill(): Promise<void> {
      kill();
      await ended;
    },
  };
}

/** The S3 gateway is a process of its own, so that its death is an outage, and no test of SeaweedFS's durability. */
export async function startS3() {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-s3-'));
  const credentials = [{ accessKey: LOGIN.accessKeyId, secretKey: LOGIN.secretAccessKey }];
  const identities = [{ name: 'archiver', credentials, actions: ['Admin'] }];
  writeFileSync(join(directory, 'users.json'), JSON.stringify({ identities }));
  const port = await freePort();
  const filerPort = await freePort();
  const filerGrpcPort = await freePort();
  const storage = startWeed(directory, [
    'server',
    ...(await storageOptions(directory, filerPort, filerGrpcPort)),
  ]);
  const gatewayLine = [
    's3',
    '-ip.bind=127.0.0.1',
    `-port=${port}`,
    `-port.grpc=${await freePort()}`,
    '-port.iceberg=0',
    `-filer=127.0.0.1:${filerPort}.${filerGrpcPort}`,
    '-config=users.json',
    `-localSocket=${join(directory, 's3.sock')}`,
  ];
  let gateway = startWeed(directory, gatewayLine);
  const endpoint = `http://127.0.0.1:${port}`;
  const client = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials: LOGIN });
  const takesWrites = () =>
    eventually('S3 takes writes', () =>
      client.send(new PutObjectCommand({ Bucket: BUCKET, Key: 'ready', Body: 'yes' })),
    );
  await eventually('S3 has the bucket', () => client.send(new CreateBucketCommand({ Bucket: BUCKET })));
  await takesWrites();
  return {
    url: `s3://${BUCKET}/${PREFIX}`,
    environment: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: LOGIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: LOGIN.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true',
    },
    async enableVersioning(): Promise<void> {
      const VersioningConfiguration = { Status: 'Enabled' } as const;
      await client.send(new PutBucketVersioningCommand({ Bucket: BUCKET, VersioningConfiguration }));
    },
    /** Writes an object and deletes it, as release 0.5.0 did with each segment. */
    async leaveOldVersion(path: string): Promise<void> {
      const object = { Bucket: BUCKET, Key: `${PREFIX}/${path}` };
      await client.send(new PutObjectCommand({ ...object, Body: 'an old version' }));
      await client.send(new DeleteObjectCommand(object));
    },
    /** The keys of all noncurrent versions and delete markers. */
    async oldVersions(): Promise<unknown[]> {
      const { Versions = [], DeleteMarkers = [] } = await client.send(
        new ListObjectVersionsCommand({ Bucket: BUCKET, Prefix: PREFIX }),
      );
      return [...Versions.filter(({ IsLatest }) => !IsLatest), ...DeleteMarkers].map(({ Key }) => Key);
    },
    freeze: () => gateway.child.kill('SIGSTOP'),
    kill: () => gateway.kill(),
    async restart(): Promise<void> {
      await gateway.kill();
      gateway = startWeed(directory, gatewayLine);
      await takesWrites();
    },
    async close(): Promise<void> {
      client.destroy();
      await Promise.all([gateway.kill(), storage.kill()]);
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

export type S3Server = Awaited<ReturnType<typeof startS3>>;
