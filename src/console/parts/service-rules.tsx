/** The dialog that changes the flow rule or the breaker of one resource. */
import { useState } from 'preact/hooks';
import { fileKeyOf, unitOf } from '../../contract/application-text.ts';
import type { BreakerDeclaration, FlowRuleDeclaration } from '../../contract/service-declaration.ts';
import { FLOW_BEHAVIOURS } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import type { QualifiedGroupName } from '../groups.ts';
import { request } from '../tier/client.ts';
import { capitalized, spaced } from '../words.ts';
import { Action } from './action.tsx';
import { Select, TextField } from './basics.tsx';

type Rule = FlowRuleDeclaration | BreakerDeclaration;

/** The numeric fields, each with its hint. */
const KINDS = {
  flowRules: {
    noun: 'flow rule',
    fields: { perSecond: 'Calls at each host', warmUpMs: '10s', maxQueueingMs: '500ms' },
  },
  breakers: {
    noun: 'breaker',
    fields: {
      slowCallMs: 'Such as 200ms',
      slowShare: '0.5',
      errorShare: 'Or such as 0.5',
      errors: 'Or a count',
      minCalls: '5',
      windowMs: '1s',
      openForMs: '10s',
    },
  },
} as const;

const valueText = (field: string, value: unknown): string =>
  (typeof value === 'number' && unitOf(field)?.text(value)) || String(value);
const labelOf = (field: string): string => spaced(fileKeyOf(field));

export const ruleText = (rule: Rule): string =>
  Object.entries(rule)
    .map(([field, value]) => `${labelOf(field)} ${valueText(field, value)}`)
    .join(', ');

export function ChangeRule(props: {
  readonly of: QualifiedGroupName;
  readonly kind: keyof typeof KINDS;
  readonly resource: string;
  readonly rule: Rule | undefined;
}) {
  const {
    of: { cluster, name },
    kind,
    resource,
  } = props;
  const { noun, fields } = KINDS[kind];
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>(() =>
    Object.fromEntries(
      Object.entries(props.rule ?? {}).map(([field, value]) => [field, valueText(field, value)]),
    ),
  );
  const given = Object.entries(typed)
    .map(([field, text]) => [field, text.trim()] as const)
    .filter(([, text]) => text !== '');
  const values = given.map(
    ([field, text]) =>
      [field, field === 'behaviour' ? text : (unitOf(field)?.parse ?? Number)(text)] as const,
  );
  const [wrong] = values.find(([, value]) => Number.isNaN(value)) ?? [];
  const isRemoval = given.every(([field]) => field === 'behaviour');
  // The node checks the rule, and the dialog shows its refusal.
  const body = { [kind]: { [resource]: isRemoval ? null : Object.fromEntries(values) } };
  const options = isRemoval
    ? { remove: true }
    : Object.fromEntries(given.map(([field, text]) => [labelOf(field).replaceAll(' ', '-'), text]));
  return (
    <Action
      application={`${cluster}/${name}`}
      title={`The ${noun} of ${resource}`}
      confirm={isRemoval ? 'Remove the rule' : 'Set the rule'}
      command={commandLine(kind === 'breakers' ? 'service breaker' : 'service flow-rule', [name, resource], {
        ...options,
        cluster,
      })}
      run={
        wrong === undefined
          ? (origin, token) =>
              request(
                origin,
                'serviceRulesSet',
                { parameters: { application: name }, query: { cluster }, body },
                token,
              )
          : null
      }
    >
      <div class="form">
        {Object.entries(fields).map(([field, hint]) => (
          <TextField
            key={field}
            label={capitalized(labelOf(field))}
            hint={hint}
            value={typed[field] ?? ''}
            onText={(text) => setTyped({ ...typed, [field]: text })}
          />
        ))}
        {kind === 'flowRules' && (
          <Select
            label="Further calls"
            value={typed['behaviour'] ?? 'refuse'}
            choices={FLOW_BEHAVIOURS.map((one) => [one, spaced(one)])}
            onChoice={(behaviour) => setTyped({ ...typed, behaviour })}
          />
        )}
      </div>
      {wrong !== undefined && (
        <p>
          {capitalized(labelOf(wrong))} has to be {unitOf(wrong)?.expected ?? 'a number'}.
        </p>
      )}
      <p class="muted">
        The hosts get it within seconds. Put it into the application's file too, or the next apply undoes it.
        Empty fields remove the rule.
      </p>
    </Action>
  );
}
