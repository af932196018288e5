/** Loads the optional packages that the archive needs. */

import type { RouteAnswer } from '../contract/routes.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { loadKafka } from '../governance/brokers/kafka/client/library.ts';
import { loadRocketmq } from '../sdk/external/rocketmq-client.ts';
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

const CLIENT_LOADERS = { kafka: loadKafka, rocketmq: loadRocketmq } as const;

/** A consumer that lacks the client of its topic's brokers only warns, and an archiver would then seem to run. */
export async function checkClientPackages({ external }: RouteAnswer): Promise<void> {
  for (const { kind } of external?.clusters ?? []) {
    const loaded = await CLIENT_LOADERS[kind]();
    if (!loaded.ok) throw new ArchiveError(loaded.refusal.message);
  }
}
