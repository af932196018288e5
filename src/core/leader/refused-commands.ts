/**
 * Exponential backoff for commands that the leader proposes by itself and that the state machine refuses. A rule of the
 * leader derives its next command from the state, which a refusal leaves unchanged. Without a backoff, the rule would
 * therefore fill the Raft log with copies of the same command.
 */

import { BoundedMap } from '../primitives/bounded-map.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { Refusal, Result } from '../primitives/refusal.ts';
import { type Command, type CommandType, groupOf } from '../state/command.ts';
import { AUTOMATIC_BY } from '../state/rotations/report-queries.ts';

const PAUSE_MS = { first: 100, longest: 6_400 } as const;
/** A command's backoff is reset if the command was not refused again for this long after the backoff ended. */
const RESET_AFTER_MS = 5_000;
/** The maximum number of commands in backoff. Beyond that number, the command with the oldest refusal is forgotten. */
const COMMANDS_KEPT = 2 * LIMITS.groups;
/** Two commands count as the same if this many characters at the start of their JSON are equal. */
const COMPARED_CHARACTERS = 1_024;
/**
 * The fields that are ignored when commands are compared. They hold times and explanations, which differ between two
 * proposals of the same step.
 */
const VOLATILE_FIELD = /Ms$|^(detail|note|evidence|candidates)$/;
/**
 * Some commands carry an id that is new in each proposal, and that is ignored when commands are compared. The id's
 * field is `recordId`, except for the command types in this table. Null means that no id is ignored.
 */
const NEW_ID: Partial<Record<CommandType, string | null>> = {
  'drill.begin': 'drillId',
  'schedule.run': 'rotationId',
  'history.addStep': null,
};

function identityOf(command: Command): string {
  const { [command.type]: newId = 'recordId' } = NEW_ID;
  const text = JSON.stringify(command, (field, value: unknown) => {
    if (field === newId || VOLATILE_FIELD.test(field)) return undefined;
    if (typeof value === 'bigint') return String(value);
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    // The fields are sorted, because a command that is read from the log has them in the order of its schema, which may
    // differ from their order in the proposal.
    return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
  });
  return `${command.type} ${groupOf(command)} ${text.slice(0, COMPARED_CHARACTERS)}`;
}

/** Whether an operator has issued the command. The operator waits for the result, so such a command gets no backoff. */
const isOperators = (command: Command): boolean => 'by' in command && command.by !== AUTOMATIC_BY;

type Backoff = {
  readonly type: CommandType;
  readonly group: GroupKey | null;
  readonly refusal: Refusal;
  readonly times: number;
  readonly untilMs: number;
};

export class RefusedCommands {
  /** The backoffs, keyed by `identityOf` their command. The map is ordered by the last refusal, the oldest first. */
  readonly #backoffs = new BoundedMap<string, Backoff>(COMMANDS_KEPT);
  /** The command types that the leader's rules have proposed. Other types come only from clients, and need no backoff. */
  readonly #ownTypes = new Set<CommandType>();
  #nowMs = Number.NEGATIVE_INFINITY;

  tick({ monotonicMs }: Instant): void {
    this.#nowMs = monotonicMs;
    for (const [identity, { untilMs }] of this.#backoffs) {
      if (monotonicMs < untilMs + RESET_AFTER_MS) return;
      this.#backoffs.delete(identity);
    }
  }

  /** Whether a rule may propose this command now. */
  admits(command: Command): boolean {
    this.#ownTypes.add(command.type);
    if (this.#backoffs.size === 0) return true;
    const backoff = this.#backoffs.get(identityOf(command));
    return backoff === undefined || this.#nowMs >= backoff.untilMs;
  }

  applied(command: Command, result: Result<null>, now: Instant): void {
    if (result.ok && this.#backoffs.size === 0) return;
    if (!this.#ownTypes.has(command.type) || isOperators(command)) return;
    const identity = identityOf(command);
    const times = (this.#backoffs.get(identity)?.times ?? 0) + 1;
    this.#backoffs.delete(identity);
    if (result.ok) return;
    this.#backoffs.set(identity, {
      type: command.type,
      group: groupOf(command),
      refusal: result.refusal,
      times,
      untilMs: now.monotonicMs + pauseMs(PAUSE_MS, times),
    });
  }

  /** The newest refusal of a command for this group that was refused repeatedly, or null. */
  lastingRefusalOf(group: GroupKey): Pick<Backoff, 'type' | 'refusal'> | null {
    return [...this.#backoffs.values()].findLast((one) => one.group === group && one.times > 1) ?? null;
  }
}
