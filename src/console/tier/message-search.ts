/** Runs a search for messages, request by request, until it is over or stopped. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { AnswerOf, BodyInputOf } from '../../contract/endpoints.ts';
import { PAGE_LIMITS } from '../limits.ts';
import type { RequestFailure } from './client.ts';
import { requestAtIdc } from './hooks.ts';
import { token } from './store.ts';

type Page = AnswerOf<'messageSearch'>;

export type SearchState = Pick<Page, 'messages' | 'notes' | 'progress'> & {
  readonly phase: 'running' | 'stopped' | 'done';
  readonly isPartial: boolean;
  readonly failure: RequestFailure | null;
};

const BEGUN: SearchState = {
  messages: [],
  notes: [],
  progress: 0,
  phase: 'running',
  isPartial: false,
  failure: null,
};

/** A `body` of null searches nothing. Another `round` repeats the search. */
export function useMessageSearch(
  body: BodyInputOf<'messageSearch'> | null,
  round: number,
): readonly [SearchState | null, () => void] {
  const state = useSignal<SearchState | null>(null);
  useEffect(() => {
    state.value = body && BEGUN;
    let isLeft = false;
    const isRunning = (): boolean => !isLeft && state.peek()?.phase === 'running';
    const run = async (): Promise<void> => {
      for (let cursor: string | undefined; isRunning(); ) {
        const page = await requestAtIdc('messageSearch', { body: { ...body, cursor } }, token.peek());
        const before = state.peek();
        if (!isRunning() || before === null) return;
        if (!page.ok) {
          state.value = { ...before, phase: 'stopped', failure: page.failure };
          return;
        }
        const { next, progress, notes, problems } = page.value;
        const messages = [...before.messages, ...page.value.messages];
        state.value = {
          messages,
          progress,
          failure: null,
          isPartial: before.isPartial || problems.length > 0,
          notes: [...new Set([...before.notes, ...notes, ...problems.map(({ message }) => message)])],
          phase:
            next === null ? 'done' : messages.length >= PAGE_LIMITS.messagesFound ? 'stopped' : 'running',
        };
        cursor = next ?? undefined;
      }
    };
    void run();
    return () => {
      isLeft = true;
    };
  }, [JSON.stringify(body), round, token.value]);
  const stop = (): void => {
    state.value &&= { ...state.value, phase: 'stopped' };
  };
  return [state.value, stop];
}
