/** Addresses of the console's pages. They are URL fragments, so a node serves one file and every view has a link. */
import type { BrokerKind } from '../core/primitives/broker-kinds.ts';
export type ConsoleLocation = { readonly path: readonly string[]; readonly query: URLSearchParams };

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // The part is not URL-encoded: a user typed a name with a percent sign, as RocketMQ's names may have.
    return part;
  }
}

export function placeOf(hash: string): ConsoleLocation {
  const [path = '', ...query] = hash.replace(/^#/, '').split('?');
  return {
    path: path.split('/').filter(Boolean).map(decoded),
    query: new URLSearchParams(query.join('?')),
  };
}

/** Builds the URL fragment of a page. Query parameters with empty values are left out. */
export function linkTo(path: readonly string[], query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString();
  return `#/${path.map(encodeURIComponent).join('/')}${text === '' ? '' : `?${text}`}`;
}

export const groupLink = ({ cluster, name }: { readonly cluster: string; readonly name: string }): string =>
  linkTo(['groups', cluster, name]);

export const applicationLink = ({
  cluster,
  name,
}: {
  readonly cluster: string;
  readonly name: string;
}): string => linkTo(['applications', cluster, name]);

export const storyLink = ({ source, id }: { readonly source: string; readonly id: string }): string =>
  linkTo(['failovers', source, id]);

export const whatIfLink = (target: string, cluster = ''): string => linkTo(['what-if'], { target, cluster });

export const topicLink = ({ cluster, name }: { readonly cluster: string; readonly name: string }): string =>
  linkTo(['topics', cluster, name]);

/** The link to a RocketMQ topic. It names no cluster, because such a topic may span several. */
export const rocketmqTopicLink = (name: string): string => linkTo(['topics', name]);

export const topicLinkOf = (of: {
  readonly cluster: string;
  readonly topic: string;
  readonly kind: BrokerKind;
}): string =>
  of.kind === 'rocketmq' ? rocketmqTopicLink(of.topic) : topicLink({ cluster: of.cluster, name: of.topic });

export type LinkedFlow = { readonly cluster: string; readonly topic: string; readonly consumerGroup: string };

export const flowLink = ({ cluster, topic, consumerGroup }: LinkedFlow): string =>
  linkTo(['consumers', cluster, topic, consumerGroup]);

export const deadLettersLink = (flow: LinkedFlow): string => `${flowLink(flow)}/dead-letters`;
