/**
 * Follows the pages of `docs/start` as printed. One bash runs the `sh` blocks of a page in their order. Every command has to
 * succeed, and each block has to print what its `# prints` comments say. A block in another language is saved under the
 * name that the sentence before it gives. The operators' webhook is judged before the reader stops the servers.
 *
 * `ROCKETMQ_HOME` holds RocketMQ's jars from Maven. The pages use fixed ports and leave processes in the background, so
 * each one runs in a network namespace and a PID namespace of its own.
 */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { polluxVersion } from '../../src/main/version.ts';
import { BROKER_HOOK, findJars, VERSIONS } from '../interop/rocketmq/jars.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { LEFT_OUT, leftOutIf } from '../support/left-out.ts';
import { startManualPager } from '../support/manual-pager.ts';
import { createSites, whyNoSites } from '../support/sites.ts';

const BLOCK_DONE = '--- end of block ---';
/** One block may start several JVMs, one after the other. */
const BLOCK_LIMIT_MS = 3 * WAIT_LIMIT_MS;
const SHOWN_CHARACTERS = 2_000;
const SHOWN_LAST_LINES = 3;
/** A broker spends most of its start on a certificate for TLS, which the page does not use. */
const JAVA_TOOL_OPTIONS = '-Dtls.server.mode=disabled -XX:+UseSerialGC';

export const noSites = await whyNoSites();

/** Installs pollux into the empty folder in which the page will run. */
type Install = (folder: string, page: string) => void | Promise<void>;

/** `script` gives the command a real terminal, whose keys are written to descriptor 3. */
const inOtherTerminal = (code: string): string => `mkfifo keys; exec 3<>keys
(script -qefc '${code}' /dev/null <&3 >dev.log &)
until grep -s 'end everything' dev.log; do sleep 0.2; done; cat dev.log
`;

/** This ends only if the page's last block and Ctrl-C have stopped everything that the page started. */
const END = `wait; printf '\\003' >&3; while pgrep -f 'pollux[.]js|redis-server'; do sleep 0.2; done\n`;

/** The line with which a page stops the servers that it has started. */
const STOP_SERVERS = /^(?=kill \$\(jobs -p\)$)/m;
/** The shell waits for the test's verdict on the pages. */
const AWAIT_VERDICT = 'pollux application webhook-test; until [ -e pages-judged ]; do sleep 0.2; done\n';

function stepsOf(blocks: readonly string[]): string[] {
  const steps = [...blocks.flatMap((code) => code.split(STOP_SERVERS)), END];
  const firstStop = steps.findIndex((code) => STOP_SERVERS.test(code) || code === END);
  return steps.toSpliced(firstStop, 0, AWAIT_VERDICT);
}

/** Saves the programs of a page with this text into the folder, and returns its shell blocks. */
export function unpack(text: string, folder: string): string[] {
  const blocks = codeBlocksOf(text);
  for (const { code, lead } of blocks.filter(({ language }) => language !== 'sh')) {
    const name = /as `([\w./-]+)`:$/.exec(lead)?.[1] ?? assert.fail(`no file name in: ${lead}`);
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), code);
  }
  return blocks
    .filter(({ language }) => language === 'sh')
    .map(({ code, lead }) => {
      if (code.startsWith('pollux dev')) return inOtherTerminal(code);
      const key = /Press `(\w)`/.exec(lead)?.[1];
      return key === undefined
        ? code
        : `printf ${key} >&3; until grep 'master local-a-[23] .* 1 of 2' dev.log; do sleep 0.2; done\n${code}`;
    });
}

const logsIn = (folder: string): string =>
  readdirSync(folder)
    .filter((name) => name.endsWith('.log'))
    .map((name) => `--- ${name}\n${readFileSync(join(folder, name), 'utf8').slice(-SHOWN_CHARACTERS)}`)
    .join('\n');

function placeJars(folder: string, home: string, jars: readonly string[]): void {
  mkdirSync(join(home, 'lib'), { recursive: true });
  for (const [nth, jar] of jars.entries()) symlinkSync(jar, join(home, 'lib', `${nth}-${basename(jar)}`));
  // The installation of a release brings its own jar.
  const brokerJar = join(folder, basename(BROKER_HOOK));
  if (jars.length > 0 && !existsSync(brokerJar)) copyFileSync(BROKER_HOOK, brokerJar);
}

