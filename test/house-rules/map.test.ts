/**
 * The map of the code, src/README.md, names functions by file. Each has to be there, and those of a failover have to be
 * reached when a simulated master dies, or the map leads a reader astray.
 */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { Session } from 'node:inspector/promises';
import path from 'node:path';
import { before, describe, it } from 'node:test';
import ts from 'typescript';
import type { TierEvent } from '../../src/core/leader/effects.ts';
import type { NodeApi } from '../../src/core/node/node-api.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { RouteAnswers, RouteNews } from '../../src/http/routes.ts';
import { systemTimers } from '../../src/platform/clock.ts';
import { FakeSentinels } from '../core/adoption/fake-sentinels.ts';
import { IDLE_GOVERNANCE } from '../http/fake-governance.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { parseScenario } from '../simulation/command/scenario.ts';
import type { Oracle } from '../simulation/oracles/oracle.ts';
import { Life } from '../simulation/profiles/failover.ts';
import { failoverPlanSchema } from '../simulation/profiles/failover-plan-schema.ts';
import { repositoryRoot } from '../support/repository.ts';

/** A line of one of the map's tables: `| 3 | what happens | `functionName` | `src/file.ts` |`. */
type Step = { readonly section: string; readonly name: string; readonly file: string };

/** Sections of the map, with the number of files that a reader may have to open for each. */
const MOST_FILES = {
  'A failover, function by function': 20,
  'A topic, function by function': 15,
  'A RocketMQ registration, function by function': 15,
  'A consumer that joins, function by function': 10,
  'An alert, function by function': 10,
  'A backlog, function by function': 10,
  'A change of queues, function by function': 10,
} as const;
const FAILOVER = 'A failover, function by function';

let steps: Step[] = [];

function stepsOf(text: string): Step[] {
  const found: Step[] = [];
  let section = '';
  for (const line of text.split('\n')) {
    section = /^#+ (.+)$/.exec(line)?.[1] ?? section;
    const step = /^\| \d+ \| .+ \| `([\w.#]+)` \| `(src\/[\w/.-]+\.ts)` \|$/.exec(line);
    if (step !== null) found.push({ section, name: step[1] ?? '', file: step[2] ?? '' });
  }
  return found;
}

/** Names of the functions and methods that a file declares, methods as `Class.method`. */
async function declaredIn(file: string): Promise<Set<string>> {
  const names = new Set<string>();
  const text = await readFile(path.join(repositoryRoot, file), 'utf8');
  const visit = (node: ts.Node, owner: string): void => {
    const named =
      ts.isFunctionDeclaration(node) || ts.isVariableDeclaration(node) || ts.isMethodDeclaration(node);
    if (named && node.name !== undefined) names.add(`${owner}${node.name.getText()}`);
    const inner = ts.isClassDeclaration(node) && node.name !== undefined ? `${node.name.text}.` : owner;
    ts.forEachChild(node, (child) => visit(child, inner));
  };
  visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true), '');
  return names;
}

/** Passes on what nodes of the simulation publish, as a running node's listeners get it. */
function clientAt(): { readonly oracle: Oracle; readonly nodeApi: () => NodeApi } {
  const listeners = new Set<(event: TierEvent) => void>();
  let latest: Parameters<NonNullable<Oracle['started']>>[0] | null = null;
  const node = () => latest ?? assert.fail('no node runs');
  return {
    oracle: {
      started: (started) => {
        latest ??= started;
      },
      published: (from, event) => {
        if (from === latest) for (const listener of listeners) listener(event);
      },
    },
    nodeApi: () => ({
      state: () => node().loop().state(),
      routesRevision: () => node().loop().routesRevision(),
      masterStanding: () => ({ kind: 'committed' }),
      isCurrent: () => true,
      status: () => node().status(),
      evidence: () => [],
      brokerEvidence: () => [],
      canHandOver: () => false,
      nodeHealth: () => assert.fail('nobody asks'),
      serverHealth: () => [],
      figures: () => assert.fail('nobody asks'),
      alerts: () => [],
      brokerHeard: () => undefined,
      onApplied: () => assert.fail('routes wait for events'),
      submit: () => assert.fail('a route is read without asking anybody'),
      subscribe: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    }),
  };
}

