/** An archive in an S3 bucket. */
import { createHash } from 'node:crypto';
import type { S3Client } from '@aws-sdk/client-s3';
import { messageOf } from '../../core/primitives/error-message.ts';
import { loadS3 } from '../libraries.ts';
import { connectToBucket, httpStatusOf } from './s3-client.ts';
import { BucketVersions, forEachObject } from './s3-versions.ts';
import { type ArchiveStore, attempt, newTemporaryPath, type StoredFile } from './store.ts';

const FORBIDDEN = 403;
/** The statuses with which a server says that it lacks a request, or that the login may not send it. */
const REFUSALS: readonly number[] = [400, FORBIDDEN, 405, 501];
const VERSION_RIGHTS = 's3:ListBucketVersions and s3:DeleteObjectVersion';

type Connection = { readonly client: S3Client; readonly versions: BucketVersions };

export class S3Store implements ArchiveStore {
  readonly name: string;
  readonly #s3 = loadS3();
  readonly #bucket: string;
  readonly #prefix: string;
  #connection: Connection | null = null;
  /** What the deletions have shown. `undeletable`: the login, or an object lock, forbids the deletion of versions. */
  #versioning: 'none' | 'deletable' | 'undeletable' = 'none';
  /** The current version of each file that `replace` has written. An archiver has one such file for each topic. */
  readonly #currentVersions = new Map<string, string>();

  constructor(bucket: string, folders: readonly string[]) {
    this.name = `s3://${[bucket, ...folders].join('/')}`;
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
  }

  list(folder: string): Promise<StoredFile[]> {
    return this.#attempt('read', async ({ client }) => {
      const request = { Bucket: this.#bucket, Prefix: `${this.#prefix}${folder}/` };
      const files: StoredFile[] = [];
      for await (const page of this.#s3.paginateListObjectsV2({ client }, request)) {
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
    return this.#attempt('read', async ({ client }) => {
      try {
        const { Body } = await client.send(new this.#s3.GetObjectCommand(this.#objectAt(path)));
        const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array();
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
      } catch (error) {
        if (error instanceof this.#s3.NoSuchKey) return null;
        throw error;
      }
    });
  }

  async write(path: string, content: Buffer): Promise<void> {
    await this.#put(path, content);
  }

  async replace(path: string, content: Buffer): Promise<void> {
    const former = this.#currentVersions.get(path);
    const current = await this.#put(path, content);
    if (current === undefined) return;
    this.#currentVersions.set(path, current);
    if (former === undefined || former === current || this.#versioning === 'undeletable') return;
    // The file is replaced whatever happens here, and `remove` deletes every version that is left.
    await this.#connection?.versions
      .delete({ Key: this.#prefix + path, VersionId: former })
      .catch(() => false);
  }

  /** Deletes one object with each request, because many servers refuse the checksum that the client sends with a list. */
  remove(paths: readonly string[]): Promise<void> {
    return this.#attempt('cleared of old files', ({ versions }) =>
      forEachObject(paths, (path) => this.#delete(versions, this.#prefix + path)),
    );
  }

  countOldVersions(folder: string, isWanted: (path: string) => boolean): Promise<number> {
    return this.#withVersions((versions) =>
      versions.countNoncurrent(`${this.#prefix}${folder}/`, (key) =>
        isWanted(key.slice(this.#prefix.length)),
      ),
    );
  }

  removeOldVersions(folder: string, isWanted: (path: string) => boolean): Promise<number> {
    return this.#withVersions((versions) =>
      versions.deleteNoncurrent(`${this.#prefix}${folder}/`, (key) =>
        isWanted(key.slice(this.#prefix.length)),
      ),
    );
  }

  async checkRights(): Promise<readonly string[]> {
    const path = newTemporaryPath();
    await this.write(path, Buffer.from('This file tests the rights of a login.\n'));
    await this.read(path);
    await this.remove([path]);
    if (this.#versioning !== 'undeletable') return [];
    return [
      `The bucket of ${this.name} has versioning, and refuses to delete versions. Expired days stay readable, and nothing can be erased. Give the login the rights ${VERSION_RIGHTS}.`,
    ];
  }

  /** The login may list only this archive. */
  readonly neighboursWith = (): Promise<readonly string[]> => Promise.resolve([]);

  localPath(): null {
    return null;
  }

  /** Returns the id of the new version, if the bucket has versioning. */
  #put(path: string, content: Buffer): Promise<string | undefined> {
    const ContentMD5 = createHash('md5').update(content).digest('base64');
    const command = new this.#s3.PutObjectCommand({ ...this.#objectAt(path), Body: content, ContentMD5 });
    return this.#attempt('written', async ({ client }) => (await client.send(command)).VersionId);
  }

  async #delete(versions: BucketVersions, key: string): Promise<void> {
    if (this.#versioning !== 'deletable') {
      const hasLeftMarker = await versions.delete({ Key: key });
      if (!hasLeftMarker || this.#versioning === 'undeletable') return;
      this.#versioning = 'deletable';
    }
    try {
      await versions.deleteAllOf(key);
    } catch (error) {
      if (httpStatusOf(error) !== FORBIDDEN) throw error;
      // If this fails too, then the login has expired, which says nothing about its rights.
      await versions.delete({ Key: key });
      this.#versioning = 'undeletable';
    }
  }

  /** A login need not have the right to list versions, nor a server that request, unless a deletion has left a marker. */
  #withVersions(work: (versions: BucketVersions) => Promise<number>): Promise<number> {
    return this.#attempt('cleared of old versions', ({ versions }) =>
      work(versions).catch((error: unknown) => {
        const status = httpStatusOf(error);
        if (this.#versioning === 'none' && status !== null && REFUSALS.includes(status)) return 0;
        if (status !== FORBIDDEN) throw error;
        throw new Error(`${messageOf(error)} (the login needs ${VERSION_RIGHTS})`);
      }),
    );
  }

  #attempt<Value>(
    verb: Parameters<typeof attempt>[1],
    work: (connection: Connection) => Promise<Value>,
  ): Promise<Value> {
    return attempt(this, verb, async () => {
      if (this.#connection === null) {
        const client = await connectToBucket(this.#bucket, this.#prefix);
        this.#connection ??= { client, versions: new BucketVersions(client, this.#bucket) };
      }
      return work(this.#connection);
    });
  }

  #objectAt(path: string) {
    return { Bucket: this.#bucket, Key: this.#prefix + path };
  }
}