type FollowOptions = {
  /** RocketMQ's jars. */
  readonly jars?: readonly string[];
  /** The root folder of another Linux, in which the page runs with only that system's programs. */
  readonly root?: string;
  /** The page's text, if the reader changes it. */
  readonly text?: string;
};

/** The command that runs the page's script in the folder. */
function shellIn(folder: string, root: string | undefined): string[] {
  const isolated = ['unshare', '--pid', '--kill-child', '--mount-proc'];
  if (root === undefined) return [...isolated, 'bash', 'page.sh'];
  const mounts = `mount --rbind /dev ${root}/dev; mount -t proc proc ${root}/proc`;
  const enter = `exec chroot ${root} env -C ${folder.slice(root.length)} bash page.sh`;
  return [...isolated, 'sh', '-ec', `${mounts}; ${enter}`];
}

export async function follow(
  t: TestContext,
  page: string,
  install: Install,
  { jars = [], root, text = readText(page) }: FollowOptions = {},
): Promise<void> {
  const sites = await createSites();
  const folder = mkdtempSync(join(root === undefined ? tmpdir() : join(root, 'tmp'), 'pollux-start-'));
  const pager = await startManualPager(page, sites.callerAddress);
  t.after(async () => {
    pager.close();
    await sites.close();
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  });
  await install(folder, page);
  const home = join(folder, 'rocketmq');
  placeJars(folder, home, jars);
  const blocks = unpack(text, folder);
  assert.ok(blocks.length > 2, `${page} has only ${blocks.length} shell blocks`);
  const steps = stepsOf(blocks);
  const script = steps.map((code) => `${code}echo '${BLOCK_DONE}'\n`).join('');
  writeFileSync(join(folder, 'page.sh'), `set -e\nexec 2>&1\n${script}`);

  const host = await sites.host('idc-a', 'reader');
  const shell = host.spawn(shellIn(folder, root), {
    cwd: folder,
    env: {
      PATH: `${folder}/node_modules/.bin:${folder}/tools/bin:${folder}/pollux-${polluxVersion()}/bin:${process.env['PATH']}`,
      NO_COLOR: '1',
      ROCKETMQ_HOME: home,
      JAVA_TOOL_OPTIONS,
      ...pager.devEnvironment,
    },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let printed = '';
  let hasEnded = false;
  shell.stdout?.on('data', (chunk) => {
    printed += String(chunk);
  });
  shell.once('close', () => {
    hasEnded = true;
  });
  for (const [nth, code] of steps.entries()) {
    if (code === AWAIT_VERDICT) {
      await pager.judge();
      writeFileSync(join(folder, 'pages-judged'), '');
    }
    const isDone = (): boolean => printed.split(BLOCK_DONE).length > nth + 1;
    // A timeout fails below, with the block's output.
    await eventually('the block ends', () => isDone() || hasEnded, BLOCK_LIMIT_MS).catch(() => undefined);
    const output = printed.split(BLOCK_DONE)[nth] ?? '';
    const missing = (code.match(/(?<=# prints ).+/g) ?? []).filter((text) => !output.includes(text));
    if (isDone() && missing.length === 0) continue;
    const problem = isDone() ? `did not print ${missing.join(', ')}` : 'failed or did not end';
    // CI shows only the first lines of a failure.
    const lastLines = output.trim().split('\n').slice(-SHOWN_LAST_LINES).join(' | ');
    assert.fail(
      `This block ${problem}, after: ${lastLines}\n${code}\n${output.slice(-3 * SHOWN_CHARACTERS)}\n${logsIn(folder)}`,
    );
  }
}

/** Declares one test for each start page but that for Java, which needs the files of a release. */
export function testStartPages(install: Install): void {
  test('an application developer sends and receives a message', leftOutIf(noSites), (t) =>
    follow(t, 'docs/start/applications.md', install),
  );

  test('a Sentinel user adopts a group, runs a drill and kills the master', leftOutIf(noSites), (t) =>
    follow(t, 'docs/start/sentinel.md', install),
  );

  test('a RocketMQ user starts a broker set and kills the master', leftOutIf(noSites), async (t) => {
    const jars = await findJars(() => undefined);
    if ('why' in jars) return t.skip(LEFT_OUT + jars.why);
    await follow(t, 'docs/start/rocketmq.md', install, { jars: jars.classPath(VERSIONS.newest).split(':') });
  });
}
