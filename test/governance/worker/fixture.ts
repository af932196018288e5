/** The node's side and the worker's side of governance, joined by a channel on the test's own thread. */

import { EventEmitter } from 'node:events';
import type { TestContext } from 'node:test';
import { MessageChannel, type Worker } from 'node:worker_threads';
import type { BrokerPorts } from '../../../src/governance/worker/job-ports.ts';
import { Governance } from '../../../src/governance/worker/node-side/governance.ts';
import { serveNode } from '../../../src/governance/worker/worker.ts';
import { probeSettingsOf, probesSection } from '../../../src/main/governance-settings/probes.ts';
import { reportSection, reportSettingsOf } from '../../../src/main/governance-settings/report.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { inSlices } from '../../../src/platform/turns.ts';
import type { FakeNode } from '../../http/fake-node.ts';
import { webhookSettings } from '../../support/webhook-receiver.ts';

type Brokers = Pick<BrokerPorts, 'redis' | 'clock' | 'openConnection'> & Partial<Pick<BrokerPorts, 'timers'>>;

export function governanceFor(t: TestContext, node: FakeNode, brokers: Brokers): Governance {
  const spawn = (): Worker => {
    const { port1, port2 } = new MessageChannel();
    const thread = new EventEmitter();
    port1.on('message', (message) => thread.emit('message', message));
    const ports = {
      timers: systemTimers,
      ...brokers,
      webhooks: webhookSettings(),
      probes: probeSettingsOf(probesSection.parse({})),
      report: reportSettingsOf(reportSection.parse({}), '.'),
      idcOfClient: () => null,
      mayReadMessages: () => true,
      isServiceAddress: (address: string) => address === '127.0.0.1',
      dataDirectory: '.',
      clientPollMs: 30_000,
      kafkaLogins: new Map(),
      idcOfHost: () => null,
      accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
    };
    serveNode(port2, { ...ports, self: node.status().node, mayDial: () => true }, []);
    const terminate = async (): Promise<void> => {
      port1.close();
      thread.emit('exit');
    };
    const postMessage = (message: unknown): void => port1.postMessage(message);
    return Object.assign(thread, { postMessage, terminate, unref: () => undefined }) as unknown as Worker;
  };
  const governance = new Governance({
    nodeApi: node,
    clock: brokers.clock,
    spawn,
    inSlices,
    tellsOperators: false,
    nodeAlerts: () => [],
    isConnected: () => false,
    send: () => undefined,
    log: () => undefined,
  });
  t.after(() => governance.close());
  return governance;
}
