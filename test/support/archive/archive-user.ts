/** The commands of one archive, as its user types them, and the checks of what they answer. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ArchiveExtent } from '../../../src/archive/reading/extent.ts';
import { groupBy } from '../../../src/core/primitives/lists.ts';
import { eventually } from '../eventually.ts';
import { type PolluxProcess, runPollux, startPollux } from '../pollux-process.ts';
import type { SentMessage } from './traffic.ts';

/** Each search is a process, which would otherwise take the processors from the archiver. */
const SEARCH_PAUSE_MS = 1_000;

type Answer = ArchiveExtent & { readonly messages: readonly Required<SentMessage>[] };

type ArchiveSetUp = {
  readonly location: string;
  readonly consumerGroup: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly cluster?: string;
  readonly brokersFile?: string;
};

export class ArchiveUser {
  readonly setUp: ArchiveSetUp;
  readonly #archivers: PolluxProcess[] = [];

  constructor(setUp: ArchiveSetUp) {
    this.setUp = setUp;
  }

  /** `entry` is the command of another release. */
  start(environment: Readonly<Record<string, string>> = {}, entry?: string): PolluxProcess {
    const line = this.#withSdk(`archive run --consumer-group ${this.setUp.consumerGroup}`);
    const archiver = startPollux(line, { ...this.setUp.environment, ...environment }, [], entry);
    this.#archivers.push(archiver);
    return archiver;
  }

  replay(words: string, environment: Readonly<Record<string, string>> = {}) {
    return runPollux(this.#withSdk(`archive replay ${words}`), { ...this.setUp.environment, ...environment });
  }

  erase(words: string) {
    return runPollux(this.#line(`archive erase ${words}`), this.setUp.environment);
  }

  find(words: string) {
    return runPollux(this.#line(`message find ${words}`), this.setUp.environment);
  }

  /** Searches the whole archive until `isReady` holds for the answer. */
  answerWhen(what: string, isReady: (answer: Answer) => boolean, limitMs?: number): Promise<Answer> {
    return eventually(
      what,
      async () => {
        await sleep(SEARCH_PAUSE_MS);
        const answer: Answer = JSON.parse((await this.find('--limit 100000 --json')).stdout);
        if (isReady(answer)) return answer;
        throw new Error(`${JSON.stringify(answer.topics)}\n${this.#archivers.at(-1)?.printed()}`);
      },
      limitMs,
    );
  }

  /** Waits for the messages. The archive then has to have each once, byte for byte, and no gap. */
  async hasEachOnce(acknowledged: readonly SentMessage[]): Promise<void> {
    const expected = [...acknowledged];
    const answer = await this.answerWhen('every acknowledged message is found', ({ messages }) => {
      const bodies = new Set(messages.map(({ bodyBase64 }) => bodyBase64));
      return expected.every(({ bodyBase64 }) => bodies.has(bodyBase64));
    });
    assertEachOnce(answer, expected);
  }

  /** Like `hasEachOnce`, but judges the first answer that claims to be complete up to now. */
  async isCompleteWith(acknowledged: readonly SentMessage[]): Promise<void> {
    const expected = [...acknowledged];
    const nowWallMs = Date.now();
    const answer = await this.answerWhen('the archive says that it is complete', ({ topics }) =>
      topics.every(({ complete }) => complete !== null && complete.untilWallMs >= nowWallMs),
    );
    assertEachOnce(answer, expected);
  }

  async showsGap(topic: string, sentWallMs: number): Promise<void> {
    await this.answerWhen(`${topic} has a gap`, ({ topics }) =>
      (topics.find((one) => one.topic === topic)?.gaps ?? []).some(
        (gap) => gap.fromWallMs <= sentWallMs && sentWallMs <= gap.untilWallMs,
      ),
    );
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#archivers.map((archiver) => archiver.kill()));
  }

  #line(words: string): string[] {
    const { location, cluster = 'default' } = this.setUp;
    return [...words.split(' '), '--archive', location, '--cluster', cluster];
  }

  #withSdk(words: string): string[] {
    const { brokersFile } = this.setUp;
    return [
      ...this.#line(`${words} --idc idc-a`),
      ...(brokersFile === undefined ? [] : ['--brokers-file', brokersFile]),
    ];
  }
}

function assertEachOnce({ messages, problems, topics }: Answer, expected: readonly SentMessage[]): void {
  assert.ok(expected.length > 0);
  const byBody = groupBy(messages, ({ bodyBase64 }) => bodyBase64);
  for (const sent of expected) {
    const found = byBody.get(sent.bodyBase64) ?? [];
    assert.deepEqual(found, [{ ...found[0], ...sent }]);
  }
  assert.deepEqual([...problems, ...topics.flatMap(({ gaps }) => gaps)], []);
}

export const says = (archiver: PolluxProcess, pattern: RegExp) =>
  eventually(
    `the archiver says ${pattern}`,
    () => pattern.test(archiver.printed()) || assert.fail(archiver.printed()),
  );

export async function stop(archiver: PolluxProcess): Promise<string> {
  process.kill(archiver.pid, 'SIGTERM');
  assert.equal((await archiver.ended).code, 0, archiver.printed());
  return archiver.printed();
}
