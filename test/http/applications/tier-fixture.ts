/**
 * A tier in this process, used through the command line. Cluster `default` has the broker groups of `fakeNode`, and the
 * RocketMQ clusters `test` and `live` have the broker sets `test-a` and `live-a`. Grants are enforced.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import type { Role } from '../../../src/core/access/roles.ts';
import type { ClientRow } from '../../../src/core/leader/session-requests.ts';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { checkGrant } from '../../../src/core/state/applications/grants.ts';
import type { Backlog } from '../../../src/governance/topics/backlogs.ts';
import type { GovernancePort } from '../../../src/governance/worker/governance-port.ts';
import { runLine, type Said } from '../../cli/run-against.ts';
import { alike, registration } from '../../core/state/broker-set-fixture.ts';
import { IDLE_GOVERNANCE } from '../fake-governance.ts';
import { type FakeNode, fakeNode, must, TOKEN } from '../fake-node.ts';
import { openListener } from '../listener-fixture.ts';

export type File = { readonly name: string; readonly [key: string]: unknown };

export const headOf = (name: string) => ({
  name,
  owner: `team-${name}`,
  contact: `${name}@example.com`,
  class: 'S3',
});

/** The standard output of a command that has to succeed. */
export async function succeeded(running: Promise<Said>): Promise<string> {
  const { exit, stdout, stderr } = await running;
  assert.equal(exit, 0, stdout + stderr);
  return stdout;
}

/** The standard error of a command that has to be refused. */
export async function refusalOf(running: Promise<Said>): Promise<string> {
  const { exit, stdout, stderr } = await running;
  assert.equal(exit, 1, stdout + stderr);
  return stderr;
}

function preparedNode(clients: readonly ClientRow[]): FakeNode {
  const node = fakeNode();
  node.store.enforcesGrants = true;
  const list = { isComplete: true, isDealt: true, clients, leftOff: 0, undeclared: [] };
  node.answer = ({ type }) =>
    accepted(
      type === 'clientList'
        ? { kind: 'clientList', list }
        : { kind: 'current', index: node.store.appliedIndex },
    );
  for (const [position, cluster] of ['test', 'live'].entries()) {
    const set = { cluster: clusterName(cluster), name: groupName(`${cluster}-a`) };
    must(node.apply(registration(position + 1, { ...set, topics: [alike([`old-${cluster}`, 'TBW102'])] })));
  }
  return node;
}

function userOf(url: string, token: string) {
  const pollux = (...line: readonly string[]) =>
    runLine(line, { env: { POLLUX_NODES: url, POLLUX_TOKEN: token } });
  const apply = async (file: File | string, ...options: readonly string[]): Promise<Said> => {
    const directory = mkdtempSync(join(tmpdir(), 'pollux-apply-'));
    const path = join(directory, 'application.yaml');
    writeFileSync(
      path,
      typeof file === 'string'
        ? file
        : stringify({ ...headOf(file.name), ...file }, { aliasDuplicateObjects: false }),
    );
    return pollux('apply', path, ...options).finally(() => rmSync(directory, { recursive: true }));
  };
  return {
    pollux,
    apply,
    approve: (id: string) => pollux('application', 'requests', 'approve', id, '--reason', 'agreed'),
    /** Applies the file with `--request`, and returns the id of the resulting request. */
    async request(file: File, reason = 'needed'): Promise<string> {
      const output = await succeeded(apply(file, '--request', reason));
      return /left as request (\w+)/.exec(output)?.[1] ?? assert.fail(output);
    },
  };
}

export async function openTier() {
  const clients: ClientRow[] = [];
  const node = preparedNode(clients);
  /**
   * The answers of the fake governance worker. By default, it finds no undeclared topics or consumer groups
   * on the brokers. A function is called with the query.
   */
  const views = new Map<string, unknown>([
    ['inventory', { consumerGroups: [], undeclaredTopics: [], problems: [] }],
    ['existingTopics', accepted([])],
    ['webhookObjection', null],
  ]);
  const view = async (name: string, query: unknown) => {
    if (!views.has(name)) return refused('overloaded', `There is no view ${name}.`);
    const answer = views.get(name);
    return accepted(typeof answer === 'function' ? answer(query) : answer);
  };
  const backlogs: Backlog[] = [];
  let wallMs = 1_700_000_000_000;
  const listener = await openListener(node, undefined, undefined, undefined, {
    governance: {
      ...IDLE_GOVERNANCE,
      view: view as GovernancePort['view'],
      backlogs: async () => accepted({ backlogs, next: null, problems: [] }),
    },
    clock: { now: () => ({ monotonicMs: 5, wallMs: wallMs++ }) },
  });
  const { url } = listener;
  return {
    node,
    views,
    backlogs,
    clients,
    url,
    admin: userOf(url, TOKEN),
    withToken: (token: string) => userOf(url, token),
    /**
     * Adds a token, and returns a user who runs commands with it. By default, it is an owner's token for the
     * application `name`.
     */
    user(name: string, scope = [`default/${name}`], role: Role = 'owner') {
      const secret = `the-token-of-${name}`;
      const grant = { role, scope, expiresWallMs: null };
      must(
        node.apply({
          type: 'token.add',
          token: { id: name, sha256: hash('sha256', secret), role: 'operator', createdWallMs: 0, grant },
        }),
      );
      return userOf(url, secret);
    },
    requests: async () => (await listener.ask(ENDPOINTS.requestList, '/v1/requests')).requests,
    mayRead: (application: string, topic: string): boolean =>
      checkGrant(node.store, { cluster: 'default', topic, use: 'read' }, [`default/${application}`]).ok,
  };
}

export const QUEUES = { 'orders-a': 1 };
export const PAY = { name: 'pay', topics: { payments: { queues: QUEUES } } };
export const SHOP = { name: 'shop', consumerGroups: { mailer: { topics: ['payments'] } } };

/**
 * Opens a tier with three teams. `pay` owns the topic `payments`, and `stock` owns the topic `goods`. `shop`
 * has a token, but no application yet.
 */
export async function openTeams() {
  const tier = await openTier();
  const pay = tier.user('pay');
  const stock = tier.user('stock');
  await succeeded(pay.apply(PAY));
  await succeeded(stock.apply({ name: 'stock', topics: { goods: { queues: QUEUES } } }));
  return { ...tier, pay, stock, shop: tier.user('shop') };
}

/** Runs `action` once, after the next change has been planned and before it is committed. */
export function beforeNextCommit(node: FakeNode, action: () => Promise<unknown>): void {
  const submit = node.submit.bind(node);
  node.submit = async (request) => {
    if (request.type === 'propose') {
      node.submit = submit;
      await action();
    }
    return submit(request);
  };
}
