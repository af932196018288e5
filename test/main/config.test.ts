import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { stringify } from 'yaml';
import { ConfigurationError, readConfiguration } from '../../src/main/config.ts';
import { configurationSchema } from '../../src/main/config-schema.ts';
import { configuredGaps } from '../../src/main/security/gaps.ts';
import { accessSettingsOf } from '../../src/main/security/settings.ts';
import { repositoryRoot } from '../support/repository.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-config-'));
after(() => rmSync(directory, { recursive: true, force: true }));

const node = (letter: string, number: number, site: string) => ({
  name: `pollux-${letter}`,
  site,
  peer: `127.0.0.1:${7_400 + number}`,
  http: `http://127.0.0.1:${7_500 + number}`,
});

const sound = {
  node: 'pollux-a',
  dataDirectory: 'data',
  sites: [
    { name: 'idc-a', kind: 'idc' },
    { name: 'idc-b', kind: 'idc' },
    { name: 'witness', kind: 'witness' },
  ],
  nodes: [node('a', 1, 'idc-a'), node('b', 2, 'idc-b'), node('w', 3, 'witness')],
  peerSecret: { file: 'peer-secret' },
};

function read(change: object) {
  const path = join(directory, 'site.yaml');
  writeFileSync(path, stringify({ ...sound, ...change }));
  return readConfiguration(path);
}

test('the shortest configuration is taken, with its defaults, and knows where it lies', () => {
  const configuration = read({});
  assert.equal(configuration.directory, directory);
  assert.deepEqual(configuration.listen, { http: '127.0.0.1:7400', peer: '127.0.0.1:7401' });
  assert.deepEqual(
    [configuration.consensus.electionTimeoutMs, configuration.consensus.heartbeatIntervalMs],
    [500, 50],
  );
  assert.equal(configuration.redis, undefined);
  assert.equal(read({ redis: { steeringSecret: { environment: 'S' } } }).redis?.probeIntervalMs, 100);
});

const listener = { listen: { sentinel: '127.0.0.1:26379' } };
const told = {
  nodes: sound.nodes.map((one, at) => (at === 0 ? { ...one, sentinel: '127.0.0.1:26379' } : one)),
};

const REFUSED: readonly [string, object, RegExp][] = [
  ['a Sentinel listener that clients are not told of', listener, /listen\.sentinel: .*both/],
  ['a Sentinel listener that clients are told of, and is none', told, /listen\.sentinel: .*both/],
  [
    'a RocketMQ listener that brokers are told of, and is none',
    { nodes: sound.nodes.map((one) => ({ ...one, rocketmq: '127.0.0.1:9876' })) },
    /listen\.rocketmq: is needed/,
  ],
  [
    'a RocketMQ listener without a port',
    { listen: { rocketmq: '127.0.0.1' } },
    /listen\.rocketmq: .*host:port/,
  ],
  ['users of no Sentinel listener', { sentinel: { users: [] } }, /sentinel: is for the Sentinel listener/],
  [
    'a user of the Sentinel listener without a password',
    { ...listener, ...told, sentinel: { users: [{ name: 'shop' }] } },
    /sentinel\.users\.0\.password: is needed/,
  ],
  ['a typo at the top', { dataDirectry: 'x' }, /dataDirectry/],
  [
    'a typo within',
    { consensus: { electionTimoutMs: 100 } },
    /line \d+, consensus\.electionTimoutMs: is not a setting/,
  ],
  ['a secret in the file itself', { peerSecret: 'sesame' }, /peerSecret/],
  ['a secret from two places', { peerSecret: { file: 'a', environment: 'B' } }, /peerSecret/],
  ['a missing steering secret', { redis: {} }, /redis\.steeringSecret/],
  ['a node that is not listed', { node: 'pollux-x' }, /node: is none of the nodes pollux-a, pollux-b/],
  ['an even number of nodes', { nodes: sound.nodes.slice(0, 2) }, /nodes: an odd number is needed/],
  [
    'more nodes than Raft takes',
    { nodes: [...sound.nodes, ...[4, 5, 6, 7].map((nth) => node(`n${nth}`, nth, 'witness'))] },
    /nodes: a tier has at most 5 nodes/,
  ],
  [
    'two nodes of one name',
    { nodes: [...sound.nodes.slice(0, 2), { ...node('c', 3, 'witness'), name: 'pollux-b' }] },
    /nodes\.2\.name: is used twice/,
  ],
  [
    'two nodes at one address',
    { nodes: [...sound.nodes.slice(0, 2), node('w', 2, 'witness')] },
    /nodes\.2\.peer: is used twice/,
  ],
  ['a site twice', { sites: [...sound.sites, sound.sites[0]] }, /sites\.3\.name: is used twice/],
  [
    'a node at an unknown site',
    { nodes: [...sound.nodes.slice(0, 2), node('w', 3, 'idc-z')] },
    /nodes\.2\.site: is none of the sites/,
  ],
  [
    'heartbeats that are too rare for the election timeout',
    { consensus: { electionTimeoutMs: 200, heartbeatIntervalMs: 67 } },
    /consensus\.heartbeatIntervalMs: must be at most a third/,
  ],
  ['a drift of more than half', { consensus: { clockDriftRatio: 0.6 } }, /consensus\.clockDriftRatio/],
  ['an address without a port', { listen: { http: '127.0.0.1' } }, /listen\.http: .*host:port/],
  [
    'two listeners on one port',
    { listen: { http: '0.0.0.0:7401' } },
    /listen\.peer: has the port of listen\.http/,
  ],
  ['a number with a unit', { consensus: { electionTimeoutMs: '500ms' } }, /without quotes or a unit/],
  ['an empty section', { log: null }, /line \d+, log: is empty/],
  ['a port that is none', { listen: { peer: '127.0.0.1:65536' } }, /listen\.peer: .*65535/],
  [
    'clients at the witness',
    { addressRanges: [{ range: '10.0.0.0/8', idc: 'witness' }] },
    /addressRanges\.0\.idc: is none of the IDCs/,
  ],
];

