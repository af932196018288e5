/**
 * RocketMQ's jars, one class path a version, from Maven Central through `pom.xml`; and our programs, compiled once against
 * the newest. All of it is kept below `dist` and made again only when what it was made from has changed.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { repositoryRoot } from '../../support/repository.ts';

const run = promisify(execFile);

/**
 * The newest 5.x that Maven Central has whole, an early one with ACL 2.0, the one before controllers could be trusted, and
 * one that knows none.
 */
export const VERSIONS = { newest: '5.5.0', middle: '5.3.3', older: '5.1.4', naming: '4.9.7' } as const;

const RESOLVE_TIMEOUT_MS = 300_000;
const SHOWN_ERROR_BYTES = 400;
const FROM = { mvn: 'maven', javac: 'default-jdk-headless' } as const;
const OUTPUT = resolve(repositoryRoot, 'dist/interop-rocketmq');
const source = (file: string): string => resolve(repositoryRoot, 'test/interop/rocketmq', file);
const CLASSES = join(OUTPUT, 'classes');
/** The library has the version of the package. */
const { version: release } = JSON.parse(readFileSync(resolve(repositoryRoot, 'package.json'), 'utf8'));
const LIBRARY_SOURCE = resolve(repositoryRoot, 'src/sdk/java');
const PLUG_IN_SOURCE = resolve(repositoryRoot, 'src/plug-in');
const ownJar = (artifact: string): string => resolve(repositoryRoot, `dist/java/${artifact}-${release}.jar`);
const LIBRARY = ownJar('pollux-rocketmq');
/** Another release's jar shows that a test sees the fault which this release has fixed. */
export const BROKER_HOOK = process.env['INTEROP_PLUG_IN'] ?? ownJar('pollux-rocketmq-broker');
/** The release that `deploy/qualify-rocketmq.sh` tries. Brokers with the plug-in run it in place of the newest one, and accept it. */
export const RELEASE_ON_TRIAL = process.env['INTEROP_ROCKETMQ'];
/** The class path of the agent beside RocketMQ's jars. */
export const AGENT_CLASSES = `${CLASSES}:${LIBRARY}`;

export type Jars = {
  /** Jars only: a class archive wants no directories. */
  classPath(version: string): string;
  readonly directory: string;
};

const digest = (texts: readonly string[]): string =>
  createHash('sha256').update(texts.join('\0')).digest('hex');

/** Does the work unless a stamp says that it was done for the same input, and what it left is still there. */
async function once(
  name: string,
  input: string,
  isThere: () => boolean,
  work: () => Promise<unknown>,
): Promise<void> {
  const stamp = join(OUTPUT, `${name}.stamp`);
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === input && isThere()) return;
  await work();
  writeFileSync(stamp, input);
}

const classPathFile = (version: string): string => join(OUTPUT, `${version}.classpath`);
const classPath = (version: string): string => readFileSync(classPathFile(version), 'utf8').trim();

const ROCKETMQ_GROUP = 'org.apache.rocketmq';
type Coordinates = { readonly version: string; readonly artifact: string; readonly group?: string };

async function resolveClassPath(
  name: string,
  stamp: string,
  pom: string,
  { version, artifact, group = ROCKETMQ_GROUP }: Coordinates,
): Promise<void> {
  const isThere = (): boolean =>
    existsSync(classPathFile(name)) && classPath(name).split(':').every(existsSync);
  const options = [
    `-Drocketmq=${version}`,
    `-Dgroup=${group}`,
    `-Dartifact=${artifact}`,
    `-Doutput=${OUTPUT}`,
    `-Dmdep.outputFile=${classPathFile(name)}`,
  ];
  await once(stamp, digest([readFileSync(pom, 'utf8')]), isThere, () =>
    run('mvn', ['-q', '-B', '-f', pom, ...options, 'dependency:build-classpath'], {
      timeout: RESOLVE_TIMEOUT_MS,
    }),
  );
}

/** The class path gets the name of the artifact, if one is named, and else that of the version. */
export async function resolveVersion(
  version: string,
  artifact?: string,
  group = ROCKETMQ_GROUP,
  pom = source(artifact === undefined ? 'pom.xml' : 'proxy-pom.xml'),
): Promise<void> {
  const name = artifact ?? version;
  const stamp = artifact === undefined ? version : `${artifact}-${version}`;
  await resolveClassPath(name, stamp, pom, { version, artifact: name, group });
}

export const brokerClassPathOf = (version: string): string => `broker-${version}`;

/** A broker's class path, without the name server, which Maven Central lacks for some releases. Returns its name for `release`. */
export async function resolveBroker(version: string): Promise<string> {
  const name = brokerClassPathOf(version);
  await resolveClassPath(name, name, source('proxy-pom.xml'), { version, artifact: 'rocketmq-broker' });
  return name;
}

/** By Maven, as a user builds it. `plug-in/classes.real.test.ts` runs the JUnit tests. */
async function buildLibrary(): Promise<void> {
  const files = [LIBRARY_SOURCE, PLUG_IN_SOURCE]
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
    )
    .filter((file) => statSync(file).isFile());
  await once(
    'library',
    digest(files.map((file) => readFileSync(file, 'utf8'))),
    () => existsSync(LIBRARY),
    () =>
      run('mvn', ['-q', '-B', '-f', join(LIBRARY_SOURCE, 'pom.xml'), '-P!tests', 'package'], {
        timeout: RESOLVE_TIMEOUT_MS,
      }),
  );
}

