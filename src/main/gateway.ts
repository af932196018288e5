/** `pollux gateway`: reads its files, listens, and stops on a signal. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { type Logger, pino } from 'pino';
import { checked, readBrokersFile } from '../cli/brokers-file.ts';
import { nodesOfEnvironment } from '../cli/connection.ts';
import { EXIT } from '../cli/outcome.ts';
import { addressSchema, nameSchema } from '../contract/scalars.ts';
import { auditLogOf } from '../core/access/audit.ts';
import { splitAddress } from '../core/primitives/address.ts';
import { decodePem } from '../core/primitives/saved-text.ts';
import type { BrokerLogins } from '../gateway/broker-logins.ts';
import type { ClientOptions } from '../gateway/clients.ts';
import { Gateway } from '../gateway/server.ts';
import {
  type RenewalLog,
  renewedCertificates,
  withRenewedCertificates,
} from '../net/outbound/certificates.ts';
import type { SdkEvent } from '../sdk/sdk-event.ts';
import { polluxVersion } from './version.ts';

type Options = {
  readonly listen: string;
  readonly advertise?: string;
  readonly cluster: string;
  readonly node?: readonly string[];
  readonly idc?: string;
  readonly caFile?: string;
  readonly certificateFile?: string;
  readonly keyFile?: string;
  readonly brokersFile?: string;
};

/** Each kind of failure of the SDK is logged at most once in this time. */
const QUIET_MS = 10_000;

const textOf = (file: string): string => decodePem(readFileSync(file), file);
const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Throws for a file that is wrong at the start. One that goes wrong later, as while it is written, leaves the last logins in use. */
function loginsOf(file: string, log: Logger): () => BrokerLogins {
  let logins = readBrokersFile(file);
  let problem: string | null = null;
  return () => {
    try {
      const read = readBrokersFile(file);
      if (!isDeepStrictEqual(read, logins))
        log.info(
          { file },
          'the logins have changed; the gateway uses them as soon as the brokers accept them',
        );
      logins = read;
      problem = null;
    } catch (error) {
      if (problem !== messageOf(error)) log.warn(`${messageOf(error)}; the gateway keeps its logins`);
      problem = messageOf(error);
    }
    return logins;
  };
}

function clientOptionsOf(
  { node, cluster, idc, caFile = process.env['POLLUX_CA_FILE'] }: Options,
  log: RenewalLog,
): ClientOptions {
  return {
    nodes: node ?? nodesOfEnvironment(process.env['POLLUX_NODES']),
    cluster: checked('--cluster', nameSchema, cluster),
    ...(idc !== undefined && { idc: checked('--idc', nameSchema, idc) }),
    ...(caFile && { nodeTls: withRenewedCertificates({}, () => ({ ca: textOf(caFile) }), log) }),
  };
}

function tlsOf({ certificateFile, keyFile }: Options, log: RenewalLog) {
  if (certificateFile === undefined && keyFile === undefined) return null;
  if (certificateFile === undefined || keyFile === undefined)
    throw new Error('TLS needs both --certificate-file and --key-file');
  const current = renewedCertificates(() => ({ cert: textOf(certificateFile), key: textOf(keyFile) }), log, {
    demands: () => ({ uses: ['serverAuth'] }),
  });
  return () => current().files;
}

/** A gateway that listens on all addresses announces the machine's first one, which in a container is the only one. */
function advertisedOf({ listen, advertise }: Options): string {
  if (advertise !== undefined) return checked('--advertise', addressSchema, advertise);
  const { host, port } = splitAddress(listen);
  if (host !== '0.0.0.0' && host !== '::') return listen;
  const own = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.filter(({ internal, scopeid }) => !internal && !scopeid),
  );
  const first =
    own.find(({ family }) => family === 'IPv4')?.address ??
    (host === '::' && own[0] ? `[${own[0].address}]` : '127.0.0.1');
  return `${first}:${port}`;
}

/** Returns the exit code. */
export async function runGateway(options: Options): Promise<number> {
  const log = pino({
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (level) => ({ level }) },
  });
  const loggedMs = new Map<string, number>();
  const onEvent = (event: SdkEvent): void => {
    if (event.type !== 'problem' && event.type !== 'nodesRefused') return;
    if (performance.now() - (loggedMs.get(event.code) ?? -QUIET_MS) < QUIET_MS) return;
    loggedMs.set(event.code, performance.now());
    log.warn({ code: event.code }, event.detail);
  };
  let gateway: Gateway | undefined;
  try {
    const { host, port } = splitAddress(checked('--listen', addressSchema, options.listen));
    const tls = tlsOf(options, log);
    const advertised = advertisedOf(options);
    gateway = new Gateway({
      clients: clientOptionsOf(options, log),
      ...(options.brokersFile !== undefined && { logins: loginsOf(options.brokersFile, log) }),
      advertised,
      tls,
      version: polluxVersion(),
      onEvent,
      audit: auditLogOf({
        write: (line) => log.info(line, 'audit'),
        after: (delayMs, action) => setTimeout(action, delayMs).unref(),
      }),
      onBug: (err) => log.error({ err }, 'a request failed'),
    });
    log.info({ url: await gateway.listen(host, Number(port)), advertised }, 'the gateway listens');
    if (tls === null && !/^(127\.|localhost$|::1$)/.test(host))
      log.warn('tokens and messages travel unencrypted; give --certificate-file and --key-file');
  } catch (error) {
    process.stderr.write(`pollux: the gateway does not start: ${messageOf(error)}\n`);
    await gateway?.stop();
    return EXIT.usage;
  }
  // The files are read again by themselves. A hook that sends this signal after a renewal must not end the process.
  process.on('SIGHUP', () => undefined);
  await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
  log.info('the gateway stops; callers may still answer for the messages that they hold');
  await gateway.stop();
  return 0;
}
