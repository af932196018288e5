/**
 * The small parts that every page is made of. A status is always shown by an icon and a word, never by colour alone.
 */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useMemo, useRef } from 'preact/hooks';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { groupLink } from '../../reports/places.ts';
import type { QualifiedGroupName } from '../groups.ts';
import { closeDialog } from '../navigation.ts';
import { zone } from '../preferences.ts';
import type { PolledAnswer } from '../tier/hooks.ts';
import { nowWallMs } from '../tier/store.ts';
import { agoText, type Tone, timeText } from '../words.ts';

type Parent = { readonly children?: ComponentChildren };

/** The SVG paths of each status icon, in a 24 by 24 box: the filled outline, and the symbol drawn on it. */
export const TONE_PATHS: Record<Tone, readonly [string, string]> = {
  ok: ['M12 1a11 11 0 1 0 0 22 11 11 0 0 0 0-22z', 'm7 12.5 3.5 3.5 6.5-7.5'],
  busy: ['M6 2h12a4 4 0 0 1 4 4v12a4 4 0 0 1-4 4H6a4 4 0 0 1-4-4V6a4 4 0 0 1 4-4z', 'M7 12h10m-4-4 4 4-4 4'],
  warning: ['M10.3 2.5a2 2 0 0 1 3.4 0l9.8 17a2 2 0 0 1-1.7 3H2.2a2 2 0 0 1-1.7-3z', 'M12 9v5m0 4v.1'],
  critical: ['M7.4 1h9.2L23 7.4v9.2L16.6 23H7.4L1 16.6V7.4z', 'm8 8 8 8m0-8-8 8'],
  quiet: ['M12 1a11 11 0 1 0 0 22 11 11 0 0 0 0-22z', 'M7.5 12h9'],
};

export const Sign = ({ tone }: { readonly tone: Tone }) => (
  <svg class={`sign ${tone}`} viewBox="0 0 24 24" aria-hidden="true">
    <path d={TONE_PATHS[tone][0]} />
    <path d={TONE_PATHS[tone][1]} />
  </svg>
);

export const State = ({ tone, children }: Parent & { readonly tone: Tone }) => (
  <span class={`state ${tone}`}>
    <Sign tone={tone} />
    <span>{children}</span>
  </span>
);

export const Callout = ({
  tone,
  title,
  aside,
  children,
}: Parent & { readonly tone: Tone; readonly title: string; readonly aside?: ComponentChildren }) => (
  <div class={`callout ${tone}`}>
    <Sign tone={tone} />
    <div>
      <strong>{title}</strong>
      {children}
    </div>
    {aside && <span>{aside}</span>}
  </div>
);

export const PageHead = (props: Parent & { readonly title: string; readonly about?: ComponentChildren }) => (
  <div class="page-head">
    <div>
      <h1>{props.title}</h1>
      {props.about !== undefined && <p class="muted">{props.about}</p>}
    </div>
    <div class="buttons">{props.children}</div>
  </div>
);

export function Card(props: Parent & { readonly title: string; readonly aside?: ComponentChildren }) {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{props.title}</h2>
        {props.aside}
      </div>
      {props.children}
    </section>
  );
}

export const Empty = ({ children }: Parent) => <p class="empty">{children}</p>;

export type TableRow = { readonly key: string; readonly cells: readonly ComponentChildren[] };

/**
 * On a phone each row becomes a block, and each cell shows its heading. A heading that ends in `>` marks a
 * right-aligned column.
 */
