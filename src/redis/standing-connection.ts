/**
 * A connection that reserves a client slot for this node at a server. While idle it is logged in as the probe user,
 * which can control nothing and which no new leader deletes. A control connection borrows it and logs in as it
 * would on a new connection, so the ordering of terms still applies.
 */
import type { Credentials, RedisCommand, RedisConnection, RedisReply } from './connections.ts';
import { failure } from './connections.ts';
import { REDIS_LIMITS } from './limits.ts';
import type { RedisAnswer } from './outcome.ts';

export type Login = NonNullable<Credentials>;

const GIVEN_BACK = failure('disconnected', 'closed by this node');

export class StandingConnection {
  readonly #connection: RedisConnection;
  readonly #restingLogin: () => Login;
  #isLent = false;
  #unanswered = 0;
  /** Settles when everything that was sent so far is answered. */
  #answered: Promise<unknown> = Promise.resolve();
  /** Settles when the last login is answered. */
  #loggedIn: Promise<unknown> = Promise.resolve();
  #pingDueMs = 0;
  /** The unanswered ping, and when the server first answered a probe after that ping was sent. */
  #ping: { overtakenMs: number | null } | null = null;

  constructor(connection: RedisConnection, restingLogin: () => Login) {
    this.#connection = connection;
    this.#restingLogin = restingLogin;
  }

  isOpen(): boolean {
    return this.#connection.isOpen();
  }

  isFree(): boolean {
    return this.isOpen() && !this.#isLent;
  }

  /**
   * Sends a command that every user may run. The timeout is long, because a timeout closes the connection and gives
   * up this node's client slot at the server.
   */
  ask(command: RedisCommand): Promise<RedisAnswer<RedisReply>> {
    return this.#call(command, REDIS_LIMITS.standingAnswerTimeoutMs);
  }

  /**
   * Call this when the server has answered a probe. If the server answers probes but not this connection's
   * ping, the connection is dead and is closed.
   */
  keepAlive(nowMs: number, everyMs: number): void {
    if (this.#ping !== null) {
      this.#ping.overtakenMs ??= nowMs;
      if (nowMs - this.#ping.overtakenMs >= REDIS_LIMITS.controlCommandTimeoutMs) this.#connection.close();
    } else if (nowMs >= this.#pingDueMs) {
      this.#pingDueMs = nowMs + everyMs;
      this.#ping = { overtakenMs: null };
      void this.ask(['PING']).then(() => {
        this.#ping = null;
      });
    }
  }

  /**
   * Lends the connection. Closing the result returns it, or really closes it if `isWanted` is false by then.
   */
  lend(isWanted: () => boolean): RedisConnection {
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

  /** Leaves a borrowed connection open until its borrower closes it. */
  closeIfFree(): void {
    if (!this.#isLent) this.#connection.close();
  }

  async #rest(): Promise<void> {
    const { username, password } = this.#restingLogin();
    const login = await this.#call(['AUTH', username, password], REDIS_LIMITS.controlConnectTimeoutMs);
    if (!login.ok) this.closeIfFree();
  }

  /**
   * From Redis 7.2 on, a refused login gets no answer while other answers are pending. So AUTH is never
   * pipelined with other commands.
   */
  #call(command: RedisCommand, timeoutMs: number): Promise<RedisAnswer<RedisReply>> {
    const send = () => this.#connection.call(command, timeoutMs);
    if (command[0] !== 'AUTH') return this.#after(this.#loggedIn, send);
    // The login waits for the pending commands. This PING bounds that wait by the login's timeout.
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
