/** What is different on grounds that are not plain: how processes are run, and how they are configured. */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { splitAddress } from '../../src/core/primitives/address.ts';
import { TRACED_CALLS } from '../disks/traced-calls.ts';
import { issue, tlsConfig } from '../support/certificates.ts';
import { TRACER } from '../support/disk-fault.ts';
import type { GroundServer } from '../support/ground.ts';
import type { TierOptions } from '../support/tier.ts';
import type { Special } from './fault.ts';

type Difference = {
  readonly tier?: TierOptions;
  readonly redisConfig?: readonly string[];
  readonly addressOf?: (server: GroundServer) => string;
  /** Stands before the command line of applications. */
  readonly clientPrefix?: readonly string[];
  /** The command line that runs a node or a server; `scratch` is the ground's directory. */
  readonly run?: (name: string, line: readonly string[], scratch: string) => readonly string[];
};

/** An operator's own user of the servers. */
export const ADMINISTRATOR = { username: 'administrator', password: 'for-tests-only' } as const;
const ADMINISTRATOR_VARIABLE = 'POLLUX_TEST_ADMINISTRATOR';

const crashAtLine = pathToFileURL(
  resolve(import.meta.dirname, `processes/crash-at-line${extname(import.meta.filename)}`),
).href;

export const recordOf = (scratch: string, node: string): string => join(scratch, `${node}.recorded`);

const recorded = (name: string, line: readonly string[], scratch: string): readonly string[] =>
  name.startsWith('pollux-')
    ? [
        // File operations in a ring shared with the kernel would not be seen.
        ...['env', 'UV_USE_IO_URING=0', TRACER, '-f', '--seccomp-bpf', '-xx', '-s', '100000000', '-qq'],
        ...['-o', recordOf(scratch, name), '-e', `trace=${TRACED_CALLS.join(',')}`, ...line],
      ]
    : line;

/** Where Debian's package libfaketime puts it. */
const CLOCK_LIBRARIES = ['x86_64-linux-gnu', 'aarch64-linux-gnu'].map(
  (machine) => `/usr/lib/${machine}/faketime/libfaketime.so.1`,
);

export const clockLibrary = (): string | null => CLOCK_LIBRARIES.find((path) => existsSync(path)) ?? null;

export const clockOf = (scratch: string, name: string): string => join(scratch, `${name}.clock`);

/** As the library reads it: `+0`, `+3600`, `-3600`, `+0 x1.05`. */
export const setClock = (scratch: string, name: string, offset: string): void =>
  writeFileSync(clockOf(scratch, name), `${offset}\n`);

/** Rates at which the clocks of nodes go, from their start on. */
const RATES: Readonly<Record<string, string>> = { 'pollux-a': '+0 x1.04', 'pollux-w': '+0 x0.96' };

/** A wall clock can be set; the monotonic one of a machine never jumps, but it may go fast or slow. */
const clocked =
  (which: 'wall' | 'both') =>
  (name: string, line: readonly string[], scratch: string): readonly string[] => {
    // The allocator of Redis does not start under the library.
    if (!name.startsWith('pollux-')) return line;
    const library = clockLibrary();
    if (library === null)
      throw new Error(
        'clocks cannot be set here: there is no libfaketime (Debian: apt-get install libfaketime)',
      );
    if (!existsSync(clockOf(scratch, name)))
      setClock(scratch, name, which === 'wall' ? '+0' : (RATES[name] ?? '+0'));
    return [
      'env',
      `LD_PRELOAD=${library}`,
      `FAKETIME_TIMESTAMP_FILE=${clockOf(scratch, name)}`,
      'FAKETIME_NO_CACHE=1',
      ...(which === 'wall' ? ['FAKETIME_DONT_FAKE_MONOTONIC=1'] : []),
      ...line,
    ];
  };

function named(scratch: string): Difference {
  writeFileSync(join(scratch, 'hosts'), '127.0.0.1 localhost\n');
  writeFileSync(join(scratch, 'resolv.conf'), 'nameserver 127.0.0.1\n');
  const script =
    'for file in hosts resolv.conf; do mount --bind "$0/$file" "/etc/$file" || exit; done; exec "$@"';
  const prefix = ['unshare', '--mount', '--propagation', 'private', 'sh', '-c', script, scratch];
  return {
    run: (_name, line) => [...prefix, ...line],
    clientPrefix: prefix,
    addressOf: ({ id, site, redis }) => {
      appendFileSync(join(scratch, 'hosts'), `${splitAddress(redis.address).host} ${id}.${site}.test\n`);
      return `${id}.${site}.test:${redis.port}`;
    },
  };
}

const TLS_PORT = 6380;

/** The nodes' certificate is of a former authority, which servers trust by `trusted.pem`. No certificate names an address. */
function withTls(scratch: string): Difference {
  for (const authority of ['ca', 'former']) {
    issue(scratch, authority);
    appendFileSync(join(scratch, 'trusted.pem'), readFileSync(join(scratch, `${authority}.pem`)));
  }
  issue(scratch, 'server', 'ca');
  issue(scratch, 'node', 'former');
  const [caFile, certificateFile, keyFile] = ['ca.pem', 'node.pem', 'node.key'].map((name) =>
    join(scratch, name),
  );
  const tls = { caFile, certificateFile, keyFile, verifyName: false };
  return {
    tier: { configuration: { redis: { steeringSecret: { file: 'steering-secret' }, tls } } },
    redisConfig: [...tlsConfig(scratch, TLS_PORT, 'trusted'), 'tls-replication yes'],
    clientPrefix: ['env', `POLLUX_TEST_CERTIFICATES=${scratch}`],
    addressOf: ({ redis }) => `${splitAddress(redis.address).host}:${TLS_PORT}`,
  };
}

const SPECIALS: Readonly<Record<Special, Difference | ((scratch: string) => Difference)>> = {
  named,
  tls: withTls,
  plain: {},
  patient: { tier: { timing: 'patient' } },
  crashable: { tier: { processOptions: () => ['--import', crashAtLine] } },
  recorded: { run: recorded },
  clocks: { run: clocked('wall') },
  drifting: { run: clocked('both') },
  snapshots: { tier: { configuration: { consensus: { entriesBeforeSnapshot: 20 } } } },
  administrator: {
    tier: {
      configuration: {
        redis: {
          steeringSecret: { file: 'steering-secret' },
          admin: { username: ADMINISTRATOR.username, password: { environment: ADMINISTRATOR_VARIABLE } },
        },
      },
      environment: { [ADMINISTRATOR_VARIABLE]: ADMINISTRATOR.password },
    },
    redisConfig: [`user ${ADMINISTRATOR.username} on >${ADMINISTRATOR.password} ~* &* +@all`],
  },
};

export function specialOf(special: Special, scratch: string): Difference {
  const difference = SPECIALS[special];
  return typeof difference === 'function' ? difference(scratch) : difference;
}
