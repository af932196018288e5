/** A team with one application on one kind of broker. Unlike `Application`, it leaves the file's contents to each case. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pLimit from 'p-limit';
import { stringify } from 'yaml';
import { taken } from '../../../support/ground.ts';
import { repeatOn } from '../../../support/repeat-on.ts';
import { APPLY_TIMED_OUT } from '../../conditions.ts';
import { type Brokers, QUEUES } from '../brokers.ts';
import type { Ground } from '../ground.ts';

/**
 * Limits the concurrent applies, because each starts a process, and has to get the masters' answers before a deadline.
 */
const fewAppliesAtOnce = pLimit(2);

export function teamOf(ground: Ground, { kind, cluster, groups }: Brokers, title: string) {
  const { admin, receiver, directory, pollux } = ground;
  const name = `${kind}-${title}`;
  const owner = `team-${name}`;
  const run = (sections: object, ...options: readonly string[]): Promise<string> => {
    const file = join(directory, `${name}.yaml`);
    const webhook = receiver.urlOf('webhook', owner);
    const contact = `${owner}@example.com`;
    writeFileSync(file, stringify({ name, cluster, owner, contact, webhook, class: 'S4', ...sections }));
    return fewAppliesAtOnce(() => repeatOn([APPLY_TIMED_OUT], () => pollux('apply', file, ...options)));
  };
  return {
    name,
    queues: Object.fromEntries(groups.map((group) => [group, QUEUES])),
    plan: (sections: object) => run(sections, '--plan'),
    async apply(sections: object): Promise<void> {
      await run(sections);
      const answer = await admin.call('webhookSecret', {
        parameters: { application: name },
        query: { cluster },
      });
      receiver.secrets.set(owner, taken(answer, 'the secret').secret);
    },
    heard: () => receiver.heard.filter(({ team }) => team === owner),
    flow: async (topic: string, consumerGroup: string) =>
      taken(await admin.call('flowGet', { query: { cluster, topic, consumerGroup } }), 'the flow'),
  };
}
