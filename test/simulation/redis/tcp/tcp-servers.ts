/** The model servers of one process, each behind a TCP port of its own. They replicate over the model's network. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { must } from '../../../../src/core/primitives/assert.ts';
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import { SILENT_JOURNAL } from '../journal.ts';
import { ModelServer } from '../model-server.ts';
import { Network, type Place } from '../network.ts';
import { type AnyReply, ErrorReply } from '../reply.ts';
import { FIRST_DAY_MS } from '../server-process.ts';
import { fullInfo } from './full-info.ts';
import { RealGround } from './real-ground.ts';
import { SocketEnd } from './socket-end.ts';

/** About what an empty real server takes. */
const PACE = { transferMs: () => 10, loadMs: () => 10 };

type TcpServer = {
  readonly model: ModelServer;
  readonly listener: Server;
  /** The channels of each connection that has subscribed. */
  readonly subscriptions: Map<SocketEnd, Set<string>>;
};

const reply = (end: SocketEnd, value: AnyReply): void => end.send({ kind: 'reply', reply: value });

export class TcpServers {
  readonly #ip: string;
  readonly #ground = new RealGround(randomInt(2 ** 31));
  readonly #models = new Map<string, ModelServer>();
  readonly #byPort = new Map<number, TcpServer>();
  #isolated: Place | null = null;
  readonly #network = new Network(this.#ground, {
    withinMs: [0, 0],
    betweenMs: [0, 0],
    lateShare: 0,
    lateMs: 0,
    carries: (from, to) => this.#carries(from, to),
  });

  constructor(ip: string) {
    this.#ip = ip;
  }

  /** Adds a server and starts it. `fileText` is its `redis.conf`. */
  async add(port: number, place: Place, fileText: string): Promise<void> {
    const model = new ModelServer(
      { ip: this.#ip, port, place, fileText, pace: PACE, info: fullInfo },
      { ground: this.#ground, network: this.#network, journal: SILENT_JOURNAL, servers: this.#models },
    );
    model.clockAheadMs = performance.timeOrigin - FIRST_DAY_MS;
    const listener = createServer({ noDelay: true }, (socket) => this.#accept(this.#at(port), socket));
    this.#models.set(model.address, model);
    this.#byPort.set(port, { model, listener, subscriptions: new Map() });
    await this.start(port);
  }

  /** Starts a killed server again, from its file. */
  async start(port: number): Promise<void> {
    const { model, listener } = this.#at(port);
    model.start();
    await once(listener.listen(port, this.#ip), 'listening');
  }

  /** Its port refuses connections, and those that it had are closed. */
  kill(port: number): void {
    const { model, listener } = this.#at(port);
    listener.close();
    model.kill();
  }

  /** Cuts replication between this place and all others; null ends that. The sockets of clients are not affected. */
  isolate(place: Place | null): void {
    this.#isolated = place;
  }

  /** True if every server that follows a master has its link up. */
  areLinked(): boolean {
    return [...this.#models.values()].every(
      ({ process }) => process?.link.state === 'none' || process?.link.state === 'connected',
    );
  }

  #carries(from: Place, to: Place): boolean {
    return (from === this.#isolated) === (to === this.#isolated);
  }

  #at(port: number): TcpServer {
    return must(this.#byPort.get(port), 'a model server has this port');
  }

  #accept(server: TcpServer, socket: Socket): void {
    const end: SocketEnd = new SocketEnd(socket, (command) => this.#intercept(server, end, command));
    socket.once('close', () => server.subscriptions.delete(end));
    if (server.model.process === null) end.close();
    else server.model.process.accept(end);
  }

  /** Answers the commands that only real clients send. */
  #intercept(server: TcpServer, end: SocketEnd, command: RedisCommand): boolean {
    const [name = '', first = '', second = ''] = command;
    switch (name.toLowerCase()) {
      case 'publish':
        reply(end, this.#publish(server, first, second));
        return true;
      case 'subscribe': {
        const channels = server.subscriptions.get(end) ?? new Set<string>();
        server.subscriptions.set(end, channels);
        for (const channel of command.slice(1))
          reply(end, ['subscribe', channel, channels.add(channel).size]);
        return true;
      }
      case 'hello':
        if (first !== '3') return false;
        reply(end, new ErrorReply('NOPROTO unsupported protocol version'));
        return true;
      default:
        return false;
    }
  }

  /** As in Redis, the subscribers at the server's slaves get the message too, and are not counted. */
  #publish({ model, subscriptions }: TcpServer, channel: string, message: string): number {
    let receivers = 0;
    for (const [end, channels] of subscriptions) {
      if (!channels.has(channel)) continue;
      receivers += 1;
      reply(end, ['message', channel, message]);
    }
    for (const { listeningPort } of model.process?.feeds.sessions() ?? []) {
      const slave = this.#byPort.get(listeningPort);
      if (slave?.model.process?.link.state === 'connected' && this.#carries(model.place, slave.model.place))
        this.#publish(slave, channel, message);
    }
    return receivers;
  }
}
