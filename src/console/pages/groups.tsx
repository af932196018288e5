/** All groups, a page at a time. The node searches and sorts, so the page costs the same with ten and with 10,000. */

import type { PulseFrame } from '../../contract/pulse.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { KIND_NAMES } from '../../reports/content.ts';
import { idcNamesOf } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { Empty, Loaded, PageHead, Pager, Select, TextField } from '../parts/basics.tsx';
import { GroupTable, Legend } from '../parts/group-table.tsx';
import { useAnswer } from '../tier/hooks.ts';

const KINDS = [
  ['', 'All'],
  ['redis', KIND_NAMES.redis],
  ['rocketmq', KIND_NAMES.rocketmq],
  ['http', KIND_NAMES.http],
] as const;
const LEVELS = [
  ['', 'All'],
  ['warning', 'In trouble'],
  ['critical', 'Critical'],
] as const;
const ORDERS = [
  ['', 'Trouble first'],
  ['name', 'Name'],
  ['traffic', 'Traffic'],
] as const;

/** Returns the URL's query parameter `name` if it is one of `choices`, and otherwise undefined. */
function chosen<Value extends string>(
  name: string,
  choices: readonly (readonly [Value | '', string])[],
): Value | undefined {
  const [value] = choices.find(([one]) => one === queryValue(name)) ?? [''];
  return value === '' ? undefined : value;
}

export function Groups({ frame }: { readonly frame: PulseFrame }) {
  const idcs = idcNamesOf(frame);
  const offset = Math.max(Number.parseInt(queryValue('offset'), 10) || 0, 0);
  const places = [['', 'Any IDC'] as const, ...idcs.map((idc) => [idc, idc] as const)];
  const query = {
    search: queryValue('search'),
    offset: String(offset),
    limit: String(PAGE_LIMITS.listRows),
    kind: chosen('kind', KINDS),
    level: chosen('level', LEVELS),
    idc: chosen('idc', places),
    order: chosen('order', ORDERS),
  };
  const answer = useAnswer('pulseGroups', { query }, { everySeconds: 1, keepsLast: true });
  const filter = (name: string) => (value: string) => changeQuery({ [name]: value, offset: '' });
  const { groups, byLevel } = frame.sums;
  return (
    <>
      <PageHead
        title="Broker groups"
        about={`${counted(groups, 'group')}, ${groups - byLevel.ok} in trouble`}
      />
      <div class="fields">
        <TextField
          label="Filter"
          hint="Name, owner, server or address"
          value={query.search}
          onText={filter('search')}
        />
        <Select label="State" value={query.level ?? ''} choices={LEVELS} onChoice={filter('level')} />
        <Select label="Kind" value={query.kind ?? ''} choices={KINDS} onChoice={filter('kind')} />
        <Select label="Master in" value={query.idc ?? ''} choices={places} onChoice={filter('idc')} />
        <Select label="Order" value={query.order ?? ''} choices={ORDERS} onChoice={filter('order')} />
      </div>
      <Loaded answer={answer}>
        {({ groups: shown, total }) => (
          <section class="card flush" aria-label="Groups">
            {shown.length === 0 ? (
              <Empty>No group matches.</Empty>
            ) : (
              <GroupTable groups={shown} idcs={idcs} />
            )}
            <div class="card-foot">
              <Pager
                offset={offset}
                total={total}
                size={PAGE_LIMITS.listRows}
                onOffset={(at) => changeQuery({ offset: String(at) })}
              />
              <Legend />
            </div>
          </section>
        )}
      </Loaded>
    </>
  );
}
