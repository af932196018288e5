/** A form that writes an application's file from its schema, shows the plan, and applies it. */
import { useState } from 'preact/hooks';
import type { Field } from '../../contract/application-fields.ts';
import { applicationText } from '../../contract/application-text.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { type Draft, declarationOf, draftOf } from '../draft.ts';
import { byName, type QualifiedGroupName } from '../groups.ts';
import { queryValue } from '../navigation.ts';
import { ActionButton } from '../parts/action.tsx';
import { Apply, type Declared, Download, Plan, usePlan } from '../parts/apply.tsx';
import { Card, Loaded, Notes, PageHead, Select } from '../parts/basics.tsx';
import { Brokers, Inputs } from '../parts/schema-inputs.tsx';
import { myOwner } from '../preferences.ts';
import { useAnswer, useDeclaredTopics } from '../tier/hooks.ts';
import { capitalized } from '../words.ts';

/** Set by `deploy/build-console.ts`. */
declare const APPLICATION_FIELDS: Field;

function FileAndPlan(declared: Declared) {
  const { cluster, application } = declared;
  return (
    <>
      <Card
        title="The plan"
        aside={
          <ActionButton isMain opens={() => <Apply {...declared} />}>
            Apply…
          </ActionButton>
        }
      >
        <Plan answer={usePlan(declared)} />
      </Card>
      <Card title={`${application.name}.yaml`} aside={<Download {...declared} />}>
        <pre class="file">{applicationText(application, cluster)}</pre>
      </Card>
    </>
  );
}

function useBrokers(cluster: string): string[] {
  const call = { query: { cluster } };
  const refresh = { everySeconds: 60 };
  const groups = useAnswer('groupList', call, refresh).value?.groups ?? [];
  const sets = useAnswer('brokerSetList', {}, refresh).value?.brokerSets ?? [];
  const external = useAnswer('externalClusterList', call, refresh).value?.externalClusters ?? [];
  return [...[...groups, ...sets].filter((one) => one.cluster === cluster), ...external]
    .map(({ name }) => name)
    .sort(byName);
}

type FormProps = { readonly first: Draft; readonly cluster: string; readonly frame: PulseFrame };

function Form({ first, frame, cluster: firstCluster }: FormProps) {
  const [draft, setDraft] = useState(first);
  const [cluster, setCluster] = useState(firstCluster);
  const topics = useDeclaredTopics({ everySeconds: 60 }).value?.topics ?? [];
  const clusters = [...new Set([cluster, ...[...frame.groups, ...topics].map((one) => one.cluster)])].sort(
    byName,
  );
  const { declaration, problems } = declarationOf(APPLICATION_FIELDS, draft);
  return (
    <div class="pair tops">
      <Card title="Settings">
        {clusters.length > 1 && (
          <Select
            label="Cluster"
            value={cluster}
            choices={clusters.map((one) => [one, one])}
            onChoice={setCluster}
          />
        )}
        <Brokers.Provider value={useBrokers(cluster)}>
          <Inputs field={APPLICATION_FIELDS} draft={draft} onDraft={setDraft} />
        </Brokers.Provider>
      </Card>
      <div class="flow">
        {problems.length === 0 ? (
          <FileAndPlan cluster={cluster} application={declaration} />
        ) : (
          <Card title="The plan">
            <Notes notes={problems.map(capitalized)} />
          </Card>
        )}
      </div>
    </div>
  );
}

const ABOUT = "The form writes the application's file. Apply it here, or keep it with your code.";

export function NewApplication({ frame }: { readonly frame: PulseFrame }) {
  const clusters = frame.groups.map(({ cluster }) => cluster);
  const usual = clusters.includes(DEFAULT_CLUSTER) ? DEFAULT_CLUSTER : (clusters[0] ?? DEFAULT_CLUSTER);
  return (
    <>
      <PageHead title="New application" about={ABOUT} />
      <Form
        first={{ owner: myOwner.peek(), class: 'S2' }}
        cluster={queryValue('cluster') || usual}
        frame={frame}
      />
    </>
  );
}

export function ApplicationFile({
  name: { cluster, name },
  frame,
}: {
  readonly name: QualifiedGroupName;
  readonly frame: PulseFrame;
}) {
  const answer = useAnswer(
    'applicationGet',
    { parameters: { application: name }, query: { cluster } },
    { everySeconds: 60 },
  );
  return (
    <>
      <PageHead
        title={`The file of ${name}`}
        about={`${ABOUT} It describes this cluster only, without environments.`}
      />
      <Loaded answer={answer}>
        {({ declaration }) => (
          <Form
            key={declaration.webhook}
            first={draftOf(APPLICATION_FIELDS, declaration)}
            cluster={cluster}
            frame={frame}
          />
        )}
      </Loaded>
    </>
  );
}
