/** A tier that was installed from the npm package of the last release changes over to the Debian package under traffic, by the manual. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { polluxVersion } from '../../src/main/version.ts';
import { LAST_RELEASE } from '../released/releases.ts';
import { eventually } from '../support/eventually.ts';
import { type OwnHost, ownHost } from '../support/own-host.ts';
import { startRedis } from '../support/redis-server.ts';
import { createSites, type Sites } from '../support/sites.ts';
import { run } from '../support/tarball.ts';
import { unpackFormer } from './former-build.ts';
import { linuxFilesIn, namedBlock } from './linux-files.ts';

const NODES = { 'pollux-a': 'idc-a', 'pollux-b': 'idc-b', 'pollux-w': 'witness' } as const;
const PASSWORD = 'password-of-orders';

/** The commands of the last release's install page. */
const FORMER_INSTALLATION = `
  useradd --system --home-dir /var/lib/pollux --shell /usr/sbin/nologin pollux
  install -d -o pollux -g pollux -m 700 /var/lib/pollux
  cp pollux-node/pollux.service /etc/systemd/system/
  mv -T pollux-node /etc/pollux
  chown -R pollux: /etc/pollux`;

/** Stands in for systemd, which prefers a unit in /etc to a package's. */
class Service {
  readonly host: OwnHost;
  #process: ChildProcess | null = null;

  constructor(host: OwnHost) {
    this.host = host;
  }

  async restart(): Promise<void> {
    if (this.#process?.kill('SIGTERM')) await once(this.#process, 'exit');
    const units = await this.host.run(
      'cat {/etc,/usr/lib}/systemd/system/pollux.service 2>/dev/null || true',
    );
    const command = /^ExecStart=(.*)$/m.exec(units)?.[1] ?? assert.fail('there is no unit');
    const asUser = 'setpriv --reuid pollux --regid pollux --clear-groups --pdeathsig KILL';
    this.#process = this.host.start(`exec ${asUser} ${command} 2>log`);
  }

  async awaitReady(): Promise<void> {
    await eventually(
      'the node is ready',
      async () => (await fetch(`http://${this.host.address}:7400/readyz`)).ok,
    );
  }

  /** Runs a block of the manual, and restarts the node where the block does. */
  async follow(block: string): Promise<void> {
    for (const [nth, part] of block.split('systemctl restart pollux').entries()) {
      if (nth > 0) await this.restart();
      // The check of the configuration has to run on the host's own network.
      const shell = this.host.start(`exec 2>&1; systemctl() { :; }\n${part}`);
      const [printed, [code]] = await Promise.all([text(shell.stdout ?? assert.fail()), once(shell, 'exit')]);
      assert.equal(code, 0, printed);
    }
  }

  /** The program that the node's process runs. The kernel marks a file that has been deleted. */
  program(): Promise<string> {
    return this.host.run(`readlink /proc/${this.#process?.pid}/exe`);
  }
}

async function installFormer(t: TestContext, sites: Sites, release: string, directory: string) {
  const { source, remove } = unpackFormer(LAST_RELEASE.commit);
  await run(source, 'npm', 'run', '--silent', 'build');
  await run(source, 'npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', directory);
  remove();
  const services: Service[] = [];
  for (const [name, site] of Object.entries(NODES)) {
    const host = await ownHost(await sites.host(site, name), join(directory, name));
    t.after(host.close);
    await host.run(`npm install -g --prefix /usr/local ${directory}/pollux-${LAST_RELEASE.version}.tgz`);
    for (const file of linuxFilesIn(release)) cpSync(join(release, file), join(host.home, file));
    services.push(new Service(host));
  }
  const tier = join(directory, 'tier');
  const addresses = services.map(({ host }) => host.address);
  const [{ host: first } = assert.fail()] = services;
  await first.run(`pollux init ${addresses.join(' ')} --plain-clients --out ${tier}`);
  for (const [nth, name] of Object.keys(NODES).entries()) {
    await services[nth]?.host.run(`cp -r ${tier}/${name} pollux-node${FORMER_INSTALLATION}`);
    await services[nth]?.restart();
  }
  const urls = addresses.map((address) => `https://${address}:7400`).join();
  const login = `POLLUX_NODES=${urls} POLLUX_TOKEN_FILE=${tier}/operator-token POLLUX_CA_FILE=${tier}/ca.pem`;
  return { services, addresses, pollux: (line: string) => first.run(`${login} pollux ${line}`) };
}

export async function changesOver(t: TestContext, release: string, directory: string): Promise<void> {
  mkdirSync(directory);
  const sites = await createSites();
  t.after(sites.close);
  const { services, addresses, pollux } = await installFormer(t, sites, release, directory);
  const awaitHealth = () => eventually('the tier is healthy', () => pollux('status --check'));
  const places: string[] = [];
  const servers = [];
  for (const site of ['idc-a', 'idc-b']) {
    const machine = await sites.host(site, `redis-${site}`);
    const server = await startRedis({
      machine,
      config: [`requirepass ${PASSWORD}`, 'repl-diskless-sync-delay 0'],
    });
    t.after(() => server.stop());
    servers.push(server);
    places.push(`--server ${server.address}@${site}`);
  }
  await awaitHealth();
  await run(directory, 'sh', '-c', `echo ${PASSWORD} >password`);
  await pollux(`group add orders ${places.join(' ')} --use queue --password-file ${directory}/password`);

  const program = join(import.meta.dirname, 'processes/fleet-application.js');
  const line = [process.execPath, program, 'written', addresses.join(), `orders=${PASSWORD}`];
  const application = (await sites.host('idc-a', 'application')).spawn(line);
  t.after(() => application.kill());
  const acknowledged: string[] = [];
  createInterface(application.stdout ?? assert.fail()).on('line', (printed) =>
    acknowledged.push(printed.split(' ')[1] ?? ''),
  );
  const awaitWrites = async (): Promise<void> => {
    await awaitHealth();
    const wanted = acknowledged.length + 3;
    await eventually('writes are acknowledged', () => acknowledged.length >= wanted);
  };

  await awaitWrites();
  for (const service of services) {
    await service.follow(namedBlock('docs/guides/upgrade.md', 'changeover'));
    await service.awaitReady();
    await awaitWrites();
    assert.equal((await service.host.run('pollux --version')).trim(), polluxVersion());
    assert.match(await service.program(), /^\/usr\/lib\/pollux\//);
  }
  await pollux('tier upgrade finish');
  await pollux('group switchover orders');
  await awaitWrites();

  // The next upgrade of the package must leave the running node its files.
  const [service = assert.fail()] = services;
  const before = await service.program();
  await service.follow(namedBlock('docs/guides/upgrade.md', 'debian'));
  assert.equal(await service.program(), before);
  await service.host.run(`test -e ${before}`);

  const expected = [...acknowledged];
  await awaitWrites();
  for (const server of servers) {
    const stored = new Set(await server.client({ password: PASSWORD }).smembers('written'));
    assert.deepEqual(
      expected.filter((number) => !stored.has(number)),
      [],
    );
  }
  t.diagnostic(`all ${expected.length} acknowledged writes are on both servers`);
}
