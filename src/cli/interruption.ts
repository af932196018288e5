/**
 * Ctrl-C ends the command, and never the work that it has started on the nodes. So an interrupted command says what
 * goes on, and how to follow or abort it. Requests that change something are counted here, so that every command
 * reports them when interrupted.
 */
import { counted } from '../core/primitives/figure-text.ts';
import {
  AdminClient,
  type AdminClientOptions,
  type AdminEndpoint,
  type AdminRequest,
} from '../sdk/admin-client.ts';
import { isChange } from '../sdk/request-lines.ts';

export class Interruption {
  readonly #listen: (message: () => string) => void;
  #isListening = false;
  #goesOn: string | null = null;
  #unanswered = 0;
  #accepted = 0;

  /**
   * `listen` installs the signal handler, and is called only once there is work to report. Until then a signal ends the
   * process at once, even during a blocking read.
   */
  constructor(listen: (message: () => string) => void) {
    this.#listen = listen;
  }

  /** Sets the message for an interruption: which work continues on the nodes, and how to follow or abort it. */
  say(sentence: string): void {
    this.#goesOn = sentence;
    this.#beginListening();
  }

  /** Counts a request that changes something. */
  async during<Answer extends { readonly ok: boolean }>(request: () => Promise<Answer>): Promise<Answer> {
    this.#beginListening();
    this.#unanswered += 1;
    const answer = await request();
    this.#unanswered -= 1;
    if (answer.ok) this.#accepted += 1;
    return answer;
  }

  #beginListening(): void {
    if (!this.#isListening) this.#listen(() => this.#message());
    this.#isListening = true;
  }

  #message(): string {
    const accepted = `the tier has accepted ${counted(this.#accepted, 'change')}, which Ctrl-C does not undo; nothing more is sent`;
    const unanswered =
      "a request has no answer yet, and the tier may still carry it out; read back before trying again, for example with 'pollux status'";
    const known = this.#goesOn ?? (this.#accepted > 0 ? accepted : null);
    const parts = [...(known === null ? [] : [known]), ...(this.#unanswered > 0 ? [unanswered] : [])];
    return parts.join('; ') || 'no change was confirmed';
  }
}

const isPlan = (request: object): boolean =>
  'body' in request &&
  typeof request.body === 'object' &&
  request.body !== null &&
  'plan' in request.body &&
  request.body.plan === true;

/** The HTTP client that commands use. It counts each request that changes something, for the message on Ctrl-C. */
export class InterruptibleClient extends AdminClient {
  readonly #interruption: Pick<Interruption, 'during'>;

  constructor(options: AdminClientOptions, interruption: Pick<Interruption, 'during'>) {
    super(options);
    this.#interruption = interruption;
  }

  override call<Name extends AdminEndpoint>(name: Name, request: AdminRequest<Name>) {
    const send = () => super.call(name, request);
    return isChange(name) && !isPlan(request) ? this.#interruption.during(send) : send();
  }
}
