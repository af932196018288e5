/** Runs `pollux dev` as a child process, and sends it key presses through its standard input. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { LocalTier, portsFrom } from '../../src/main/dev/local-tier.ts';
import { eventually } from './eventually.ts';

/**
 * Finds the first port of a free range for `pollux dev`. The range lies below the ports that `ports.ts` gives out, and
 * below port 6000, to which `fetch` refuses to connect.
 */
export const freeDevPort = (): Promise<number> =>
  eventually('a range of ports is free', async () => {
    const port = 100 * randomInt(20, 60);
    await LocalTier.checkPorts(portsFrom(port));
    return port;
  });

/**
 * Starts `pollux dev`, and waits for its welcome text. The second argument is the whole command line, including the
 * program.
 */
export async function startDev(
  t: TestContext,
  [program = '', ...words]: readonly string[],
  cwd: string,
  env = process.env,
  isReady = /.*local-b has the master/s,
) {
  const child = spawn(program, words, { cwd, env, detached: true, stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  t.after(() => child.kill());
  let printed = '';
  child.stdout.on('data', (chunk) => {
    printed += chunk;
  });
  const says = (pattern: RegExp) =>
    eventually(`it says ${pattern}`, () => pattern.exec(printed) ?? assert.fail(printed));
  const [welcome] = await says(isReady);
  return {
    welcome,
    says,
    press(key: string): void {
      printed = '';
      child.stdin.write(key);
    },
    /**
     * Kills only the `pollux dev` process, as an editor's stop button does, and waits until its children have ended by
     * themselves.
     */
    async kill(): Promise<void> {
      child.kill('SIGKILL');
      const living = ['-g', String(child.pid), '--runstates', 'D,R,S'];
      await eventually('its children have ended', () => spawnSync('pgrep', living).status === 1);
    },
    async end(): Promise<void> {
      child.stdin.write('\x03');
      assert.deepEqual(await ended, [0, null]);
      assert.equal(spawnSync('pgrep', ['-g', String(child.pid)]).status, 1, 'no process is left');
    },
  };
}
