/** A real nginx on loopback, as one process with all its files in a folder of the test. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { eventually } from './eventually.ts';
import { freePort } from './ports.ts';
import { tierDirectory } from './tier.ts';

/**
 * Starts nginx, and returns its URL. `http` and `location` are the directives to put into those two blocks of
 * nginx.conf.
 */
export async function startNginx(
  t: TestContext,
  { http, location }: { readonly http: string; readonly location: string },
): Promise<string> {
  const directory = tierDirectory();
  const address = `127.0.0.1:${await freePort()}`;
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${directory};`,
  );
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; ${temporary.join(' ')} ${http} server { listen ${address}; location / { ${location} } } }`,
  );
  const nginx = spawn('nginx', ['-p', directory, '-c', 'nginx.conf', '-e', 'errors.log'], {
    stdio: 'inherit',
  });
  t.after(() => nginx.kill('SIGKILL'));
  await once(nginx, 'spawn');
  await eventually('nginx listens', () => fetch(`http://${address}/healthz`));
  return `http://${address}`;
}
