/** Three `commit-node` processes that make a tier, each with its own directory below the one that is given. */
import { join } from 'node:path';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/ports.ts';
import { nodeStatus, nothing } from './processes/commit-messages.ts';
import { type Forked, forkBeside } from './processes/forked.ts';

const PLACES = [
  { name: 'pollux-a', site: 'idc-a' },
  { name: 'pollux-b', site: 'idc-b' },
  { name: 'pollux-w', site: 'witness' },
] as const;

export type CommitNodes = {
  /** As it is now: on a busy machine leadership moves. */
  leader(): Promise<Forked>;
  end(): Promise<void>;
};

export async function startCommitNodes(directory: string, certificates: string | null): Promise<CommitNodes> {
  const members: { readonly name: string; readonly site: string; readonly port: number }[] = [];
  for (const place of PLACES) members.push({ ...place, port: await freePort() });
  const nodes = PLACES.map(() => forkBeside('commit-node'));
  const leader = (): Promise<Forked> =>
    eventually('a leader is elected', async () => {
      const statuses = await Promise.all(nodes.map((node) => node.ask({ kind: 'status' }, nodeStatus)));
      return nodes[statuses.findIndex(({ isLeader }) => isLeader)] ?? null;
    });
  const end = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.end()));
  };
  try {
    await Promise.all(
      nodes.map((node, position) => {
        const { name } = PLACES[position] ?? PLACES[0];
        const question = {
          kind: 'start',
          node: name,
          directory: join(directory, name),
          certificates,
          nodes: members,
        };
        return node.ask(question, nothing);
      }),
    );
    await leader();
    return { leader, end };
  } catch (error) {
    await end();
    throw error;
  }
}
