/** An archive in an S3 bucket. The client finds its login, region and endpoint as all of Amazon's tools do. */
import type { S3Client } from '@aws-sdk/client-s3';
import pLimit from 'p-limit';
import { loadS3 } from '../libraries.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { type ArchiveStore, attempt, type StoredFile } from './store.ts';

const { concurrentRequests, connectMs, idleMs } = ARCHIVE_LIMITS.s3;

/** Servers other than Amazon's seldom have a host name for each bucket, and accept this region by default. */
function optionsForOwnServer({ AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3, AWS_REGION }: NodeJS.ProcessEnv) {
  if (!AWS_ENDPOINT_URL && !AWS_ENDPOINT_URL_S3) return {};
  return { forcePathStyle: true, region: AWS_REGION || 'us-east-1' };
}

export class S3Store implements ArchiveStore {
  readonly name: string;
  readonly #s3 = loadS3();
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor(bucket: string, folders: readonly string[]) {
    this.name = `s3://${[bucket, ...folders].join('/')}`;
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
    this.#client = new this.#s3.S3Client({
      ...optionsForOwnServer(process.env),
      // Without timeouts, a request to a server that has fallen silent would never end.
      requestHandler: { connectionTimeout: connectMs, socketTimeout: idleMs },
    });
  }

  list(folder: string): Promise<StoredFile[]> {
    return attempt(this, 'read', async () => {
      const request = { Bucket: this.#bucket, Prefix: `${this.#prefix}${folder}/` };
      const files: StoredFile[] = [];
      for await (const page of this.#s3.paginateListObjectsV2({ client: this.#client }, request)) {
        for (const { Key, Size = 0, LastModified = new Date() } of page.Contents ?? []) {
          // Some tools store an empty object for each folder.
          if (Key === undefined || Key.endsWith('/')) continue;
          const path = Key.slice(this.#prefix.length);
          files.push({ path, bytes: Size, modifiedWallMs: LastModified.getTime() });
        }
      }
      return files;
    });
  }

  read(path: string): Promise<Buffer | null> {
    return attempt(this, 'read', async () => {
      try {
        const { Body } = await this.#client.send(new this.#s3.GetObjectCommand(this.#objectAt(path)));
        const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array();
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
      } catch (error) {
        if (error instanceof this.#s3.NoSuchKey) return null;
        throw error;
      }
    });
  }

  async write(path: string, content: Buffer): Promise<void> {
    const command = new this.#s3.PutObjectCommand({ ...this.#objectAt(path), Body: content });
    await attempt(this, 'written', () => this.#client.send(command));
  }

  /** Deletes one object with each request, because many servers refuse the checksum that the client sends with a list. */
  async remove(paths: readonly string[]): Promise<void> {
    await attempt(this, 'written', () =>
      pLimit(concurrentRequests).map(paths, (path) =>
        this.#client.send(new this.#s3.DeleteObjectCommand(this.#objectAt(path))),
      ),
    );
  }

  localPath(): null {
    return null;
  }

  #objectAt(path: string) {
    return { Bucket: this.#bucket, Key: this.#prefix + path };
  }
}
