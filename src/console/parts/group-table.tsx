/** A row for each group: its servers in their IDCs, the links between them, and what one more failure would cost. */

import type { ComponentChildren } from 'preact';
import type { PulseGroup } from '../../contract/pulse.ts';
import { KIND_NAMES } from '../../reports/content.ts';
import {
  groupKeyOf,
  masterOf,
  riskOf,
  type Shape,
  serverNote,
  shapeOf,
  toneOfGroup,
  troublesText,
} from '../groups.ts';
import { type Spot, spotsOf, thicknessOf } from '../lane.ts';
import { capitalized, rateText } from '../words.ts';
import { GroupLink, percent, State } from './basics.tsx';

export const Mark = ({ shape }: { readonly shape: Shape }) => (
  <svg class={`mark ${shape}`} viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r={shape === 'gone' ? 10 : 7.5} />
    {shape === 'gone' && <path d="m4.5 4.5 11 11m0-11-11 11" />}
  </svg>
);

/** The SVG path of a replication link, in a 100 by 40 box. It arcs over any servers between its two ends. */
function linkPath(from: Spot, to: Spot): string {
  const start = 100 * from.x;
  const end = 100 * to.x;
  const rise = Math.abs(from.slot - to.slot) > 1 ? 2 : 26;
  return `M${start} 26C${start + (end - start) * 0.12} ${rise} ${end - (end - start) * 0.12} ${rise} ${end} 26`;
}

export function Lane({ group, idcs }: { readonly group: PulseGroup; readonly idcs: readonly string[] }) {
  const spots = spotsOf(group.servers, idcs);
  const master = masterOf(group);
  const source = master === null || shapeOf(master) === 'gone' ? undefined : spots.get(master.id);
  const placed = group.servers.flatMap((server) => {
    const spot = spots.get(server.id);
    return spot === undefined ? [] : [{ server, spot, shape: shapeOf(server) }];
  });
  return (
    <div class="lane">
      <svg class="links" viewBox="0 0 100 40" preserveAspectRatio="none" aria-hidden="true">
        {source !== undefined &&
          placed
            .filter(({ shape }) => shape === 'slave' || shape === 'outside')
            .map(({ server, spot, shape }) => (
              <path
                key={server.id}
                class={shape === 'outside' || server.state !== 'up' ? 'broken' : ''}
                d={linkPath(source, spot)}
                stroke-width={thicknessOf(group.writtenBytesPerSecond)}
              />
            ))}
      </svg>
      <ul>
        {placed.map(({ server, spot, shape }) => (
          <li
            key={server.id}
            class={shape}
            style={{ left: percent(spot.x - spot.width / 2), width: percent(spot.width) }}
            title={`${server.id}, ${server.address}${server.detail === '' ? '' : `: ${server.detail}`}`}
          >
            <Mark shape={shape} />
            <span class="label">
              <b>{server.id}</b> <span>{serverNote(server)}</span>
            </span>
            <span class="unseen">, in {server.site ?? 'no known IDC'}</span>
          </li>
        ))}
      </ul>
    </div>
  );
}

export const IdcHeadings = ({ idcs }: { readonly idcs: readonly string[] }) => (
  <div class="idc-headings">
    {idcs.map((idc) => (
      <span key={idc}>{idc}</span>
    ))}
  </div>
);

function GroupRow({ group, idcs }: { readonly group: PulseGroup; readonly idcs: readonly string[] }) {
  const tone = toneOfGroup(group);
  const risk = riskOf(group);
  return (
    <tr class={`group ${tone}`}>
      <th scope="row">
        <GroupLink {...group} isRow />
        <div class="small">
          {group.troubles.length === 0 ? (
            <span class="muted">
              {[
                KIND_NAMES[group.kind],
                group.policy,
                group.owner,
                group.coolingDownUntilWallMs !== null && 'cooling down',
              ]
                .filter(Boolean)
                .join(' · ')}
            </span>
          ) : (
            <State tone={tone}>{capitalized(troublesText(group, 2))}</State>
          )}
        </div>
      </th>
      <td class="servers">
        <Lane group={group} idcs={idcs} />
      </td>
      <td class="figure">{rateText(group.writtenBytesPerSecond)}</td>
      <td class="risk" title={group.nextFailure?.detail}>
        <State tone={risk.tone}>
          <span class="narrow-only">One more failure: </span>
          {risk.text}
        </State>
      </td>
    </tr>
  );
}

export function GroupTable(props: {
  readonly groups: readonly PulseGroup[];
  readonly idcs: readonly string[];
  /** An expanded failover. It is shown under its group's row, or above all rows if that group is not listed. */
  readonly opened?: { readonly groupKey: string; readonly content: ComponentChildren } | null;
}) {
  const { groups, idcs, opened = null } = props;
  const rows = groups.map((group) => <GroupRow key={groupKeyOf(group)} group={group} idcs={idcs} />);
  if (opened !== null) {
    const row = (
      <tr key="opened" class="opened">
        <td colSpan={4}>{opened.content}</td>
      </tr>
    );
    rows.splice(groups.findIndex((group) => groupKeyOf(group) === opened.groupKey) + 1, 0, row);
  }
  return (
    <table class="groups">
      <thead>
        <tr>
          <th scope="col">Group</th>
          <th scope="col" class="servers">
            <IdcHeadings idcs={idcs} />
          </th>
          <th scope="col" class="figure">
            Written
          </th>
          <th scope="col" class="risk">
            One more failure
          </th>
        </tr>
      </thead>
      <tbody>{rows}</tbody>
    </table>
  );
}

const LEGEND = [
  ['master', 'master'],
  ['slave', 'in the sync set'],
  ['outside', 'outside of it'],
  ['gone', 'not answering'],
] as const;

export const Legend = () => (
  <ul class="legend" aria-label="Shapes of servers">
    {LEGEND.map(([shape, text]) => (
      <li key={shape}>
        <Mark shape={shape} /> {text}
      </li>
    ))}
  </ul>
);