export function Table({
  headings,
  rows,
}: {
  readonly headings: readonly string[];
  readonly rows: readonly TableRow[];
}) {
  const columns = headings.map((text) => ({
    name: text.replace(/>$/, ''),
    class: text.endsWith('>') ? 'figure' : '',
  }));
  return (
    <table class="stacks">
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column.name} scope="col" class={column.class}>
              {column.name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ key, cells }) => (
          <tr key={key}>
            {columns.map((column, at) => (
              <td key={column.name} class={column.class} data-heading={column.name}>
                <div>{cells[at]}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

type FactList = {
  readonly facts: readonly (readonly [string, ComponentChildren])[];
  readonly isStacked?: boolean;
};

export const Facts = ({ facts, isStacked = false }: FactList) => (
  <dl class={isStacked ? 'facts stacked' : 'facts'}>
    {facts.map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
);

export type Figure = readonly [name: string, value: ComponentChildren, note?: ComponentChildren];

export const Figures = ({ figures }: { readonly figures: readonly Figure[] }) => (
  <dl class="figures">
    {figures.map(([name, value, note]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd class="big">{value}</dd>
        {note !== undefined && <dd class="muted small">{note}</dd>}
      </div>
    ))}
  </dl>
);

export const percent = (share: number): string => `${(100 * share).toFixed(2)}%`;

/** A bar filled to the fraction `share`. `mark` draws a tick at a second fraction, such as a prediction. */
export const Bar = ({ share, mark }: { readonly share: number; readonly mark?: number | undefined }) => (
  <span class="bar" aria-hidden="true">
    {share > 0 && <span style={{ width: percent(Math.min(share, 1)) }} />}
    {mark !== undefined && <i style={{ left: percent(Math.min(mark, 1)) }} />}
  </span>
);

export const Time = ({ wallMs }: { readonly wallMs: number }) => (
  <time dateTime={new Date(wallMs).toISOString()}>{timeText(wallMs, zone.value)}</time>
);

export const Ago = ({ wallMs }: { readonly wallMs: number }) => (
  <time dateTime={new Date(wallMs).toISOString()} title={timeText(wallMs, zone.value)}>
    {agoText(nowWallMs.value - wallMs)}
  </time>
);

export const GroupLink = ({
  cluster,
  name,
  isRow = false,
}: QualifiedGroupName & { readonly isRow?: boolean }) => (
  <a class="name" href={groupLink({ cluster, name })} data-row={isRow || undefined}>
    {cluster !== DEFAULT_CLUSTER && <span class="muted">{cluster}/</span>}
    {name}
  </a>
);

/** Renders `children` with a request's answer. Without an answer, it shows a loading text or the failure. */
export function Loaded<Value>(props: {
  readonly answer: PolledAnswer<Value>;
  readonly children: (value: Value) => ComponentChildren;
}) {
  const { value, failure } = props.answer;
  if (value !== null)
    return <div class={failure === null ? 'flow' : 'flow stale'}>{props.children(value)}</div>;
  return failure === null ? (
    <Empty>Asking the tier…</Empty>
  ) : (
    <Callout tone="warning" title={failure.message} />
  );
}

export function Command({ line }: { readonly line: string }) {
  const code = useRef<HTMLElement>(null);
  const copied = useSignal<string | null>(null);
  const copy = async (): Promise<void> => {
    if (code.current !== null) getSelection()?.selectAllChildren(code.current);
    try {
      await navigator.clipboard.writeText(line);
      copied.value = line;
    } catch {
      // A page that came over plain HTTP cannot use the Clipboard API, but may copy the selected text.
      if (document.execCommand('copy')) copied.value = line;
    }
  };
  return (
    <div class="command">
      <code ref={code}>{line}</code>
      <button type="button" class="plain" onClick={copy}>
        {copied.value === line ? 'Copied' : 'Copy'}
      </button>
    </div>
  );
}

/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */
export function Dialog({ title, children }: Parent & { readonly title: string }) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useEffect(() => {
    const opener = document.activeElement;
    element.current?.showModal();
    return () => queueMicrotask(() => opener instanceof HTMLElement && opener.focus());
  }, []);
  return (
    <dialog ref={element} aria-labelledby={id} onCancel={closeDialog} onClose={closeDialog}>
      <h2 id={id}>{title}</h2>
      {children}
      <button type="button" class="plain close" aria-label="Close" onClick={closeDialog}>
        ✕
      </button>
    </dialog>
  );
}

type Choice = readonly [value: string, text: string];

export function Select(props: {
  readonly label: string;
  readonly value: string;
  readonly choices: readonly Choice[];
  readonly onChoice: (value: string) => void;
}) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      <select id={id} value={props.value} onChange={(event) => props.onChoice(event.currentTarget.value)}>
        {props.choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

export const TextField = (props: {
  readonly label: string;
  readonly value: string;
  readonly hint?: string;
  readonly onText: (text: string) => void;
}) => (
  <label class="field wide">
    <span>{props.label}</span>
    <input
      type="text"
      value={props.value}
      placeholder={props.hint}
      autocomplete="off"
      spellcheck={false}
      onInput={(event) => props.onText(event.currentTarget.value)}
    />
  </label>
);

/** A date and time in the zone that the page shows. Null while the field is empty or incomplete. */
export function TimeField(props: {
  readonly label: string;
  readonly wallMs: number | null;
  readonly onTime: (wallMs: number | null) => void;
}) {
  const isUtc = zone.value === 'utc';
  // The browser keeps the text, because setting it would erase a half-typed date.
  const first = useMemo(
    () => (props.wallMs === null ? '' : timeText(props.wallMs, zone.value).replace(' ', 'T')),
    [isUtc],
  );
  return (
    <label class="field time">
      <span>
        {props.label} ({isUtc ? 'UTC' : 'local time'})
      </span>
      <input
        key={zone.value}
        type="datetime-local"
        step="1"
        defaultValue={first}
        onInput={({ currentTarget: { value } }) =>
          props.onTime(Date.parse(isUtc ? `${value}Z` : value) || null)
        }
      />
    </label>
  );
}

export const Notes = ({ notes }: { readonly notes: readonly string[] }) => (
  <>
    {notes.map((note) => (
      <p key={note} class="muted">
        {note}
      </p>
    ))}
  </>
);

export const Problems = ({ problems }: { readonly problems: readonly { readonly message: string }[] }) => (
  <>
    {problems.map(({ message }) => (
      <Callout key={message} tone="warning" title={message} />
    ))}
  </>
);

/** Buttons for a list that is shown a part at a time. */
export function Pager(props: {
  readonly offset: number;
  readonly size: number;
  readonly total: number;
  readonly onOffset: (offset: number) => void;
}) {
  const { offset, size, total, onOffset } = props;
  if (total <= size && offset === 0) return null;
  return (
    <div class="pager">
      <span class="muted">
        {Math.min(offset + 1, total)} to {Math.min(offset + size, total)} of {total}
      </span>
      <button type="button" disabled={offset === 0} onClick={() => onOffset(Math.max(offset - size, 0))}>
        Previous
      </button>
      <button type="button" disabled={offset + size >= total} onClick={() => onOffset(offset + size)}>
        Next
      </button>
    </div>
  );
}
