/** The rights that a page of the manual gives the nodes' account at brokers with ACL 2.0. */
import assert from 'node:assert/strict';
import { readText } from './markdown.ts';

/** The values of `mqadmin createAcl -r` and `-a`. `CLUSTER` stands for the cluster's name. */
type Rights = { readonly resources: string; readonly actions: string };

export function rightsOfNodesOn(page: string): Rights {
  const joined = readText(page).replaceAll('\\\n', '').replaceAll('$CLUSTER', 'CLUSTER');
  const [, resources = '', actions = ''] =
    /mqadmin createAcl .* -r ['"](\S+)['"] +-a (\S+)/.exec(joined) ?? assert.fail(`${page} has no createAcl`);
  return { resources, actions };
}
