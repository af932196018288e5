/** Checks that this machine can run the suites with RocketMQ or Kafka, and fetches their jars. */
import { spawnSync } from 'node:child_process';
import { leftOutIf } from '../support/left-out.ts';
import { whyNoSites } from '../support/sites.ts';
import { progress } from './progress.ts';
import { findJars, type Jars } from './rocketmq/jars.ts';

const hasTools = spawnSync('sh', ['-c', 'command -v javac && command -v mvn']).status === 0;

/**
 * Test options that skip a suite if the machine lacks a JDK or Maven, or cannot create the sites' network namespaces.
 */
export const NEEDS_JAVA = leftOutIf(
  hasTools ? await whyNoSites() : 'it needs a JDK and Maven (Debian: default-jdk-headless and maven)',
);

let fetching: ReturnType<typeof findJars> | undefined;

/** Set-ups that start side by side share one run of Maven. */
export async function fetchedJars(): Promise<Jars> {
  fetching ??= findJars(progress);
  const jars = await fetching;
  if ('why' in jars) throw new Error(jars.why);
  return jars;
}
