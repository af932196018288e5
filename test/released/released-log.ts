/** A log with a command of every type, as the encoder of a release wrote it, and a state with something in every field. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { EXAMPLE_STEPS } from './example-steps.ts';
import { REFUSED_TRANSACTIONS } from './example-transactions.ts';
import { exportOf } from './exports.ts';

type Command = { readonly type: string; readonly name?: string };
type Store = Readonly<Record<string, unknown>>;
type Result = { readonly ok: true } | { readonly ok: false; readonly refusal: { readonly code: string } };
/** The class with which the release's nodes apply their log. */
type AppliedState = { state(): Store; apply(entry: object): { readonly result: Result } };

/** A command's bytes as text, the code with which it was refused, or null, and the state that it left behind. */
export type LogLine = readonly [encoded: string, refused: string | null, stateMark: string];

/** Enough of a checksum to tell one snapshot from another. */
export const markOf = (snapshot: Uint8Array): string =>
  createHash('sha256').update(snapshot).digest('hex').slice(0, 12);

/** Random commands behind the examples. They add refusals, and orders that nobody thought of. */
const RANDOM_STEPS = 220;

const textOf = (encoded: Uint8Array): string => new TextDecoder().decode(encoded);

/** Small numbers that are the same each time. */
function numbersFrom(seed: number): (below: number) => number {
  let state = Math.imul(seed, 2_654_435_761) >>> 0;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

/** The fields of a state that are as in a new one. `behaviourFlags` is empty in every release. */
export async function emptyFields(checkout: string, store: Store): Promise<string[]> {
  const empty = (await exportOf<() => Store>(checkout, 'createMetadata'))();
  const isEmpty = (name: string): boolean => {
    const value = store[name];
    if (value instanceof Map) return value.size === 0;
    return Array.isArray(value) ? value.length === 0 : value === empty[name];
  };
  return Object.keys(empty).filter((name) => name !== 'behaviourFlags' && isEmpty(name));
}

type Phase = { readonly sinceIndex: number };

/** The log index at which the current phase of a topic's change of queues began. A command has to name it. */
function phaseIndex(store: Store, { name = '' }: Command): number | undefined {
  const topics = store['topics'] as ReadonlyMap<string, { readonly change?: Phase }>;
  const onSets = store['rocketmqQueueChanges'] as ReadonlyMap<string, Phase>;
  return (topics.get(`main/${name}`)?.change ?? onSets.get(name))?.sinceIndex;
}

export async function releasedLog(checkout: string): Promise<{ log: LogLine[]; state: string }> {
  const load = <Value>(name: string): Promise<Value> => exportOf<Value>(checkout, name);
  const encodeCommand = await load<(command: Command) => Uint8Array>('encodeCommand');
  const applied = new (await load<new (snapshot: null) => AppliedState>('AppliedState'))(null);
  const encodeSnapshot = await load<(store: Store) => Uint8Array>('encodeSnapshot');
  const commandOf = await load<(store: Store, intent: object, step: number) => Command>('commandOf');
  const level = await load<number>('FEATURE_LEVEL');
  const examples = await load<Record<string, Command>>('everyCommand');

  const store = applied.state();
  const log: LogLine[] = [];
  const apply = (command: Command): Result => {
    const encoded = encodeCommand(command);
    const { result } = applied.apply({ kind: 'command', data: encoded, index: log.length + 1, term: 1 });
    log.push([textOf(encoded), result.ok ? null : result.refusal.code, markOf(encodeSnapshot(store))]);
    return result;
  };
  const refusals = EXAMPLE_STEPS.flatMap(([type, changes]) => {
    const command = { ...examples[type], type, ...(type === 'tier.raiseLevel' && { level }), ...changes };
    const result = apply({
      ...command,
      ...('sinceIndex' in command && { sinceIndex: phaseIndex(store, command) }),
    });
    return result.ok ? [] : [`entry ${log.length}, ${type}: ${JSON.stringify(result.refusal)}`];
  });
  assert.deepEqual(refusals, [], 'steps of example-steps.ts that the release refuses');
  const missing = Object.keys(examples).filter((type) => !EXAMPLE_STEPS.some(([one]) => one === type));
  assert.deepEqual(missing, [], 'types of commands that example-steps.ts lacks');
  assert.deepEqual(await emptyFields(checkout, store), [], 'fields that example-steps.ts leaves empty');
  for (const transaction of REFUSED_TRANSACTIONS)
    assert.match(JSON.stringify(apply(transaction)), /counting exists already/);
  const state = textOf(encodeSnapshot(store));

  const next = numbersFrom(1);
  for (let step = 0; step < RANDOM_STEPS; step += 1) {
    const slip = next(10) === 0 ? 1 : 0;
    apply(
      commandOf(store, { act: next(39), group: next(2), replica: next(3), amount: next(41), slip }, step),
    );
  }
  return { log, state };
}
