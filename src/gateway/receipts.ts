/**
 * Issues and checks the receipts of one subscription. A receipt is `SESSION.NUMBER.SIGNATURE`. Other gateways find this
 * gateway by the session id, and the signature authenticates a forwarded receipt in place of the caller's token.
 * Acknowledged receipts are not stored: a receipt counts as acknowledged if its message is neither held nor failed.
 */
import { hash, randomUUID } from 'node:crypto';
import { isProvenSessionId } from '../core/streams/session-proof.ts';
import { GATEWAY_LIMITS } from './limits.ts';

const SIGNATURE_CHARACTERS = 22;

/** Returns the session id in a receipt, or null if the text is no receipt. */
export function sessionOfReceipt(receipt: string): string | null {
  const [session = ''] = receipt.split('.');
  return isProvenSessionId(session) ? session : null;
}

const numberOf = (receipt: string): number => Number(receipt.split('.')[1]);

export class Receipts {
  readonly #session: string;
  readonly #secret = randomUUID();
  readonly #failed = new Set<number>();
  #issued = 0;
  #forgottenUpTo = 0;

  constructor(session: string) {
    this.#session = session;
  }

  issue(): string {
    this.#issued += 1;
    return this.#receiptOf(this.#issued);
  }

  noteFailed(receipt: string): void {
    const [oldest = 0] = this.#failed.add(numberOf(receipt));
    if (this.#failed.size <= GATEWAY_LIMITS.failuresRemembered) return;
    this.#failed.delete(oldest);
    this.#forgottenUpTo = Math.max(this.#forgottenUpTo, oldest);
  }

  /** Whether the receipt's message was acknowledged. Call this only if the gateway no longer holds the message. */
  wasAcknowledged(receipt: string): boolean {
    const number = numberOf(receipt);
    return number > this.#forgottenUpTo && !this.#failed.has(number) && receipt === this.#receiptOf(number);
  }

  #receiptOf(number: number): string {
    return `${this.#session}.${number}.${hash('sha256', `${number} ${this.#secret}`, 'base64url').slice(0, SIGNATURE_CHARACTERS)}`;
  }
}