async function compile(): Promise<void> {
  const files = readdirSync(source('java')).map((name) => source(join('java', name)));
  const input = digest(files.map((file) => readFileSync(file, 'utf8')));
  const options = ['-nowarn', '-d', CLASSES, '-cp', `${classPath(VERSIONS.newest)}:${LIBRARY}`];
  await once(
    'programs',
    input,
    () => existsSync(CLASSES),
    () => run('javac', [...options, ...files]),
  );
}

/** The jars, or what is missing for them. */
export async function findJars(progress: (line: string) => void): Promise<Jars | { readonly why: string }> {
  mkdirSync(OUTPUT, { recursive: true });
  try {
    for (const version of Object.values(VERSIONS)) {
      await resolveVersion(version);
      progress(`RocketMQ ${version}: ${classPath(version).split(':').length} jars`);
    }
    if (RELEASE_ON_TRIAL !== undefined) await resolveBroker(RELEASE_ON_TRIAL);
    await buildLibrary();
    await compile();
  } catch (error) {
    const said = error instanceof Error ? error.message : String(error);
    for (const [tool, from] of Object.entries(FROM))
      if (said.includes(`spawn ${tool} ENOENT`))
        return { why: `there is no ${tool} (Debian: apt-get install ${from})` };
    return { why: `RocketMQ's jars could not be had: ${said.slice(-SHOWN_ERROR_BYTES)}` };
  }
  return { classPath, directory: OUTPUT };
}

/** The gRPC proxy and its client. Their class paths go by the artifact. */
export const GRPC = {
  proxy: { artifact: 'rocketmq-proxy', version: VERSIONS.newest },
  client: { artifact: 'rocketmq-client-java', version: '5.0.8' },
} as const;
export const GRPC_CLASSES = join(OUTPUT, 'grpc-classes');

async function compileAgainst(artifact: string, file: string, classes: string): Promise<Jars> {
  const options = ['-nowarn', '-proc:none', '-d', classes, '-cp', classPath(artifact)];
  await once(
    `${artifact}-program`,
    digest([readFileSync(file, 'utf8')]),
    () => existsSync(classes),
    () => run('javac', [...options, file]),
  );
  return { classPath, directory: OUTPUT };
}

/** Only the rows of the proxy need these jars, so they fetch them. */
export async function findGrpcJars(): Promise<Jars> {
  for (const { artifact, version } of Object.values(GRPC)) await resolveVersion(version, artifact);
  return compileAgainst(GRPC.client.artifact, source('java-grpc/GrpcApplication.java'), GRPC_CLASSES);
}

export const SPRING = { artifact: 'rocketmq-spring-boot-starter', version: '2.3.3' } as const;
const SPRING_PROGRAM = join(OUTPUT, 'spring-classes');
/** The application is compiled without our jars. At run time it has the starter, and the library that the starter depends on. */
export const SPRING_CLASSES = [SPRING_PROGRAM, ownJar('pollux-rocketmq-spring-boot-starter'), LIBRARY].join(
  ':',
);

export async function findSpringJars(): Promise<Jars> {
  await resolveVersion(SPRING.version, SPRING.artifact, undefined, source('java-spring/pom.xml'));
  return compileAgainst(SPRING.artifact, source('java-spring/Shop.java'), SPRING_PROGRAM);
}

/** The version is that of the parent in `java-spring/pom.xml`, which chooses the version of Lettuce. */
export const SPRING_REDIS = { artifact: 'spring-boot-starter-data-redis', version: '3.5.16' } as const;

/** The class path of the benchmark's Spring Boot application for Redis. */
export async function findSpringRedisClassPath(): Promise<string> {
  const { artifact, version } = SPRING_REDIS;
  const classes = join(OUTPUT, 'spring-redis-classes');
  mkdirSync(OUTPUT, { recursive: true });
  await resolveVersion(version, artifact, 'org.springframework.boot', source('java-spring/pom.xml'));
  await compileAgainst(artifact, source('../../bench/processes/SpringWriter.java'), classes);
  return `${classes}:${classPath(artifact)}`;
}

/** Alibaba Sentinel's transport, which brings `sentinel-core` along. */
export const SENTINEL = { artifact: 'sentinel-transport-simple-http', version: '1.8.9' } as const;
export const SENTINEL_CLASSES = join(OUTPUT, 'sentinel-classes');

export async function findSentinelJars(): Promise<Jars> {
  mkdirSync(OUTPUT, { recursive: true });
  await resolveVersion(SENTINEL.version, SENTINEL.artifact, 'com.alibaba.csp');
  return compileAgainst(SENTINEL.artifact, source('../governance/protection/Service.java'), SENTINEL_CLASSES);
}

/** The newest release that the SDK's Kafka client speaks to. */
export const KAFKA = { artifact: 'kafka_2.13', version: '4.1.2' } as const;

/** It brings producers that answer a batch that is too large by splitting it without end. */
export const OLDER_KAFKA_STREAMS = { artifact: 'kafka-streams', version: '3.7.2' } as const;

/** It brings today's Kafka Streams. Class paths are kept by artifact, and the older version has the plain name. */
export const KAFKA_STREAMS = { artifact: 'kafka-streams-test-utils', version: KAFKA.version } as const;

export async function findKafkaJars({
  artifact,
  version,
}: typeof KAFKA | typeof KAFKA_STREAMS | typeof OLDER_KAFKA_STREAMS = KAFKA): Promise<Jars> {
  await resolveVersion(version, artifact, 'org.apache.kafka');
  return { classPath, directory: OUTPUT };
}
