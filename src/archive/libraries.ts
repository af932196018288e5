/** Loads the optional packages that only the archive needs. */
import { messageOf } from '../core/primitives/error-message.ts';
import { requirePackage } from '../sdk/optional-packages.ts';
import { ArchiveError } from './archive-error.ts';

export type DuckDbLibrary = typeof import('@duckdb/node-api');
export type S3Library = typeof import('@aws-sdk/client-s3');

function load<Library>(name: string, version: string): Library {
  try {
    return requirePackage<Library>(name);
  } catch (error) {
    const [cause] = messageOf(error).split('\n');
    throw new ArchiveError(
      `The archive needs the package ${name} (${cause}). Install it beside pollux, for example with: npm install -g ${name}@${version}`,
    );
  }
}

export const loadDuckDb = (): DuckDbLibrary => load('@duckdb/node-api', '1.5.6-r.1');

export const loadS3 = (): S3Library => load('@aws-sdk/client-s3', '3.1200.0');
