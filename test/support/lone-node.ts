/** A tier of one node, for tests of what surrounds its process: secrets, standard streams, filters. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { stringify } from 'yaml';
import { ANSWER_TIMEOUT_MS, eventually } from './eventually.ts';
import { type PolluxProcess, startPollux } from './pollux-process.ts';
import { freePort } from './ports.ts';

export type LoneNode = {
  /** Holds `site.yaml`, `data`, and good secrets in `peer-secret`, `steering-secret` and `token`. */
  readonly directory: string;
  /** `under` is a command line that runs the node's. The process ends with the test. */
  start(parameters?: readonly string[], under?: readonly string[]): PolluxProcess;
  /** Fails as soon as the process ends instead. */
  ready(started: PolluxProcess): Promise<void>;
  get(path: string): Promise<Response>;
};

/** `settings` are merged over the configuration. */
export async function loneNode(t: TestContext, settings: object = {}): Promise<LoneNode> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-lone-'));
  const processes: PolluxProcess[] = [];
  t.after(async () => {
    await Promise.all(processes.map((one) => one.kill()));
    rmSync(directory, { recursive: true, force: true });
  });
  for (const name of ['peer-secret', 'steering-secret', 'token'])
    writeFileSync(join(directory, name), randomBytes(32).toString('base64'), { mode: 0o600 });
  const http = `127.0.0.1:${await freePort()}`;
  const peer = `127.0.0.1:${await freePort()}`;
  const configuration = {
    node: 'pollux-a',
    dataDirectory: 'data',
    sites: [{ name: 'idc-a', kind: 'idc' }],
    nodes: [{ name: 'pollux-a', site: 'idc-a', peer, http: `http://${http}` }],
    listen: { http, peer },
    peerSecret: { file: 'peer-secret' },
    redis: { steeringSecret: { file: 'steering-secret' } },
    ...settings,
  };
  const file = join(directory, 'site.yaml');
  writeFileSync(file, stringify(configuration));
  const get: LoneNode['get'] = (path) =>
    fetch(`http://${http}${path}`, { signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) });
  return {
    directory,
    get,
    start: (parameters = [], under = []) => {
      const started = startPollux(['serve', '--config', file, ...parameters], {}, under);
      processes.push(started);
      return started;
    },
    ready: async (started) => {
      let end: string | null = null;
      void started.ended.then(({ code }) => {
        end = `the node ended with ${code ?? 'a signal'}: ${started.printed()}`;
      });
      await eventually('the node is ready', async () => end !== null || (await get('/readyz')).ok);
      if (end !== null) assert.fail(end);
    },
  };
}
