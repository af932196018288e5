import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import { type Environment, parseApplicationFile } from '../../../src/cli/applications/file.ts';
import { applicationJsonSchema } from '../../../src/contract/application-file.ts';
import { applicationText } from '../../../src/contract/application-text.ts';
import { repositoryRoot } from '../../support/repository.ts';

const example = (name: string): string => readFileSync(join(repositoryRoot, 'deploy/examples', name), 'utf8');
const EXAMPLE = example('application.yaml');
const HEAD = 'name: shop\nowner: team\ncontact: mail\nclass: S1\n';

function read(content: string | Buffer): Environment[] {
  const file = parseApplicationFile('f', Buffer.from(content));
  return file.ok ? file.value : assert.fail(file.refusal.message);
}
const declarations = (content: string | Buffer) => read(content).map(({ declaration }) => declaration);

test('the shipped schema is current; `pollux application schema` prints it', () => {
  assert.deepEqual(
    JSON.parse(example('application.schema.json')),
    JSON.parse(JSON.stringify(applicationJsonSchema())),
  );
});

test('an environment overrides by key, replaces queues and lists, and leaves out what is off', () => {
  const [test, production] = read(`${HEAD}webhook: https://example.com/x
bounds: { age: 2m, backlog: 5 }
topics:
  paid: { queues: { a: 4, b: 4 }, labels: { queues: many, tier: gold } }
  audit: { queues: { a: 1 } }
consumerGroups:
  billing: { topics: [paid, audit], maxInFlight: 8 }
environments:
  test:
    cluster: small
    webhook: off
    bounds: { age: off }
    topics: { paid: { queues: { t: 1 }, labels: { tier: tin } }, audit: off }
    consumerGroups: { billing: { topics: [paid] } }
  production:
`);
  const { webhook, bounds, topics, consumerGroups } = test?.declaration ?? {};
  assert.deepEqual(
    [test?.cluster, webhook, bounds, topics, consumerGroups],
    [
      'small',
      undefined,
      { ageMs: null, backlog: 5 },
      [{ name: 'paid', queues: { t: 1 }, labels: { queues: 'many', tier: 'tin' } }],
      [{ name: 'billing', topics: ['paid'], maxInFlight: 8 }],
    ],
  );
  assert.deepEqual(
    [production?.declaration.bounds, production?.declaration.topics.length],
    [{ ageMs: 120_000, backlog: 5 }, 2],
  );
  assert.equal(
    test?.placeOf('application.topics.0.queues.t'),
    'f:17:33: environments.test.topics.paid.queues.t',
  );
  assert.equal(production?.placeOf('application.topics.1.queues.a'), 'f:9:22: topics.audit.queues.a');
});

test('every way to save the example gives the same declarations', () => {
  const ways = {
    'Windows line ends and a byte order mark': `\ufeff${EXAMPLE.replaceAll('\n', '\r\n')}`,
    'UTF-16': Buffer.from(`\ufeff${EXAMPLE}`, 'utf16le'),
    'document markers': `---\n${EXAMPLE}...\n`,
    JSON: JSON.stringify(parse(EXAMPLE)),
    'rewritten as YAML 1.1': stringify(parse(EXAMPLE, { version: '1.1' })),
    'a duration in words': EXAMPLE.replace('age: 2m', 'age: 1 minute 60 seconds'),
  };
  for (const [way, content] of Object.entries(ways))
    assert.deepEqual(declarations(content), declarations(EXAMPLE), way);
});

test('names and texts that YAML could misread survive an export', () => {
  const [declaration] = declarations(
    'name: "007"\nowner: "no"\ncontact: "#shop: 订单"\nclass: S2\ntopics:\n  007: { queues: { 1.10: 1 }, retention: { maxAge: 90m } }\n  constructor: { queues: { a: 1 } }',
  );
  assert.ok(declaration);
  assert.deepEqual(declaration.topics[0], {
    name: '007',
    queues: { '1.10': 1 },
    retention: { maxAgeMs: 5_400_000 },
  });
  assert.deepEqual(declarations(applicationText(declaration)), [declaration]);
});

test('a mistake is named with its line and column', () => {
  for (const [text, expected] of [
    ['', 'f is empty'],
    [HEAD.replace('name: shop\n', ''), 'f:1:1: name: is missing'],
    [HEAD.replace('mail', '#shop'), 'f:3:1: contact: is empty; a text that begins with # needs quotes'],
    [HEAD.replace('S1', 's1'), 'f:4:1: class: has to be one of S1, S2, S3, S4'],
    [
      `${HEAD}consumer_groups: {}`,
      'f:5:1: consumer_groups: is not a setting here; did you mean consumerGroups?',
    ],
    [`${HEAD}bounds:\n  backlgo: 1`, 'f:6:3: bounds.backlgo: is not a setting here; did you mean backlog?'],
    [`${HEAD}bounds:\n  age: 300`, 'f:6:3: bounds.age: has to be a duration'],
    [`${HEAD}bounds:\n  age: 5M`, 'f:6:3: bounds.age: has to be a duration'],
    [`${HEAD}bounds:\n  backlog: 10,000`, 'f:6:3: bounds.backlog: has to be a number without'],
    [`${HEAD}bounds:\n  backlog: 10.000`, 'line 6, column 12: it has a dot that may separate thousands'],
    [`${HEAD}bounds:\n\tbacklog: 1`, 'line 6, column 1: Tabs'],
    [
      `${HEAD}webhook: https://example.com/\${SECRET}`,
      'line 5, column 10: it has a variable that was not filled in',
    ],
    [`${HEAD}businessLine:\u00a0retail`, 'line 5, column 1: it has a non-breaking'],
    [`${HEAD}---\n${HEAD}`, 'line 5, column 1: a second document begins'],
    [`${HEAD}topics:\n  - name: paid`, 'f:5:1: topics: has to be a section with one "NAME:" line'],
    [
      `${HEAD}topics:\n  paid:\nenvironments:\n  test:`,
      'f:6:3: topics.paid.queues: is missing; it has to be a number of queues,',
    ],
    [
      `${HEAD}environments:\n  test:\n    nodes: [a:7400]`,
      "f:7:13: environments.test.nodes.0: 'a:7400' is not a URL",
    ],
    [
      `${HEAD}topics:\n  paid:\nenvironments:\n  test:\n    topics: { piad: off }`,
      "f:9:15: environments.test.topics.piad: is not among the file's topics; did you mean paid?",
    ],
    [
      `${HEAD}environments:\n  test:\n    topics: { paid: { queus: {} } }`,
      'f:7:23: environments.test.topics.paid.queus: is not a setting here; did you mean queues?',
    ],
  ] as const) {
    const file = parseApplicationFile('f', Buffer.from(text));
    const message = file.ok ? 'accepted' : file.refusal.message;
    assert.ok(message.includes(expected), `${expected}\n${message}`);
  }
});
