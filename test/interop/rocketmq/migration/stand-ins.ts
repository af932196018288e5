/**
 * The commands `mqadmin`, `ssh` and `scp` of the manual's pages. Each is a script that passes its words to this process
 * through a Unix socket. `mqadmin` is RocketMQ's own, but runs in a JVM that is already there.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { run } from '../../../support/tarball.ts';
import { progress } from '../../progress.ts';
import type { Agent } from '../agent.ts';
import type { BrokerHost } from './hosts.ts';

const ROCKETMQ_HOME = '/opt/rocketmq';

type StandIn = (words: readonly string[]) => Promise<string>;

type Brokers = ReadonlyMap<string, BrokerHost>;

function standInsOf(brokers: Brokers, admin: Agent, folder: string): Record<string, StandIn> {
  const brokerAt = (address: string): BrokerHost =>
    brokers.get(address) ?? assert.fail(`${address} is no broker`);
  const localPath = (word: string): string => {
    const [address = '', path] = word.split(':');
    return path === undefined ? word : path.replace(ROCKETMQ_HOME, brokerAt(address).home);
  };
  return {
    mqadmin: (words) => admin.mqadmin(...words),
    scp: async (words) => {
      const printed = await run(folder, 'cp', ...words.map(localPath));
      // On real hosts the paths are the same, but here a file that a broker has rewritten names that broker's own folder.
      const [address = '', path = ''] = words.at(-1)?.split(':') ?? [];
      if (path.endsWith('.conf')) {
        const { configFile, home } = brokerAt(address);
        const homes = new RegExp([...brokers.values()].map((broker) => broker.home).join('|'), 'g');
        writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(homes, home));
      }
      return printed;
    },
    ssh: async ([address = '', ...words]) => {
      const { home, process } = brokerAt(address);
      const command = words.join(' ');
      // Like systemd, the start does not wait until the broker serves.
      if (command === 'sudo systemctl start rocketmq-broker')
        process.start().catch((error) => progress(String(error)));
      else if (command === 'sudo systemctl stop rocketmq-broker') await process.stop();
      else return run(home, 'sh', '-c', command.replaceAll(ROCKETMQ_HOME, home));
      return '';
    },
  };
}

/** Writes the scripts into `bin` of the reader's folder. */
export async function serveStandIns(brokers: Brokers, admin: Agent, folder: string): Promise<Server> {
  const standIns = standInsOf(brokers, admin, folder);
  const socket = join(folder, 'stand-ins.socket');
  mkdirSync(join(folder, 'bin'), { recursive: true });
  for (const name of Object.keys(standIns)) {
    const request = `curl -sS --fail-with-body --unix-socket '${socket}' --data-binary @- http://localhost/${name}`;
    writeFileSync(join(folder, 'bin', name), `#!/bin/sh\nprintf '%s\\n' "$@" | ${request}\n`, {
      mode: 0o755,
    });
  }
  const server = createServer(async (request, response) => {
    try {
      const standIn = standIns[request.url?.slice(1) ?? ''] ?? assert.fail(request.url);
      response.end(await standIn((await text(request)).trimEnd().split('\n')));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  });
  await once(server.listen(socket), 'listening');
  return server;
}
