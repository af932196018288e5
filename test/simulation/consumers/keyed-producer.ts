/** A producer that keeps its route, and awaits each send. It chooses the queue and makes the command as the SDK does. */

import type { RouteAnswer } from '../../../src/contract/routes.ts';
import { OUTDATED_ROUTE } from '../../../src/core/streams/queue-changes.ts';
import { chooseQueue } from '../../../src/governance/brokers/streams/client/queue-choice.ts';
import { needsFence, writeCommand } from '../../../src/governance/brokers/streams/client/write-command.ts';
import type { ClientMachine } from './client-machine.ts';

const POLL_MS = 2_000;
const RETRY_MS = 300;
const CONFIRM_MS = 1_000;

type Message = { readonly key: string; readonly fields: readonly string[]; readonly delayMs: number };

export class KeyedProducer {
  readonly machine: ClientMachine;
  readonly #topic: string;
  readonly #count: (what: string) => void;
  #route: RouteAnswer | null = null;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;

  constructor(machine: ClientMachine, topic: string, count: (what: string) => void) {
    this.machine = machine;
    this.#topic = topic;
    this.#count = count;
    const poll = (): void => void this.#refresh().then(() => machine.time.after(POLL_MS, poll));
    machine.run('signals', poll);
  }

  /** Tries until the message is acknowledged, so it may be written several times. */
  async send(message: Message): Promise<void> {
    while (this.#route === null || !(await this.#attempt(this.#route, message))) {
      await this.pause(RETRY_MS);
      await this.#refresh();
    }
  }

  pause(forMs: number): Promise<void> {
    return new Promise((resolve) => this.machine.time.after(forMs, resolve));
  }

  async #refresh(): Promise<void> {
    const answer = await this.machine.tier.route(this.#topic);
    if (!answer.ok || answer.value === this.#route) return;
    this.#route = answer.value;
    this.#confirmedAtMs = answer.value.stale ? Number.NEGATIVE_INFINITY : this.machine.time.now().wallMs;
  }

  async #attempt(route: RouteAnswer, { key, fields, delayMs }: Message): Promise<boolean> {
    const { machine } = this;
    const isFenced = needsFence(route, machine.time.now().wallMs - this.#confirmedAtMs);
    const choice = chooseQueue({ route, key, turn: 0, avoided: new Set() });
    if (!choice.ok) return false;
    const { master, write } = choice.value.group;
    if (master === null || write === null) return false;
    const opened = await machine.openLink({
      address: master.address,
      username: write.user,
      name: machine.name,
    });
    if (opened.kind !== 'answered') return false;
    const link = opened.value;
    const stopTimer = machine.time.after(2 * CONFIRM_MS, link.close);
    const { command, words } = writeCommand(route, { queue: choice.value.queue, fields, delayMs, isFenced });
    const [added, confirmed] = await Promise.all([
      link.call([command, ...words]),
      link.call(['WAIT', write.waitCount, CONFIRM_MS]),
    ]);
    stopTimer();
    link.close();
    if (added.kind === 'refused' && added.detail.startsWith(OUTDATED_ROUTE))
      this.#count('outdatedRoutesRefused');
    return (
      added.kind === 'answered' && confirmed.kind === 'answered' && Number(confirmed.value) >= write.waitCount
    );
  }
}