/** Lives through the death of a master with a client that waits for its route; answers what the client reads then. */
async function failOver(): Promise<unknown> {
  const file = path.join(repositoryRoot, 'test/scenarios/master-that-dies.json');
  const client = clientAt();
  const plan = failoverPlanSchema.parse(parseScenario(await readFile(file, 'utf8')).plan);
  const life = new Life(plan, undefined, [client.oracle]);
  await life.adoptAll();
  const nodeApi = client.nodeApi();
  const news = new RouteNews(nodeApi);
  const answers = new RouteAnswers(
    {
      nodeApi,
      clock: { now: () => ({ monotonicMs: 0, wallMs: 0 }) },
      timers: systemTimers,
      guard: roomyGuard(),
      rocketmqAccess: null,
      governance: IDLE_GOVERNANCE,
      sealPassword: null,
      nodes: () => [],
      sentinels: new FakeSentinels(),
      idcOfAddress: () => null,
      version: '0.0.0',
      nodeAlerts: () => [],
      peers: () => new Map(),
      metrics: () => assert.fail('nobody asks for metrics'),
      tails: async () => null,
      onBug: (error) => assert.fail(error),
    },
    news,
  );
  const url = '/v1/routes/orders?cluster=main&idc=idc-b';
  const held = `${url}&after=${nodeApi.routesRevision()}&holdMs=${LIMITS.routeHoldMs}`;
  const waiting = answers.answer(held, { topic: 'orders' }, undefined);
  await life.liveThroughFaults();
  await life.becomeWhole();
  life.producers.stop();
  await waiting;
  const found = await answers.answer(url, { topic: 'orders' }, undefined);
  news.close();
  assert.ok(found.ok, found.ok ? '' : found.refusal.message);
  return JSON.parse(found.value.text);
}

/** `file function` of everything below src that was called meanwhile. */
async function reachedBy(run: () => Promise<void>): Promise<Set<string>> {
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false });
  await run();
  const { result } = await session.post('Profiler.takePreciseCoverage');
  session.disconnect();
  return new Set(
    result.flatMap(({ url, functions }) => {
      const file = /\/(src\/.+)\.[jt]s$/.exec(url)?.[1];
      const called = functions.filter(({ ranges }) => (ranges[0]?.count ?? 0) > 0);
      return file === undefined ? [] : called.map(({ functionName }) => `${file}.ts ${functionName}`);
    }),
  );
}

before(async () => {
  steps = stepsOf(await readFile(path.join(repositoryRoot, 'src/README.md'), 'utf8'));
});

describe('the map of the code', () => {
  it('names functions that are there', async () => {
    const lost: string[] = [];
    for (const { name, file } of steps) {
      const declared = await declaredIn(file).catch(() => new Set<string>());
      if (!declared.has(name)) lost.push(`${name} in ${file}`);
    }
    assert.deepEqual(lost, []);
  });

  for (const [section, most] of Object.entries(MOST_FILES)) {
    it(`needs at most ${most} files: ${section}`, () => {
      const files = new Set(steps.filter((step) => step.section === section).map(({ file }) => file));
      assert.ok(files.size > 3, `${files.size} files are named`);
      assert.ok(files.size <= most, `${files.size} files: ${[...files].join(', ')}`);
    });
  }

  it('names functions of a failover that a failover reaches', async () => {
    let route: unknown;
    const reached = await reachedBy(async () => {
      route = await failOver();
    });
    const { groups } = route as { groups: { master: { replica: string } }[] };
    assert.notEqual(groups[0]?.master.replica, 'orders-m');
    const missed = steps
      .filter(({ section }) => section === FAILOVER)
      .filter(({ name, file }) => !reached.has(`${file} ${name.split('.').at(-1)}`))
      .map(({ name, file }) => `${name} in ${file}`);
    assert.deepEqual(missed, []);
  });
});
