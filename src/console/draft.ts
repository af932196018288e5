/** What a person has typed into the form of an application, and the declaration that it stands for. */
import { OFF } from '../contract/application-text.ts';
import type {
  ApplicationDeclaration,
  ConsumerGroupOfApplication,
  TopicOfApplication,
} from '../contract/applications.ts';
import { WITHHELD } from '../core/primitives/applications.ts';
import { exactDuration, parseDurationMs } from '../core/primitives/quantities.ts';

/** A topic with its queues, or a consumer group with its topics. `kept` has the settings that the form does not show. */
export type DraftRow<Kept> = { readonly name: string; readonly list: string; readonly kept?: Kept };

export type Draft = Pick<ApplicationDeclaration, 'name' | 'owner' | 'contact' | 'businessLine' | 'class'> & {
  readonly webhook: string;
  readonly backlog: string;
  readonly age: string;
  readonly service?: ApplicationDeclaration['service'];
  readonly keptBounds: ApplicationDeclaration['bounds'];
  readonly topics: readonly DraftRow<TopicOfApplication>[];
  readonly consumerGroups: readonly DraftRow<ConsumerGroupOfApplication>[];
};

export const EMPTY_ROW = { name: '', list: '' } as const;

/** Writes `orders-a=4`, or `orders-a=4/2` for four read queues and two write queues. A number alone is for a lane. */
export const queuesText = (queues: TopicOfApplication['queues']): string =>
  typeof queues === 'number'
    ? String(queues)
    : Object.entries(queues)
        .map(([group, count]) =>
          typeof count === 'number'
            ? `${group}=${count}`
            : `${group}=${count.readQueues}/${count.writeQueues}`,
        )
        .join(', ');

export const topicRow = (kept: TopicOfApplication): DraftRow<TopicOfApplication> => ({
  name: kept.name,
  list: queuesText(kept.queues),
  kept,
});

export const consumerGroupRow = (kept: ConsumerGroupOfApplication): DraftRow<ConsumerGroupOfApplication> => ({
  name: kept.name,
  list: kept.topics?.join(', ') ?? '',
  kept,
});

function boundText(bound: number | null | undefined, text: (bound: number) => string): string {
  if (bound === undefined) return '';
  return bound === null ? OFF : text(bound);
}

export const draftOf = ({ bounds, topics, consumerGroups, ...head }: ApplicationDeclaration): Draft => ({
  ...head,
  webhook: head.webhook ?? '',
  backlog: boundText(bounds?.backlog, String),
  age: boundText(bounds?.ageMs, exactDuration),
  keptBounds: bounds,
  topics: topics.map(topicRow),
  consumerGroups: consumerGroups.map(consumerGroupRow),
});

const wordsOf = (list: string): string[] => list.split(/[\s,]+/).filter(Boolean);

/** Null unless the text is a list as `queuesText` writes it, with each group once. */
function parseQueues(list: string): TopicOfApplication['queues'] | null {
  if (/^\s*\d+\s*$/.test(list)) return Number(list);
  const words = wordsOf(list.replace(/\s*=\s*/g, '='));
  const entries = words.flatMap((word) => {
    const [, group, read, write] = /^([^=]+)=(\d+)(?:\/(\d+))?$/.exec(word) ?? [];
    const count =
      write === undefined ? Number(read) : { readQueues: Number(read), writeQueues: Number(write) };
    return group === undefined ? [] : [[group, count] as const];
  });
  return words.length > 0 && new Map(entries).size === words.length ? Object.fromEntries(entries) : null;
}

/** An empty text inherits the bound. The result is NaN for a text that is no bound. */
function parseBound(typed: string, parse: (text: string) => number): number | null | undefined {
  const text = typed.trim();
  if (text === '') return undefined;
  if (text === OFF) return null;
  return parse(text);
}

const isFilled = ({ name, list }: DraftRow<unknown>): boolean => `${name}${list}`.trim() !== '';

/** `problems` names what the form still needs. The node checks names and limits when it makes the plan. */
export function declarationOf(draft: Draft): {
  readonly declaration: ApplicationDeclaration;
  readonly problems: readonly string[];
} {
  const head = { name: draft.name.trim(), owner: draft.owner.trim(), contact: draft.contact.trim() };
  const backlog = parseBound(draft.backlog, (text) => (/^\d+$/.test(text) ? Number(text) : Number.NaN));
  const ageMs = parseBound(draft.age, parseDurationMs);
  const topics = draft.topics
    .filter(isFilled)
    .map(({ name, list, kept }) => ({ ...kept, name: name.trim(), queues: parseQueues(list) }));
  const consumerGroups = draft.consumerGroups.filter(isFilled).map(({ name, list, kept }) => {
    const read = wordsOf(list);
    return { ...kept, name: name.trim(), topics: read.length === 0 ? undefined : read };
  });
  const problems = [
    ...Object.entries(head).map(([field, text]) => text === '' && `Enter the application's ${field}.`),
    Number.isNaN(backlog) && `The largest backlog has to be a number such as 10000, or ${OFF}.`,
    Number.isNaN(ageMs) && `The oldest message has to be a duration such as 90s or 5m, or ${OFF}.`,
    draft.webhook.trim().endsWith(WITHHELD) &&
      "Enter the webhook's whole URL. The console cannot read it, because it may hold a secret.",
    topics.some(({ name }) => name === '') && 'Enter a name for each topic.',
    ...topics.map(
      ({ name, queues }) =>
        name !== '' && queues === null && `Enter the queues of ${name} as GROUP=COUNT, once for each group.`,
    ),
    consumerGroups.some(({ name }) => name === '') && 'Enter a name for each consumer group.',
  ];
  const valid = (bound: number | null | undefined) => (Number.isNaN(bound) ? undefined : bound);
  return {
    declaration: {
      ...head,
      businessLine: draft.businessLine.trim(),
      class: draft.class,
      webhook: draft.webhook.trim() || undefined,
      bounds: { ...draft.keptBounds, backlog: valid(backlog), ageMs: valid(ageMs) },
      topics: topics.map((topic) => ({ ...topic, queues: topic.queues ?? {} })),
      consumerGroups,
      ...(draft.service && { service: draft.service }),
    },
    problems: [...new Set(problems.filter((problem) => problem !== false))],
  };
}
