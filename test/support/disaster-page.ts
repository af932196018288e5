/**
 * Runs the blocks of `docs/guides/disaster.md`, line by line in bash. The test's names, paths and addresses replace those
 * of the example, and the test stands in for systemd and for the user `pollux`.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { eventually } from './eventually.ts';
import { polluxEntry } from './pollux-process.ts';
import type { Sites } from './sites.ts';
import { environmentOf, type Tier, type TierNode } from './tier.ts';

const BLOCKS = codeBlocksOf(readText('docs/guides/disaster.md'));
const STAND_INS = [
  `pollux() { "${process.execPath}" "${polluxEntry}" "$@"; }`,
  'runuser() { shift 3; "$@"; }',
  'chown() { :; }',
];

type Replacements = Readonly<Record<string, string>>;

export class DisasterPage {
  readonly survivor: TierNode;
  readonly lost: readonly [TierNode, TierNode];
  readonly #tier: Tier;
  readonly #sites: Sites;
  readonly #exports: string[] = [];

  constructor(tier: Tier, sites: Sites) {
    const [inIdcA, inIdcB, witness] = tier.nodes;
    this.survivor = inIdcB;
    this.lost = [inIdcA, witness];
    this.#tier = tier;
    this.#sites = sites;
  }

  /** Runs a block on the machine of `node`, and returns what it prints. Every line has to succeed. */
  async run(name: string, replacements: Replacements = {}, node = this.survivor): Promise<string> {
    let code =
      BLOCKS.find(({ language }) => language === `sh ${name}`)?.code ?? assert.fail(`no block ${name}`);
    const paths = { '/etc/pollux/site.yaml': node.configFile, '/var/lib/pollux': node.dataDirectory };
    for (const [printed, meant] of Object.entries({ ...replacements, ...paths }))
      code = code.replaceAll(printed, meant);
    assert.doesNotMatch(code, /10\.[123]\.0\.5\b|~\//, 'no example is left');
    let printed = '';
    for (const line of code.trim().split('\n')) {
      if (line === 'systemctl stop pollux') await node.stop();
      else if (line === 'systemctl start pollux') await node.start();
      else if (line.startsWith('export ')) this.#exports.push(line);
      else printed += await this.#shell(line, node);
    }
    return printed;
  }

  async #shell(line: string, node: TierNode): Promise<string> {
    const script = [...STAND_INS, ...this.#exports, line].join('\n');
    const [program = '', ...parameters] = this.#sites.known(node.name).command(['bash', '-ec', script]);
    const options = {
      cwd: this.#tier.directory,
      env: { PATH: process.env['PATH'], ...environmentOf(this.#tier) },
    };
    const { stdout } = await promisify(execFile)(program, parameters, options).catch((error) =>
      assert.fail(`${line}: ${error.stdout}${error.stderr}`),
    );
    return stdout;
  }

  async get<Answer>(path: string, node = this.survivor): Promise<Answer> {
    const { status, body } = await this.#tier.call('GET', path, undefined, node);
    assert.equal(status, 200, JSON.stringify(body));
    return body as Answer;
  }

  /** Waits until the node has this alert, and returns its message. */
  alert(name: string, node = this.survivor): Promise<string> {
    return eventually(`${node.name} has the alert ${name}`, async () => {
      const { alerts } = await this.get<StatusAnswer>('/v1/status', node);
      return alerts.find((alert) => alert.name === name)?.message ?? assert.fail(JSON.stringify(alerts));
    });
  }

  /** Step 1. */
  async recover(): Promise<void> {
    await this.run('recover');
    await this.#awaitReady(this.survivor);
    await this.run('look', { 'https://10.2.0.5:7400': this.survivor.httpUrl });
  }

  /** Step 3, on the old machines. Unlike real nodes, those of a test each have ports of their own. */
  async addNodes(): Promise<void> {
    for (const node of this.lost) {
      const host = new URL(node.httpUrl).hostname;
      const addresses = `${host} --http ${node.httpUrl} --peer ${host}:${node.peerPort} --sentinel ${host}:${node.sentinelPort} --rocketmq ${host}:${node.rocketmqPort}`;
      await this.run('retire', {}, node);
      await this.run(node.site === 'witness' ? 'add witness' : 'add idc', {
        [node.site === 'witness' ? '10.3.0.5' : '10.1.0.5']: addresses,
        [`pollux-tier/${node.name}/site.yaml`]: node.configFile,
      });
      await this.run('start', {}, node);
      await this.#awaitReady(node);
    }
  }

  /** Step 5. */
  async check(): Promise<void> {
    await eventually('the tier is healthy', async () => {
      assert.deepEqual((await this.get<StatusAnswer>('/v1/status')).health, { level: 'ok', reasons: [] });
      return true;
    });
    await this.run('check');
  }

  #awaitReady(node: TierNode): Promise<object> {
    return eventually(`${node.name} is ready`, () => this.get<object>('/readyz', node));
  }
}
