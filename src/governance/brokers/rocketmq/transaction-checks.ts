/**
 * Suspends a master's checks of open transactions while it steps down.
 *
 * A broker that has just become a slave runs one last check, and follows its new master only after that. The check stores
 * each overdue transaction again. A slave cannot store, so it retries for 60 s (`TransactionalMessageServiceImpl.check`).
 * With a huge `transactionTimeOut` no transaction is overdue, and the check ends at once.
 *
 * Invariant: the huge value holds the operator's own value, so any node can restore it. A value that an operator has set
 * meanwhile is left alone.
 */
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { HALF_TOPIC } from './messages/transactions.ts';

/**
 * During a suspension, `transactionTimeOut` consists of this prefix, the suspension's end in Unix seconds, and the
 * operator's value. These 19 digits fit into a Java long.
 */
const MARK = '77';
const UNTIL_DIGITS = 10;
const TIMEOUT_DIGITS = 7;
const SUSPENDED = new RegExp(`^${MARK}\\d{${UNTIL_DIGITS}}(\\d{${TIMEOUT_DIGITS}})$`);

type Setting = { readonly timeoutMs: number; readonly isSuspended: boolean };

/** Reads and decodes `transactionTimeOut`. Returns null if the broker has no such setting. */
async function readSetting(broker: AdminConnection): Promise<Result<Setting | null>> {
  const config = await broker.ask({ code: ADMIN_REQUEST.getBrokerConfig });
  if (!config.ok) return config;
  const digits = /^transactionTimeOut=(\d+)$/m.exec(config.value.toString())?.[1];
  if (digits === undefined) return accepted(null);
  const suspended = SUSPENDED.exec(digits);
  return suspended === null
    ? accepted({ timeoutMs: Number(digits), isSuspended: false })
    : accepted({ timeoutMs: Number(suspended[1]), isSuspended: true });
}

const writeSetting = (broker: AdminConnection, digits: string): Promise<Result<unknown>> =>
  broker.ask({ code: ADMIN_REQUEST.updateBrokerConfig, body: Buffer.from(`transactionTimeOut=${digits}\n`) });

/**
 * Suspends the master's transaction checks. Returns false, and changes nothing, at a master that never had a
 * transaction or whose timeout is hours already. The setting changes only after `announce` has succeeded.
 */
export async function suspendChecks(
  master: AdminConnection,
  untilWallMs: number,
  announce: () => Promise<Result<unknown>>,
): Promise<Result<boolean>> {
  const fields = { topic: HALF_TOPIC, queueId: 0 };
  const transactions = await master.readNumber('offset', { code: ADMIN_REQUEST.getMaxOffset, fields });
  if (!transactions.ok) return transactions;
  if (transactions.value <= 0) return accepted(false);
  const setting = await readSetting(master);
  if (!setting.ok) return setting;
  if (setting.value === null || setting.value.timeoutMs >= 10 ** TIMEOUT_DIGITS) return accepted(false);
  const announced = await announce();
  if (!announced.ok) return announced;
  const until = String(Math.floor(untilWallMs / 1_000)).padStart(UNTIL_DIGITS, '0');
  const timeout = String(setting.value.timeoutMs).padStart(TIMEOUT_DIGITS, '0');
  const written = await writeSetting(master, `${MARK}${until}${timeout}`);
  return written.ok ? accepted(true) : written;
}

/** Restores the operator's `transactionTimeOut`, unless the broker has it already. */
export async function resumeChecks(broker: AdminConnection): Promise<Result<unknown>> {
  const setting = await readSetting(broker);
  if (!setting.ok || setting.value?.isSuspended !== true) return setting;
  return writeSetting(broker, String(setting.value.timeoutMs));
}
