import { ArchiveError } from '../archive-error.ts';
import { FolderStore } from './folder-store.ts';
import { S3Store } from './s3-store.ts';
import type { ArchiveStore } from './store.ts';

/** Opens a folder, or a URL of the form `s3://bucket/prefix`. A folder is created for writing, but a bucket is not. */
export async function openStore(location: string, use: 'reading' | 'writing'): Promise<ArchiveStore> {
  // One slash is enough, so that a mistyped URL does not become a local folder.
  const [, scheme, rest = ''] = /^\s*([a-z][a-z\d]+):\/(.*)$/i.exec(location) ?? [];
  if (scheme === undefined && location.trim() !== '') {
    const store = new FolderStore(location);
    if (use === 'writing') await store.create();
    return store;
  }
  const [bucket, ...folders] = rest.split('/').filter((part) => part !== '');
  if (scheme?.toLowerCase() === 's3' && bucket !== undefined) return new S3Store(bucket, folders);
  throw new ArchiveError(
    'An archive is a folder, or a URL such as s3://bucket/prefix. The address of your own S3 server belongs in the variable AWS_ENDPOINT_URL.',
  );
}
