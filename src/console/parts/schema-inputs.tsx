/** Renders the form inputs for a field of the application's schema, including its nested fields. */
import { createContext } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Field } from '../../contract/application-fields.ts';
import { OFF, unitOf } from '../../contract/application-text.ts';
import { type Draft, EACH_OF_LANE, itemsOf, labelOf, partsOf, textOf } from '../draft.ts';
import { capitalized } from '../words.ts';
import { Select, TextField } from './basics.tsx';

/** The broker groups, broker sets and external clusters that can hold queues. */
export const Brokers = createContext<readonly string[]>([]);

const FIRST_QUEUE_COUNT = '4';

type Props<Of = Field> = {
  readonly field: Of;
  readonly draft: Draft;
  readonly onDraft: (draft: Draft) => void;
};

const isSimple = ({ kind }: Field): boolean => ['text', 'number', 'choice', 'names'].includes(kind);
const isFilled = (draft: Draft): boolean =>
  typeof draft === 'object' ? Object.values(draft).some(isFilled) : Boolean(draft);
const Help = ({ field: { help } }: { readonly field: Field }) =>
  help === '' ? null : <p class="muted small">{capitalized(help.replaceAll('`', ''))}</p>;

function hintOf(field: Field): string {
  if (field.kind === 'number')
    return `${unitOf(field.name)?.expected ?? 'a number'}${field.canBeOff ? `, or ${OFF}` : ''}`;
  if (field.kind === 'names') return 'names, separated by commas';
  return field.isRequired ? '' : 'optional';
}

function Simple({ field, draft, onDraft }: Props) {
  const common = { label: capitalized(labelOf(field)), value: textOf(draft) };
  return (
    <div>
      {field.kind === 'choice' ? (
        <Select
          {...common}
          choices={['', ...field.choices.map(String)].map((one) => [one, one || 'not set'])}
          onChoice={onDraft}
        />
      ) : (
        <TextField {...common} hint={hintOf(field)} onText={onDraft} />
      )}
      <Help field={field} />
    </div>
  );
}

/**
 * A collapsible section of the form. Its inputs are rendered only while it is open, because an application
 * may have hundreds of topics.
 */
function Folded(props: Props & { readonly title: string; readonly onRemove?: () => void }) {
  const [isOpen, setOpen] = useState(props.onRemove !== undefined && !isFilled(props.draft));
  return (
    <details class="folded" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {capitalized(props.title)}{' '}
        {props.onRemove === undefined && isFilled(props.draft) && <b class="tag leads">set</b>}
      </summary>
      {isOpen && (
        <div class="flow">
          <Help field={props.field} />
          <Inputs {...props} />
          {props.onRemove && (
            <div>
              <button type="button" onClick={props.onRemove}>
                Leave out this {labelOf(props.field)}
              </button>
            </div>
          )}
        </div>
      )}
    </details>
  );
}

function Section({ field: { fields }, draft, onDraft }: Props<{ readonly fields: readonly Field[] }>) {
  const parts = partsOf(draft);
  const propsOf = (field: Field): Props => ({
    field,
    draft: parts[field.name],
    onDraft: (part) => onDraft({ ...parts, [field.name]: part }),
  });
  const isAlwaysOpen = (one: Field): boolean => one.isRequired || one.kind === 'list';
  const nested = fields.filter((one) => !isSimple(one));
  return (
    <>
      <div class="form">
        {fields.filter(isSimple).map((one) => (
          <Simple key={one.name} {...propsOf(one)} />
        ))}
      </div>
      {nested.filter(isAlwaysOpen).map((one) => (
        <Inputs key={one.name} {...propsOf(one)} />
      ))}
      <div>
        {nested
          .filter((one) => !isAlwaysOpen(one))
          .map((one) => (
            <Folded key={one.name} title={labelOf(one)} {...propsOf(one)} />
          ))}
      </div>
    </>
  );
}

function List({ field, draft, onDraft }: Props<Field & { readonly item: Field }>) {
  const items = itemsOf(draft);
  const noun = labelOf(field.item);
  return (
    <div>
      <div class="card-head">
        <h3>{capitalized(labelOf(field))}</h3>
        <button type="button" onClick={() => onDraft([...items, {}])}>
          Add a {noun}
        </button>
      </div>
      {items.map((item, at) => (
        <Folded
          key={`${at} of ${items.length}`}
          title={`${noun} ${textOf(partsOf(item)['name'])}`}
          field={field.item}
          draft={item}
          onDraft={(one) => onDraft(items.with(at, one))}
          onRemove={() => onDraft(items.toSpliced(at, 1))}
        />
      ))}
    </div>
  );
}

/**
 * Edits a map as one row per entry. For the map of queues, the user adds a row by choosing brokers from a
 * list, instead of typing a name.
 */
function Rows({ field, draft, onDraft }: Props) {
  const rows = itemsOf(draft).map(partsOf);
  const free = [...useContext(Brokers), ...(rows.length === 0 ? [EACH_OF_LANE] : [])].filter(
    (one) => !rows.some(({ name }) => name === one),
  );
  return (
    <>
      {rows.map(({ name, value }, at) => {
        const onValue = (typed: Draft): void => onDraft(rows.with(at, { name, value: typed }));
        return (
          <div key={at} class="fields ends">
            {field.kind === 'map' ? (
              <>
                <TextField
                  label="Name"
                  value={textOf(name)}
                  onText={(typed) => onDraft(rows.with(at, { name: typed, value }))}
                />
                <Inputs field={field.item} draft={value} onDraft={onValue} />
              </>
            ) : (
              <TextField label={`Queues on ${name}`} value={textOf(value)} onText={onValue} />
            )}
            <button
              type="button"
              class="plain"
              aria-label={`Leave out ${name}`}
              onClick={() => onDraft(rows.toSpliced(at, 1))}
            >
              Leave out
            </button>
          </div>
        );
      })}
      <div class="fields">
        {field.kind === 'map' ? (
          <button type="button" onClick={() => onDraft([...rows, { name: '' }])}>
            Add a row
          </button>
        ) : (
          free.length > 0 && (
            <Select
              label="Add queues on"
              value=""
              choices={['', ...free].map((one) => [one, one || 'Choose brokers'])}
              onChoice={(name) => onDraft([...rows, { name, value: FIRST_QUEUE_COUNT }])}
            />
          )
        )}
      </div>
    </>
  );
}

export function Inputs({ field, ...rest }: Props) {
  if (field.kind === 'section') return <Section field={field} {...rest} />;
  if (field.kind === 'list') return <List field={field} {...rest} />;
  return isSimple(field) ? <Simple field={field} {...rest} /> : <Rows field={field} {...rest} />;
}
