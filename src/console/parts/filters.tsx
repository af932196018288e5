/** The filters by cluster, business line and owner, and the paging of lists. Both are kept in the URL. */
import type { ComponentChildren } from 'preact';
import type { ApplicationSummary } from '../../contract/applications.ts';
import { byName } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { useAnswer } from '../tier/hooks.ts';
import { Pager, Select, Table, type TableRow } from './basics.tsx';

const LABELS = [
  ['cluster', 'Cluster'],
  ['businessLine', 'Business line'],
  ['owner', 'Owner'],
] as const;

/** The chosen filters, as the query of a request. */
export const chosenFilters = () => ({
  cluster: queryValue('cluster') || undefined,
  businessLine: queryValue('businessLine') || undefined,
  owner: queryValue('owner') || undefined,
});

export const isFiltered = (): boolean => LABELS.some(([name]) => queryValue(name) !== '');

const useApplications = (): readonly ApplicationSummary[] =>
  useAnswer('applicationList', {}, { everySeconds: 30 }).value?.applications ?? [];

export function Filters(props: {
  /** Further clusters to offer, because a cluster may have no application. */
  readonly clusters?: readonly { readonly cluster: string }[] | undefined;
  readonly children?: ComponentChildren;
}) {
  const applications = useApplications();
  return (
    <div class="fields">
      {props.children}
      {LABELS.map(([name, label]) => {
        const more = name === 'cluster' ? (props.clusters ?? []).map(({ cluster }) => cluster) : [];
        const values = new Set([queryValue(name), ...more, ...applications.map((one) => one[name])]);
        const named = [...values].filter(Boolean).sort(byName);
        return (
          <Select
            key={name}
            label={label}
            value={queryValue(name)}
            choices={[['', 'All'], ...named.map((value) => [value, value] as const)]}
            onChoice={(value) => {
              changeQuery({ [name]: value, offset: '' });
            }}
          />
        );
      })}
    </div>
  );
}

/** The part of `items` that the URL's parameter `name` selects, and the buttons that turn the page. */
export function pageOf<Item>(items: readonly Item[], name: string, size: number) {
  const wanted = Number.parseInt(queryValue(name), 10);
  const offset = wanted > 0 && wanted < items.length ? wanted : 0;
  const turn = (at: number): void => changeQuery({ [name]: String(at) });
  return {
    shown: items.slice(offset, offset + size),
    pager: <Pager offset={offset} size={size} total={items.length} onOffset={turn} />,
  };
}

/** A table that shows one page of `items`. Each table of a page needs its own `parameter`. */
export function PagedTable<Item>(props: {
  readonly headings: readonly string[];
  readonly items: readonly Item[];
  readonly row: (item: Item) => TableRow;
  readonly parameter?: string;
}) {
  const { shown, pager } = pageOf(props.items, props.parameter ?? 'offset', PAGE_LIMITS.listRows);
  return (
    <>
      <Table headings={props.headings} rows={shown.map(props.row)} />
      {pager}
    </>
  );
}