for (const [what, change, words] of REFUSED) {
  test(`refused: ${what}`, () => {
    assert.throws(() => read(change), { name: 'ConfigurationError', message: words });
  });
}

test('the edges that are allowed', () => {
  read({ listen: { rocketmq: '0.0.0.0:9876' } });
  read({ consensus: { electionTimeoutMs: 200, heartbeatIntervalMs: 66, clockDriftRatio: 0.5 } });
  read({ listen: { http: '[::1]:65535', peer: 'host.example:1' }, nodes: sound.nodes.slice(0, 1) });
});

test('all mistakes are told at once', () => {
  assert.throws(
    () => read({ node: 'pollux-x', nodes: sound.nodes.slice(1) }),
    (error) => {
      assert.ok(error instanceof ConfigurationError);
      assert.match(error.message, /node: is none/);
      assert.match(error.message, /odd number/);
      return true;
    },
  );
});

test('a file that is not there, or no YAML, is said so', () => {
  assert.throws(() => readConfiguration(join(directory, 'nowhere')), /nowhere cannot be read.*--config/);
  const path = join(directory, 'broken.yaml');
  writeFileSync(path, 'node: [');
  assert.throws(() => readConfiguration(path), { name: 'ConfigurationError', message: /is not valid YAML/ });
});

test('the example that is shipped is valid, and shows every section', () => {
  const { directory: _, ...example } = readConfiguration(join(repositoryRoot, 'deploy/site.example.yaml'));
  assert.deepEqual(
    Object.keys(configurationSchema.shape).filter((key) => !(key in example)),
    ['join', 'tls', 'kafka', 'operatorToken', 'operatorTokenSha256'],
  );
  assert.deepEqual(
    example.nodes.map(({ site }) => site),
    ['idc-a', 'idc-b', 'witness'],
  );
  // What it writes out are the defaults, but for where it listens.
  const { consensus, log } = configurationSchema.parse(sound);
  assert.deepEqual({ consensus: example.consensus, log: example.log }, { consensus, log });
});

test('mistakes in the YAML are named with their line, which is not quoted', () => {
  const path = join(directory, 'typed.yaml');
  const mistakes = [
    ['node: sesame', /unique/],
    ['sites: [*idcs]', /alias \*idcs leads nowhere/],
    ['dataDirectory: \u201csesame\u201d', /typographic quotes/],
    ['\u00a0\u00a0log: sesame', /non-breaking/],
    ['log: {{ sesame }}', /placeholder/],
    ['---\nnode: sesame', /second document/],
  ] as const;
  for (const [line, why] of mistakes) {
    writeFileSync(path, `node: a\n${line}\n`);
    for (const message of [why, /line 2, (?!.*sesame)/s])
      assert.throws(() => readConfiguration(path), { message });
  }
});

test('UTF-16, and a comment in another encoding, change nothing', () => {
  const path = join(directory, 'saved.yaml');
  const text = `# Zürich\r\n${stringify(sound)}`;
  for (const bytes of [Buffer.from(`\ufeff${text}`, 'utf16le'), Buffer.from(text, 'latin1')]) {
    writeFileSync(path, bytes);
    assert.deepEqual(readConfiguration(path).nodes, sound.nodes);
  }
});

test('UTF-16 without a byte order mark gets the advice to save the file as UTF-8, however it begins', () => {
  const path = join(directory, 'unmarked.yaml');
  for (const text of [stringify(sound), `# a node\n${stringify(sound)}`, JSON.stringify(sound), '[a]: {b']) {
    for (const bytes of [Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]) {
      writeFileSync(path, bytes);
      assert.throws(() => readConfiguration(path), /save the file as UTF-8/);
    }
  }
});

test("a login proxy's default headers stay in force, with a warning until both are named", () => {
  const proxy = { ranges: ['10.1.0.9'], roles: [{ group: 'cn=sre,ou=staff', role: 'operator' }] };
  const configured = (headers: object) => read({ access: { loginProxy: { ...proxy, ...headers } } });
  const isWarned = (headers: object) =>
    configuredGaps(configured(headers)).some(({ name }) => name === 'defaultLoginHeaders');
  const { loginProxy } = accessSettingsOf(configured({}));
  assert.deepEqual(
    [loginProxy?.userHeader, loginProxy?.groupsHeader],
    ['x-forwarded-user', 'x-forwarded-groups'],
  );
  assert.ok(isWarned({}));
  assert.ok(isWarned({ userHeader: 'X-Auth-Request-Email' }));
  assert.ok(!isWarned({ userHeader: 'X-Forwarded-Email', groupsHeader: 'X-Forwarded-Groups' }));
});
