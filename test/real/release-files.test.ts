/** `deploy/release.sh` builds all that users install, and its files work after the checkout has been deleted. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { polluxVersion } from '../../src/main/version.ts';
import { findJars, VERSIONS } from '../interop/rocketmq/jars.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { LAST_RELEASE } from '../released/releases.ts';
import { LEFT_OUT, leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { copyCheckout, run } from '../support/tarball.ts';
import { changesOver } from './change-over.ts';
import { whyNoFormer } from './former-build.ts';
import { linuxFilesIn, testLinuxFiles } from './linux-files.ts';
import { follow, noSites, testStartPages, unpack } from './start-pages.ts';

longFile('operations');

const version = polluxVersion();
const PACKAGE = `pollux-${version}.tgz`;
const CLIENT = `pollux-client-${version}.tgz`;
const CHART = `pollux-chart-${version}.tgz`;
/** Each jar, with an entry without which the jar would do nothing. */
const JARS = {
  'pollux-rocketmq': 'NearAllocation.class',
  'pollux-rocketmq-broker': 'META-INF/service/org.apache.rocketmq.remoting.RPCHook',
  'pollux-rocketmq-spring-boot-starter': 'META-INF/spring.factories',
};

const directory = realpathSync(mkdtempSync(join(tmpdir(), 'pollux-release-')));
/** With this variable, the tests take the files that `deploy/release.sh` has already built. */
const { RELEASE_FILES } = process.env;
const release = RELEASE_FILES ?? join(directory, 'the release');

// Some tests run a node as the user pollux.
chmodSync(directory, 0o755);
after(() => rmSync(directory, { recursive: true, force: true }));

async function installAsPrinted(folder: string, page: string): Promise<void> {
  const [commands] =
    /^ {4}npm init.*\n(?: {4}.*\n)*/m.exec(readText(page)) ?? assert.fail(`${page} installs nothing`);
  for (const file of [PACKAGE, CLIENT, `pollux-rocketmq-broker-${version}.jar`])
    cpSync(join(release, file), join(folder, file));
  const printed = await run(folder, 'bash', '-ec', `${commands}command -v pollux`);
  assert.ok(printed.trimEnd().split('\n').at(-1)?.startsWith(`${folder}/`), printed);
}

async function followJavaPage(t: TestContext, springBoot: string): Promise<void> {
  const page = 'docs/start/java.md';
  const jars = await findJars(() => undefined);
  if ('why' in jars) return t.skip(LEFT_OUT + jars.why);
  const text = readText(page).replace(/(?<=starter-parent<\/artifactId>\s*<version>)[^<]+/, springBoot);
  const install = async (folder: string): Promise<void> => {
    cpSync(release, folder, { recursive: true });
    const [commands] = /^ {4}tar .*\n(?: {4}.*\n)*/m.exec(text) ?? assert.fail(`${page} installs nothing`);
    unpack(text, folder);
    // The page runs without a route out, so Maven fetches its files now.
    await run(folder, 'bash', '-ec', `${commands}mvn -q package; rm -r target`);
  };
  await follow(t, page, install, { jars: jars.classPath(VERSIONS.newest).split(':'), text });
}

it('the script refuses an unknown option, a directory with files, another version and uncommitted changes', async () => {
  const checkout = join(directory, 'refused');
  await copyCheckout(checkout);
  const build = (...line: readonly string[]) => run(checkout, 'deploy/release.sh', ...line);
  await assert.rejects(build('--publish'), /at most one directory, but got: --publish/);
  await assert.rejects(build('docs'), /docs is not empty/);
  await run(checkout, 'sed', '-i', 's/^version: .*/version: 0.0.1/', 'deploy/kubernetes/Chart.yaml');
  await run(
    checkout,
    'git',
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@localhost',
    'commit',
    '-am',
    'old chart',
  );
  await assert.rejects(build('out'), /Chart.yaml and every pom.xml need the version/);
  assert.deepEqual(readdirSync(join(checkout, 'out')), []);
  appendFileSync(join(checkout, 'README.md'), 'edited\n');
  await assert.rejects(build(), /uncommitted changes.*\n M README.md/);
});

describe('the files of a release', () => {
  before(async () => {
    if (RELEASE_FILES !== undefined) return;
    const checkout = join(directory, 'checkout');
    await copyCheckout(checkout);
    writeFileSync(join(checkout, 'docs/untracked.md'), '');
    await run(checkout, 'deploy/release.sh', release);
    rmSync(checkout, { recursive: true });
  });

  it('are complete, and each has its checksum', async () => {
    const expected = [
      PACKAGE,
      CLIENT,
      CHART,
      ...linuxFilesIn(release),
      `pollux-rocketmq-parent-${version}.pom`,
      ...Object.keys(JARS).flatMap((name) => [`${name}-${version}.jar`, `${name}-${version}.pom`]),
    ].sort();
    assert.equal(linuxFilesIn(release).length, 2);
    assert.deepEqual(readdirSync(release).sort(), ['SHA256SUMS', ...expected]);
    const checked = await run(release, 'sha256sum', '--check', 'SHA256SUMS');
    assert.deepEqual(checked.match(/^[^:\n]+/gm)?.sort(), expected);
  });

  it('have a package with the changelog and the types, and without untracked files', async () => {
    const entries = await run(release, 'tar', '-tzf', PACKAGE);
    assert.match(entries, /docs\/CHANGELOG\.md/);
    assert.match(entries, /dist\/types\/sdk\/index\.d\.ts/);
    assert.doesNotMatch(entries, /untracked|\.class$/m);
  });

  it('have jars with their entry points', async () => {
    for (const [name, entry] of Object.entries(JARS))
      assert.ok((await run(release, 'jar', 'tf', `${name}-${version}.jar`)).includes(entry), name);
  });

  it('have a chart that runs the image of this version', async () => {
    const zones = 'sites.a.zone=a,sites.b.zone=b,sites.w.zone=w';
    const rendered = await run(release, 'helm', 'template', 'pollux', `./${CHART}`, '--set', zones);
    assert.ok(rendered.includes(`pollux:${version}`));
  });

  it('are installed by the upgrade page before the node is restarted', async () => {
    const prefix = join(directory, 'usr-local');
    for (const folder of ['bin', 'lib']) mkdirSync(join(prefix, folder), { recursive: true });
    writeFileSync(join(prefix, 'bin/pollux'), '#!/bin/sh\necho former\n', { mode: 0o755 });
    const commands = codeBlocksOf(readText('docs/guides/upgrade.md'))
      .filter(({ language }) => language === 'sh host')
      .map(({ code }) => code.replaceAll('/usr/local', prefix));
    // The test has no service and no user pollux. These functions report which version each step would run.
    const standIns = `systemctl() { echo "$1 $(${prefix}/bin/pollux --version)"; }; runuser() { echo "check $($4 --version)"; }`;
    const printed = await run(release, 'bash', '-ec', [standIns, ...commands].join('\n'));
    assert.deepEqual(printed.match(/^(check|stop|start|restart) .*/gm), [
      `check ${version}`,
      `restart ${version}`,
    ]);
  });

  testStartPages(installAsPrinted);

  for (const springBoot of ['3.5.16', '2.7.18'])
    it(`a Java team gets a backlog alert, with Spring Boot ${springBoot}`, leftOutIf(noSites), (t) =>
      followJavaPage(t, springBoot),
    );

  testLinuxFiles(release, directory);

  it(
    'a tier of the last release changes over to the Debian package',
    leftOutIf(noSites ?? whyNoFormer(LAST_RELEASE.commit)),
    (t) => changesOver(t, release, join(directory, 'change-over')),
  );
});
