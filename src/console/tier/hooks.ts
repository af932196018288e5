/** Hooks with which a view fetches data that the frames (the node's streamed status updates) do not contain. */
import { useSignal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import type { AnswerOf, EndpointName } from '../../contract/endpoints.ts';
import type { PulseGroup } from '../../contract/pulse.ts';
import { isChange } from '../../sdk/request-lines.ts';
import { groupKeyOf } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import {
  type CallOutcome,
  type EndpointCall,
  type RequestFailure,
  request,
  requestTopics,
} from './client.ts';
import { actionsDone, frame, origin, token } from './store.ts';
import { otherOrigins, stream } from './stream.ts';

/** If the node does not answer, `value` keeps the last result, and the view greys it out. */
export type PolledAnswer<Value> = { readonly value: Value | null; readonly failure: RequestFailure | null };

type Refresh = {
  /** The refresh interval. Without it, the request is repeated whenever the replicated state changes. */
  readonly everySeconds?: number;
  /** If true, the previous answer is shown until the new one arrives, so a list does not flash while a user types. */
  readonly keepsLast?: boolean;
};

const isUnanswered = (answer: CallOutcome<unknown>): boolean =>
  !answer.ok && answer.failure.code === 'unanswered';
const isFromWitness = (answer: CallOutcome<unknown>): boolean =>
  !answer.ok && answer.failure.code === 'witnessNode';

/** Asks this page's node, and the others if that one is the witness, which handles no messages. */
export async function requestAtIdc<Name extends EndpointName>(
  name: Name,
  call: EndpointCall<Name>,
  presented?: string | null,
): Promise<CallOutcome<AnswerOf<Name>>> {
  let answer = await request(origin.peek(), name, call, presented);
  if (!isFromWitness(answer)) return answer;
  for (const other of otherOrigins()) {
    // A node that does not answer may have made a change all the same, so a change goes to only one node. A read finds one that is up.
    if (isChange(name) && isUnanswered(await request(other, 'caller'))) continue;
    answer = await request(other, name, call, presented);
    const mayAskNext = isUnanswered(answer) ? !isChange(name) : isFromWitness(answer);
    if (!mayAskNext) break;
  }
  return answer;
}

/** Returns `value` once it has not changed for a moment, and null until then, so that typing sends no request for each key. */
export function useSettled<Value>(value: Value): Value | null {
  const text = JSON.stringify(value);
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), PAGE_LIMITS.typingPauseMs);
    return () => clearTimeout(timer);
  }, [text]);
  return settled === text ? value : null;
}

const PENDING = { value: null, failure: null } as const;

/**
 * Sends a request and keeps its answer current. It refreshes only when a streamed status update arrives, so a hidden
 * tab sends few requests. A `call` of null sends nothing.
 */
export const useAnswer = <Name extends EndpointName>(
  name: Name,
  call: EndpointCall<Name> | null,
  refresh: Refresh = {},
): PolledAnswer<AnswerOf<Name>> =>
  useOutcome(JSON.stringify([name, call]), call && (() => requestAtIdc(name, call)), refresh);

/** Like {@link useAnswer}, for all pages of the list of topics. */
export const useDeclaredTopics = (refresh: Refresh): PolledAnswer<AnswerOf<'topicList'>> =>
  useOutcome('topicList', requestTopics, refresh);

/** `question` identifies what `ask` asks for. */
function useOutcome<Value>(
  question: string,
  ask: ((origin: string) => Promise<CallOutcome<Value>>) | null,
  { everySeconds, keepsLast = false }: Refresh,
): PolledAnswer<Value> {
  const held = useSignal<PolledAnswer<Value> & { readonly question: string }>({ ...PENDING, question });
  useEffect(() => {
    if (ask === null) return undefined;
    let state: 'idle' | 'asking' | 'ended' = 'idle';
    let answeredAt: string | null = null;
    const hasEnded = (): boolean => state === 'ended';
    const unsubscribe = frame.subscribe(async (now) => {
      const beat =
        everySeconds === undefined
          ? now?.appliedIndex
          : Math.floor((now?.wallMs ?? 0) / 1_000 / everySeconds);
      const moment = `${now?.node} ${beat} ${actionsDone.peek()}`;
      if (state !== 'idle' || moment === answeredAt) return;
      state = 'asking';
      const outcome = await ask(origin.peek());
      if (hasEnded()) return;
      state = 'idle';
      // Each refusal of a token is a line in the audit log, so it is not retried with every frame.
      answeredAt =
        outcome.ok || ['unauthorized', 'notPermitted'].includes(outcome.failure.code) ? moment : null;
      const last = held.peek().question === question ? held.peek().value : null;
      held.value = outcome.ok
        ? { question, value: outcome.value, failure: null }
        : { question, value: outcome.failure.code === 'unanswered' ? last : null, failure: outcome.failure };
    });
    return () => {
      state = 'ended';
      unsubscribe();
    };
  }, [question, token.value]);
  return ask !== null && (keepsLast || held.value.question === question) ? held.value : PENDING;
}

/**
 * Returns the groups in the latest status update, by key, and subscribes to those in `keys` so that updates include
 * them. Only one view at a time may pass keys.
 */
export function useGroups(keys: readonly string[]): ReadonlyMap<string, PulseGroup> {
  useEffect(() => stream.ask(keys), [keys.join()]);
  const { groups = [], asked = [] } = frame.value ?? {};
  return new Map([...groups, ...asked].map((group) => [groupKeyOf(group), group]));
}
