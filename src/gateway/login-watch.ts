/**
 * Decides which logins the gateway uses, and at which brokers it is locked out. Open connections keep working after a
 * password change, so without these checks a wrong password would show only in the next failover.
 */
import { isDeepStrictEqual } from 'node:util';
import type { BrokerLogins, LoginTarget } from './broker-logins.ts';
import { GATEWAY_LIMITS } from './limits.ts';

type Ports = {
  /** Returns the logins that `--brokers-file` contains now. */
  offered(): BrokerLogins;
  targets(): Promise<readonly LoginTarget[]>;
  onNewLogins(): void;
};

type Refused = { readonly target: LoginTarget; readonly isConfirmed: boolean };

export class LoginWatch {
  logins: BrokerLogins;
  readonly #ports: Ports;
  #refused: readonly Refused[] = [];
  #targetCount = 0;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isSuspect = false;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.logins = ports.offered();
  }

  /** The brokers that have refused the login twice in a row, and not accepted it since. */
  get lockedOutAt(): LoginTarget[] {
    return this.#refused.flatMap(({ target, isConfirmed }) => (isConfirmed ? target : []));
  }

  /** Whether all brokers that the callers use refuse the login. */
  get isLockedOutEverywhere(): boolean {
    return this.#targetCount > 0 && this.lockedOutAt.length === this.#targetCount;
  }

  /** A caller's request has failed at a broker, so the next check comes sooner. */
  suspect(): void {
    this.#isSuspect = true;
  }

  /** Checks the logins if that is due. Calls must not overlap. */
  async tick(nowMs: number): Promise<void> {
    const offered = this.#ports.offered();
    const isChanged = !isDeepStrictEqual(offered, this.logins);
    const hasReason = isChanged || this.#isSuspect || this.#refused.length > 0;
    const { routineMs, urgentMs } = GATEWAY_LIMITS.logins;
    if (nowMs - this.#checkedMs < (hasReason ? urgentMs : routineMs)) return;
    this.#checkedMs = nowMs;
    this.#isSuspect = false;
    const all = await this.#ports.targets();
    const targets = all.filter(({ isRoutine }) => isRoutine || hasReason);
    if (isChanged && !(await this.#wouldLockOut(offered, targets))) {
      this.logins = offered;
      this.#ports.onNewLogins();
    }
    this.#refused = (await Promise.all(targets.map((target) => this.#refusalAt(target)))).flat();
    this.#targetCount = all.length;
  }

  /**
   * Whether the new logins fail at a broker that accepts the current ones. The brokers file may get a new password
   * before the brokers do.
   */
  async #wouldLockOut(offered: BrokerLogins, targets: readonly LoginTarget[]): Promise<boolean> {
    const isWorseAt = async ({ tryLogin }: LoginTarget): Promise<boolean> =>
      (await tryLogin(offered)) !== 'accepted' && (await tryLogin(this.logins)) === 'accepted';
    return (await Promise.all(targets.map(isWorseAt))).includes(true);
  }

  async #refusalAt(target: LoginTarget): Promise<Refused[]> {
    const outcome = await target.tryLogin(this.logins);
    if (outcome === 'accepted') return [];
    const earlier = this.#refused.find((one) => one.target.name === target.name);
    if (earlier?.isConfirmed) return [{ target, isConfirmed: true }];
    return outcome === 'refused' ? [{ target, isConfirmed: earlier?.target.terms === target.terms }] : [];
  }
}
