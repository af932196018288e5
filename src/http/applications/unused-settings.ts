/** Warns of the settings in an application's file that have no effect where its topics are. */
import type { ApplicationDeclaration } from '../../contract/applications.ts';
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { findTopicView } from '../../core/state/topic-view.ts';
import { markOf } from '../../core/streams/client-ids.ts';
import { unusedRetentionWarnings } from '../change-plans/kept-messages.ts';
import { GROUPS_ASKED, stockMembersOf } from '../change-plans/stock-members.ts';
import { type HttpListenerPorts, keyOf } from '../endpoint.ts';
import { placed } from './placement.ts';
import type { ApplicationPlan, ApplyStep } from './steps.ts';

const MEMBERS_NAMED = 3;
const WHO_OBEYS = "Only the SDK, the gateway and pollux's Java library for RocketMQ keep to it.";

function retentionWarnings({ state, cluster, application }: ApplicationPlan): string[] {
  return application.topics.flatMap((declared) => {
    const topic = placed(state, cluster, application, declared);
    const queues = Object.keys(topic.ok ? topic.value.queues : {}).map((group) => ({
      group: keyOf({ cluster }, group),
      readQueues: 0,
      writeQueues: 0,
    }));
    return unusedRetentionWarnings(state, { name: declared.name, retention: declared.retention, queues });
  });
}

async function limitWarnings(
  ports: HttpListenerPorts,
  { state, cluster, steps }: ApplicationPlan,
  { name, topics = [] }: ApplicationDeclaration['consumerGroups'][number],
): Promise<string[]> {
  const views = topics.flatMap((topic) => findTopicView(state, cluster, topic) ?? []);
  const external = views.find(({ places }) => places.some(({ kind }) => KINDS[kind].listsStockConsumers));
  if (external === undefined) {
    // The brokers can be asked only about a declared topic. The SDK reads no other, so these members are stock ones.
    const isAdopted = (kind: ApplyStep['change']['kind'], names: readonly string[]): boolean =>
      steps.some(
        ({ change }) => change.kind === kind && change.action === 'adopt' && names.includes(change.name),
      );
    const undeclared = topics.filter((topic) => !views.some((view) => view.name === topic));
    return isAdopted('consumerGroup', [name]) && isAdopted('topic', undeclared)
      ? [`The stock consumers of group ${name} ignore its limits.perSecond. ${WHO_OBEYS}`]
      : [];
  }
  const stock = (await stockMembersOf(ports, external, name)) ?? [];
  const members = stock.filter((member) => markOf(member) === null);
  const named = visibleText(firstNames(members, MEMBERS_NAMED));
  return members.length === 0
    ? []
    : [`These stock consumers of group ${name} ignore its limits.perSecond: ${named}. ${WHO_OBEYS}`];
}

export async function unusedSettingWarnings(
  ports: HttpListenerPorts,
  plan: ApplicationPlan,
): Promise<string[]> {
  const limited = plan.application.consumerGroups.filter(({ limits }) => limits?.perSecond !== undefined);
  const ofLimits = await Promise.all(
    limited.slice(0, GROUPS_ASKED).map((group) => limitWarnings(ports, plan, group)),
  );
  return [...retentionWarnings(plan), ...ofLimits.flat()];
}
