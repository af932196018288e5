/** In a bucket with versioning, a deletion only hides an object behind a delete marker. This file deletes the versions. */
import type { ListObjectVersionsCommandOutput, S3Client } from '@aws-sdk/client-s3';
import pLimit from 'p-limit';
import { loadS3 } from '../libraries.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { httpStatusOf } from './s3-client.ts';

type Version = { readonly Key?: string | undefined; readonly VersionId?: string | undefined };

/** Some servers answer the deletion of a missing object with this status. A retry meets it if an answer was lost. */
const NOT_FOUND = 404;

/** Rejects at the first failure, and then begins no further request. */
export async function forEachObject<Item>(
  items: readonly Item[],
  request: (item: Item) => Promise<unknown>,
): Promise<void> {
  const limit = pLimit(ARCHIVE_LIMITS.s3.concurrentRequests);
  await limit.map(items, request).finally(() => limit.clearQueue());
}

export class BucketVersions {
  readonly #s3 = loadS3();
  readonly #client: S3Client;
  readonly #bucket: string;

  constructor(client: S3Client, bucket: string) {
    this.#client = client;
    this.#bucket = bucket;
  }

  /** Deletes one version, or without a `VersionId` the object. Returns whether that involved a delete marker. */
  async delete({ Key, VersionId }: Version): Promise<boolean> {
    const command = new this.#s3.DeleteObjectCommand({ Bucket: this.#bucket, Key, VersionId });
    try {
      return (await this.#client.send(command)).DeleteMarker === true;
    } catch (error) {
      if (httpStatusOf(error) === NOT_FOUND) return false;
      throw error;
    }
  }

  /** Deletes all versions of one object. The oldest goes first, so that no old version becomes the current one. */
  async deleteAllOf(key: string): Promise<void> {
    const versions: Version[] = [];
    const markers: Version[] = [];
    for await (const { Versions = [], DeleteMarkers = [] } of this.#pages(key)) {
      versions.push(...Versions.filter(({ Key }) => Key === key));
      markers.push(...DeleteMarkers.filter(({ Key }) => Key === key));
    }
    for (const version of [...versions.reverse(), ...markers]) await this.delete(version);
  }

  async countNoncurrent(prefix: string, isWanted: (key: string) => boolean): Promise<number> {
    let count = 0;
    for await (const { Versions = [] } of this.#pages(prefix))
      count += Versions.filter(({ Key = '', IsLatest }) => !IsLatest && isWanted(Key)).length;
    return count;
  }

  /** Deletes the noncurrent versions and the delete markers of the wanted keys. Returns the number of versions. */
  async deleteNoncurrent(prefix: string, isWanted: (key: string) => boolean): Promise<number> {
    let count = 0;
    for await (const { Versions = [], DeleteMarkers = [], NextKeyMarker } of this.#pages(prefix)) {
      const versions = Versions.filter(({ Key = '', IsLatest }) => !IsLatest && isWanted(Key));
      await forEachObject(versions, (version) => this.delete(version));
      // The next page may have further versions of the last key, which would reappear without their marker.
      const markers = DeleteMarkers.filter(({ Key = '' }) => Key !== NextKeyMarker && isWanted(Key));
      await forEachObject(markers, (marker) => this.delete(marker));
      count += versions.length;
    }
    return count;
  }

  /** Asks for each next page before it yields a page, because the request names a version that the caller may delete. */
  async *#pages(prefix: string): AsyncGenerator<ListObjectVersionsCommandOutput, void> {
    const pageAfter = (last?: ListObjectVersionsCommandOutput) =>
      this.#client.send(
        new this.#s3.ListObjectVersionsCommand({
          Bucket: this.#bucket,
          Prefix: prefix,
          KeyMarker: last?.NextKeyMarker,
          VersionIdMarker: last?.NextVersionIdMarker,
        }),
      );
    let page = await pageAfter();
    while (page.IsTruncated) {
      const next = await pageAfter(page);
      yield page;
      page = next;
    }
    yield page;
  }
}
