/**
 * Limits the requests a second of each address and each token at one listener. Consensus runs on the listeners' thread,
 * so one runaway client must not fill it.
 */
import type { AddressFilter } from './address-ranges.ts';
import { CONNECTION_LIMITS } from './limits.ts';

export type RateSettings = {
  readonly perAddress: number;
  readonly perToken: number;
  /** True for the address of a proxy or a NAT gateway, which speaks for many clients. */
  readonly isUnlimited: AddressFilter;
  /** Called for each refusal, with the address or the token's name. */
  readonly onExceeded: (by: 'address' | 'token', who: string) => void;
  readonly nowMs: () => number;
};

const WINDOW_MS = 1_000;

export class RequestRates {
  readonly #settings: RateSettings;
  /** The requests of the current second. The maps are emptied each second, so the node's speed bounds their size. */
  readonly #counts = {
    client: new Map<string, number>(),
    broker: new Map<string, number>(),
    token: new Map<string, number>(),
  };
  #sinceMs = Number.NEGATIVE_INFINITY;
  #pause: Promise<void> | null = null;

  constructor(settings: RateSettings) {
    this.#settings = settings;
  }

  /**
   * Counts a request, and returns why it is refused, or null. Brokers' requests are counted apart, so that a client on a
   * broker's host cannot make that broker look silent.
   */
  takeForAddress(address: string, sender: 'client' | 'broker' = 'client', requests = 1): string | null {
    const { perAddress, isUnlimited, onExceeded } = this.#settings;
    if (this.#count(sender, address, requests) <= perAddress) return null;
    if (isUnlimited(address)) {
      this.#counts[sender].set(address, Number.NEGATIVE_INFINITY);
      return null;
    }
    onExceeded('address', address);
    return `${address} has sent more than ${perAddress} requests in one second. Slow down, or raise access.rates.perAddress.`;
  }

  takeForToken(name: string): string | null {
    const { perToken, onExceeded } = this.#settings;
    if (this.#count('token', name, 1) <= perToken) return null;
    onExceeded('token', name);
    return `More than ${perToken} requests in one second had the token ${name}. Slow down, or raise access.rates.perToken.`;
  }

  /**
   * Resolves when a refusal may be sent. An immediate refusal costs nearly as much as an answer, and a client in a loop
   * would send its next request at once.
   */
  pause(): Promise<void> {
    this.#pause ??= new Promise((resolve) =>
      setTimeout(() => {
        this.#pause = null;
        resolve();
      }, CONNECTION_LIMITS.refusalDelayMs),
    );
    return this.#pause;
  }

  #count(kind: 'client' | 'broker' | 'token', key: string, requests: number): number {
    const nowMs = this.#settings.nowMs();
    if (nowMs - this.#sinceMs >= WINDOW_MS) {
      this.#sinceMs = nowMs;
      for (const counts of Object.values(this.#counts)) counts.clear();
    }
    const count = (this.#counts[kind].get(key) ?? 0) + requests;
    this.#counts[kind].set(key, count);
    return count;
  }
}
