/**
 * A connection that keeps this node's place at a server. It rests as the probe user, which can control nothing and which no
 * new term deletes. A session borrows it and logs in as it would on a new connection, so the order of terms holds.
 */
import type { Command, Connection, Credentials, Reply } from './connections.ts';
import { failure } from './connections.ts';
import { REDIS_LIMITS } from './limits.ts';
import type { Answer } from './outcome.ts';

export type Login = NonNullable<Credentials>;

const GIVEN_BACK = failure('disconnected', 'closed by this node');

export class StandingConnection {
  readonly #connection: Connection;
  readonly #restingLogin: () => Login;
  #isLent = false;
  #unanswered = 0;
  /** Settles when everything that was sent so far is answered. */
  #answered: Promise<unknown> = Promise.resolve();
  /** The same for the last login. */
  #loggedIn: Promise<unknown> = Promise.resolve();
  #pingDueMs = 0;
  /** The open ping, and when the server first answered another connection since. */
  #ping: { overtakenMs: number | null } | null = null;

  constructor(connection: Connection, restingLogin: () => Login) {
    this.#connection = connection;
    this.#restingLogin = restingLogin;
  }

  isOpen(): boolean {
    return this.#connection.isOpen();
  }

  isFree(): boolean {
    return this.isOpen() && !this.#isLent;
  }

  /** A question that every user may ask. A busy server gets much time, because a timeout would give the place away. */
  ask(command: Command): Promise<Answer<Reply>> {
    return this.#call(command, REDIS_LIMITS.standingAnswerTimeoutMs);
  }

  /** Call it when the server has answered a probe. A connection that stays silent beside such answers is dead. */
  keepAlive(nowMs: number): void {
    if (this.#ping !== null) {
      this.#ping.overtakenMs ??= nowMs;
      if (nowMs - this.#ping.overtakenMs >= REDIS_LIMITS.controlCommandTimeoutMs) this.#connection.close();
    } else if (nowMs >= this.#pingDueMs) {
      this.#pingDueMs = nowMs + REDIS_LIMITS.standingPingEveryMs;
      this.#ping = { overtakenMs: null };
      void this.ask(['PING']).then(() => {
        this.#ping = null;
      });
    }
  }

  /** Closing the result gives the connection back, if it `isWanted` by then. */
  lend(isWanted: () => boolean): Connection {
    this.#isLent = true;
    let isOver = false;
    return {
      ...this.#connection,
      call: async (command, timeoutMs) => (isOver ? GIVEN_BACK : this.#call(command, timeoutMs)),
      transaction: async (commands, timeoutMs) =>
        isOver
          ? GIVEN_BACK
          : this.#after(this.#loggedIn, () => this.#connection.transaction(commands, timeoutMs)),
      isOpen: () => !isOver && this.isOpen(),
      close: () => {
        if (isOver) return;
        isOver = true;
        this.#isLent = false;
        if (isWanted()) void this.#rest();
        else this.#connection.close();
      },
    };
  }

  /** A session that has borrowed the connection goes on. */
  closeIfFree(): void {
    if (!this.#isLent) this.#connection.close();
  }

  async #rest(): Promise<void> {
    const { username, password } = this.#restingLogin();
    const login = await this.#call(['AUTH', username, password], REDIS_LIMITS.controlConnectTimeoutMs);
    if (!login.ok) this.closeIfFree();
  }

  /** From Redis 7.2 on, a refused login gets no answer while other answers are pending. So a login travels alone. */
  #call(command: Command, timeoutMs: number): Promise<Answer<Reply>> {
    const send = () => this.#connection.call(command, timeoutMs);
    if (command[0] !== 'AUTH') return this.#after(this.#loggedIn, send);
    // The ping holds earlier questions to the login's time limit.
    if (this.#unanswered > 0) void this.#call(['PING'], timeoutMs);
    const login = this.#after(this.#answered, send);
    this.#loggedIn = login;
    return login;
  }

  #after<Value>(earlier: Promise<unknown>, send: () => Promise<Value>): Promise<Value> {
    this.#unanswered += 1;
    const answer = earlier.then(send).finally(() => {
      this.#unanswered -= 1;
    });
    this.#answered = answer;
    return answer;
  }
}
