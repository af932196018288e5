/**
 * Serves the console: its page at `/` to browsers, and the files that the page names. They are read and compressed once, at
 * the start, so a package that is replaced under a running node cannot mix two consoles.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';

type ConsoleFile = {
  readonly type: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
  readonly digest: string;
};

export type ConsoleFiles = { readonly page: ConsoleFile; readonly assets: ReadonlyMap<string, ConsoleFile> };

const MEDIA_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

const LINE = 'pollux: the interface is described at /openapi.json, the state of the tier is at /v1/status\n';
const NO_CONSOLE =
  'This installation has no console. In a checkout, run `npm run build` and restart the node.\n';

const digestOf = (content: string | Buffer): string =>
  createHash('sha256').update(content).digest('base64url').slice(0, 16);

function readFile(path: string): ConsoleFile {
  const plain = readFileSync(path);
  const type = MEDIA_TYPES[extname(path)] ?? 'application/octet-stream';
  return { type, plain, gzipped: gzipSync(plain), digest: digestOf(plain) };
}

/** Returns null if the console was not built. Throws the system's error if a file cannot be read. */
export function readConsoleFiles(directory: string): ConsoleFiles | null {
  const page = join(directory, 'index.html');
  const assets = join(directory, 'assets');
  if (!existsSync(page)) return null;
  return {
    page: readFile(page),
    assets: new Map(readdirSync(assets).map((name) => [name, readFile(join(assets, name))])),
  };
}

/** Whether a header such as `Accept` names this value, and not with `q=0`. A wildcard does not count: curl sends one. */
const names = (header: string | string[] | undefined, value: string): boolean =>
  String(header ?? '')
    .toLowerCase()
    .split(',')
    .map((entry) => entry.split(';').map((part) => part.trim()))
    .some(([name, ...parameters]) => name === value && !parameters.some((one) => /^q=0(\.0*)?$/.test(one)));

function sendFile({ headers }: FastifyRequest, reply: FastifyReply, file: ConsoleFile): FastifyReply {
  const tag = `"${file.digest}"`;
  // The ETag is weak, because the plain and the gzipped form share it.
  reply.header('etag', `W/${tag}`);
  if (headers['if-none-match']?.includes(tag) === true) return reply.code(304).send();
  reply.type(file.type);
  return names(headers['accept-encoding'], 'gzip')
    ? reply.header('content-encoding', 'gzip').send(file.gzipped)
    : reply.send(file.plain);
}

export function registerConsole(
  server: FastifyInstance,
  files: ConsoleFiles | null,
  policy: () => string,
): void {
  server.get('/', (request, reply) => {
    reply.headers({ vary: 'Accept, Accept-Encoding, Origin', 'cache-control': 'no-cache' });
    const isBrowser = names(request.headers.accept, 'text/html');
    if (!isBrowser || files === null)
      return reply.type('text/plain; charset=utf-8').send(isBrowser ? `${LINE}${NO_CONSOLE}` : LINE);
    // A 304 answer carries these headers too, so a cached page gets the new policy after a node's address has changed.
    reply.headers({ 'content-security-policy': policy(), 'referrer-policy': 'no-referrer' });
    return sendFile(request, reply, files.page);
  });
  for (const [name, file] of files?.assets ?? []) {
    server.get(`/assets/${name}`, (request, reply) => {
      reply.headers({
        vary: 'Accept-Encoding, Origin',
        'cache-control': 'public, max-age=31536000, immutable',
      });
      return sendFile(request, reply, file);
    });
  }
}
