/**
 * The property that a refused command leaves the state as it was, for every type of command, through `StateBudget.apply`.
 * A released log supplies the states, because it fills every field and passes through every phase.
 *
 * A new command joins by its example in `every-command.ts`. If its rule cannot refuse, list it in `NEVER_REFUSED` too.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { APPLICATION_LIMITS } from '../../../src/core/primitives/applications.ts';
import { consumerGroupName, epoch } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS, STATE_SHARES } from '../../../src/core/primitives/limits.ts';
import { type ShareBytes, StateBudget } from '../../../src/core/state/budget.ts';
import { type Command, type CommandType, commandSchema } from '../../../src/core/state/command.ts';
import { decodeCommand } from '../../../src/core/state/command-codec.ts';
import { FIELD_NAMES, type MutableMetadata } from '../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import type { LogLine } from '../../released/released-log.ts';
import { readFixture } from '../../released/releases.ts';
import { everyCommand } from './every-command.ts';
import { contentOf, Ledger } from './ledger.ts';

/** The commands whose rules have no refusal. */
const NEVER_REFUSED: readonly CommandType[] = [
  'application.enforceGrants',
  'application.setPolicy',
  'automatic.expire',
  'brokerSet.noteFloors',
  'consumerGroup.noteReposition',
  'consumerGroup.setUndeclared',
  'history.noteFenceLifted',
  'lane.set',
  'member.change',
  'naming.deleteKeyValue',
  'naming.deleteTopic',
  'notice.delivered',
  'registration.remove',
  'restore.orphan',
  'rocketmqTopic.noteRemoved',
  'serviceHost.remove',
];

/** Further commands, for the rules that accept their example in every state. */
const REFUSED_VARIANTS: readonly Command[] = [
  {
    ...everyCommand['request.add'],
    caller: { token: { id: 'revoked', sha256: 'a' }, role: 'owner', address: '' },
  },
  { ...everyCommand['restore.begin'], epoch: epoch(LIMITS.restoredEpoch + 1) },
  { ...everyCommand['tier.raiseLevel'], keepAcknowledgedMs: 60_000 },
  { ...everyCommand['tier.resume'], successorId: 'another' },
];

/** A command that comes a few entries early or late passes its rule's first checks, and fails a later one. */
const NEIGHBOURS = 2;
const ENTRIES_BETWEEN_EXAMPLES = 40;

const FULL_BUDGET = Object.fromEntries(STATE_SHARES.map((share) => [share, LIMITS[share]])) as ShareBytes;
const ALWAYS_REFUSED = { ...everyCommand['consumerGroup.remove'], name: consumerGroupName('unknown') };

/** Returns the command, and also a transaction that is refused after it, if a transaction may contain it. */
function withTransaction(command: Command): Command[] {
  const commands = [command, ALWAYS_REFUSED];
  const transaction = commandSchema.safeParse({ type: 'application.transaction', commands });
  return transaction.success ? [command, transaction.data] : [command];
}

function copyOf(store: MutableMetadata): MutableMetadata {
  const copy = { ...store };
  for (const field of FIELD_NAMES) {
    const value: unknown = store[field];
    if (value instanceof Map) Reflect.set(copy, field, new Map(value));
  }
  return copy;
}

/** Applies the command to a copy of the store, and checks the property. Returns whether the command was refused. */
function checkRefusal(store: MutableMetadata, command: Command, used: ShareBytes | undefined): boolean {
  const copy = copyOf(store);
  const budget = StateBudget.forTrial(copy, used);
  const usedBefore = { ...budget.used() };
  const result = budget.apply(command);
  if (result.ok) return false;
  const what = `${command.type} was refused at entry ${store.appliedIndex} (${result.refusal.message})`;
  for (const field of FIELD_NAMES)
    assert.deepEqual(copy[field], store[field], `${what}, but changed ${field}`);
  assert.deepEqual(budget.used(), usedBefore, `${what}, but changed the count of bytes`);
  return true;
}

/** Checks each command with an empty and with a full byte budget. Returns the types of those that were refused. */
function checkRefusals(ledger: Ledger, commands: readonly Command[]): CommandType[] {
  const store = { ...ledger.store, appliedIndex: ledger.store.appliedIndex + 1 };
  const before = contentOf(store);
  const refused = commands.filter(
    (command) => checkRefusal(store, command, undefined) || checkRefusal(store, command, FULL_BUDGET),
  );
  // The copies share their values with the store, so comparing them cannot show a value that was mutated.
  assert.ok(contentOf(store) === before, `a rule has mutated a value at entry ${store.appliedIndex}`);
  return refused.map(({ type }) => type);
}

/** `serviceHost.add` is refused only at its limit, which the log does not reach. */
function fillServiceHosts(ledger: Ledger): void {
  const { type, host } = everyCommand['serviceHost.add'];
  ledger.accept(everyCommand['serviceHost.remove']);
  for (let port = 1; port <= APPLICATION_LIMITS.hostsPerService; port += 1)
    ledger.accept({ type, host: { ...host, address: `10.1.0.10:${port}` } });
}

test('a refused command leaves the state as it was', () => {
  const log = readFixture<readonly LogLine[]>('3d037122', 'commands.json').map(([encoded]) =>
    decodeCommand(Buffer.from(encoded)),
  );
  const logged = log.map(withTransaction);
  const examples = [...Object.values(everyCommand), ...REFUSED_VARIANTS].flatMap(withTransaction);
  const refusedTypes: string[] = [];
  // The level is named, so that the older level which the log raises does not replace it.
  const ledger = new Ledger(FEATURE_LEVEL);
  for (const [position, next] of log.entries()) {
    const commands = logged.slice(Math.max(0, position - NEIGHBOURS), position + NEIGHBOURS + 1).flat();
    if (position % ENTRIES_BETWEEN_EXAMPLES === 0) commands.push(...examples);
    refusedTypes.push(...checkRefusals(ledger, commands));
    ledger.apply(next);
  }
  fillServiceHosts(ledger);
  ledger.store.successor = everyCommand['tier.noteSuccessor'].successor;
  refusedTypes.push(...checkRefusals(ledger, examples));
  for (const { type } of examples) {
    const isListed = NEVER_REFUSED.includes(type);
    const advice = isListed
      ? 'was refused: take it out of NEVER_REFUSED'
      : 'was never refused: add it to REFUSED_VARIANTS, or to NEVER_REFUSED if its rule cannot refuse';
    assert.equal(refusedTypes.includes(type), !isListed, `${type} ${advice}`);
  }
});
