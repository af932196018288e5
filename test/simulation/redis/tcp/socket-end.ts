/** A real socket as the end of a connection that a model server accepts. */
import type { Socket } from 'node:net';
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import type { End } from '../network.ts';
import type { ClientMessage, ServerMessage } from '../reply.ts';
import { encodeMessage, parseCommand } from './resp.ts';

type ServerEnd = End<ServerMessage, ClientMessage>;

export class SocketEnd implements ServerEnd {
  readonly peerPlace: string;
  readonly #socket: Socket;
  readonly #intercept: (command: RedisCommand) => boolean;
  #handlers: Parameters<ServerEnd['listen']>[0] | null = null;
  #unread = '';
  /** The replies to one chunk go out in one write, as those of Redis do. Null between chunks. */
  #unsent: string | null = null;
  #isOpen = true;

  /** `intercept` returns true for a command that it has answered in the model's place. */
  constructor(socket: Socket, intercept: (command: RedisCommand) => boolean) {
    this.peerPlace = socket.remoteAddress ?? '';
    this.#socket = socket;
    this.#intercept = intercept;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    // 'close' follows.
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#isOpen = false;
      this.#handlers?.closed('closed by the client');
    });
  }

  isOpen(): boolean {
    return this.#isOpen;
  }

  listen(handlers: Parameters<ServerEnd['listen']>[0]): void {
    this.#handlers = handlers;
  }

  send(message: ServerMessage): void {
    if (!this.#isOpen) return;
    if (this.#unsent === null) this.#socket.write(encodeMessage(message), 'latin1');
    else this.#unsent += encodeMessage(message);
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#flush();
    this.#isOpen = false;
    this.#socket.destroy();
  }

  #flush(): void {
    if (this.#unsent !== null && this.#unsent !== '') this.#socket.write(this.#unsent, 'latin1');
    this.#unsent = null;
  }

  #read(chunk: Buffer): void {
    const text = this.#unread + chunk.toString('latin1');
    let at = 0;
    this.#unsent = '';
    while (at < text.length && this.#isOpen) {
      const parsed = parseCommand(text, at);
      if (parsed === 'malformed') this.close();
      if (typeof parsed === 'string') break;
      at = parsed.end;
      if (!this.#intercept(parsed.command)) this.#handlers?.payload([parsed.command]);
    }
    this.#unread = text.slice(at);
    this.#flush();
  }
}
