/** Resolves the names in a what-if question to a failure. A refusal lists the valid names. */

import { commandLine, DEFAULT_CLUSTER } from '../primitives/command-line.ts';
import type { SiteName } from '../primitives/identifiers.ts';
import { firstNames } from '../primitives/lists.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { ServerFailure } from './aftermath.ts';
import type { ForecastQuestion } from './forecast.ts';
import { listText } from './outlook.ts';
import { masterIn, type NodeView, namesOf, type Present, type ServerView, type View } from './present.ts';

export type Asked = {
  readonly failure: ServerFailure | 'linkCut' | 'dnsGone';
  readonly target?: string | undefined;
  readonly peer?: string | undefined;
  readonly cluster?: string | undefined;
};

/** A question with its names resolved. `command` is the command line that asks the same question. */
export type Understood = ForecastQuestion & { readonly command: string; readonly isMaster?: boolean };

/** The maximum number of candidates that a refusal lists. */
const NAMES_SHOWN = 8;

type Server = { readonly kind: 'server'; readonly view: View; readonly server: ServerView };
type Target =
  | { readonly kind: 'site'; readonly site: SiteName }
  | { readonly kind: 'node'; readonly node: NodeView }
  | Server;

const WORDS: Readonly<Record<ServerFailure, { readonly verb: string; readonly said: string }>> = {
  lost: { verb: 'what-if', said: 'dies' },
  frozen: { verb: 'what-if frozen', said: 'freezes' },
  diskFull: { verb: 'what-if disk-full', said: 'has a full disk' },
  lagging: { verb: 'what-if lagging', said: 'lags' },
};

const fullName = ({ view, server }: Server): string => `${namesOf(view).name}/${server.id}`;

function serversNamed(views: readonly View[], isName: (name: string) => boolean): Server[] {
  return views.flatMap((view) => {
    const { name, cluster, key } = namesOf(view);
    const master = isName(name) || isName(key) ? masterIn(view) : null;
    return view.servers
      .filter(
        (server) =>
          server === master ||
          [server.id, server.address, `${name}/${server.id}`, `${cluster}/${name}/${server.id}`].some(isName),
      )
      .map((server) => ({ kind: 'server', view, server }) as const);
  });
}

/**
 * A name is tried as a site, then as a node, then as a server or group, and last as the keyword `leader` or
 * `witness`.
 */
function targetsNamed(present: Present, views: readonly View[], isName: (name: string) => boolean): Target[] {
  const sites = (isMeant: (site: { name: string; kind: string }) => boolean): Target[] =>
    [...present.sites.values()].filter(isMeant).map(({ name }) => ({ kind: 'site', site: name }));
  const nodes = (isMeant: (node: NodeView) => boolean): Target[] =>
    present.nodes.filter(isMeant).map((node) => ({ kind: 'node', node }));
  const searches = [
    () => sites(({ name }) => isName(name)),
    () => nodes(({ node }) => isName(node)),
    () => serversNamed(views, isName),
    () => nodes(({ node }) => node === present.leader && isName('leader')),
    () => sites(({ kind }) => kind === 'witness' && isName('witness')),
  ];
  for (const search of searches) {
    const found = search();
    if (found.length > 0) return found;
  }
  return [];
}

function nameOf(target: Target): string {
  if (target.kind === 'server') return `${namesOf(target.view).cluster}/${fullName(target)}`;
  return target.kind === 'site' ? target.site : target.node.node;
}

function unknownName(present: Present, views: readonly View[], name: string, field: string): Result<never> {
  const lower = name.toLowerCase();
  if (lower === 'leader') return refused('noLeader', 'No node leads at the moment; name a node.', { field });
  if (views.some((view) => namesOf(view).name === name))
    return refused('notActive', `${name} has no master; name one of its servers.`, { field });
  const servers = views.flatMap((view) => view.servers.map(({ id }) => id));
  const alike = servers.filter((id) =>
    id.toLowerCase().includes(lower.slice(0, Math.max(3, lower.length - 2))),
  );
  const known = [
    `sites: ${[...present.sites.keys()].join(', ')}`,
    `nodes: ${present.nodes.map(({ node }) => node).join(', ')}`,
    ...(servers.length === 0
      ? []
      : [`servers: ${firstNames(alike.length > 0 ? alike : servers, NAMES_SHOWN)}`]),
  ];
  const message = `No site, node, group or server is called ${name}.`;
  return refused('invalidRequest', message, { field, expected: known.join('; ') });
}

function find(present: Present, views: readonly View[], name: string, field: string): Result<Target> {
  const exact = targetsNamed(present, views, (one) => one === name);
  const lower = name.trim().toLowerCase();
  const found = exact.length > 0 ? exact : targetsNamed(present, views, (one) => one.toLowerCase() === lower);
  const [target] = found;
  if (target === undefined) return unknownName(present, views, name, field);
  if (found.length === 1) return accepted(target);
  const message = `${name} has ${found.length} matches; name one of them in full.`;
  return refused('invalidRequest', message, { field, expected: firstNames(found.map(nameOf), NAMES_SHOWN) });
}

const siteOf = (target: Target): SiteName | null =>
  target.kind === 'site' ? target.site : target.kind === 'node' ? target.node.site : null;

function link(present: Present, views: readonly View[], { target, peer }: Asked): Result<Understood> {
  const all = [...present.sites.values()];
  const expected = `two of ${listText(all.map(({ name }) => name))}`;
  const idcs = all.filter(({ kind }) => kind === 'idc').map(({ name }) => name);
  // If no sites are named and there are exactly two IDCs, the link between those two is meant.
  const names = target === undefined && peer === undefined && idcs.length === 2 ? idcs : [target, peer];
  const ends: SiteName[] = [];
  for (const [at, name] of names.entries()) {
    const field = at === 0 ? 'target' : 'peer';
    const found = name === undefined ? null : find(present, views, name, field);
    if (found?.ok === false) return { ok: false, refusal: { ...found.refusal, expected } };
    const site = found === null ? null : siteOf(found.value);
    if (site === null || ends.includes(site))
      return refused('invalidRequest', 'A link joins two different sites; name both.', { field, expected });
    ends.push(site);
  }
  const [one, other] = ends as [SiteName, SiteName];
  return accepted({
    failure: { kind: 'linkCut', sites: [one, other] },
    text: `the link between ${one} and ${other} is cut`,
    command: commandLine('what-if link', [one, other]),
  });
}

function ofServer(target: Server, how: ServerFailure): Result<Understood> {
  const { view, server } = target;
  const { key, name, cluster } = namesOf(view);
  const isMaster = server === masterIn(view);
  if (how === 'lagging' && isMaster) {
    const expected = view.servers.flatMap(({ id }) => (id === server.id ? [] : [id])).join(', ');
    const message = `${server.id} is the master of ${name}, and only a slave can lag.`;
    return refused('invalidRequest', message, { field: 'target', expected });
  }
  const elsewhere = cluster === DEFAULT_CLUSTER ? '' : `${cluster}/`;
  return accepted({
    failure: { kind: 'server', how, group: key, id: server.id },
    text: `${isMaster ? 'master' : 'slave'} ${server.id} of ${name} ${WORDS[how].said}`,
    command: commandLine(WORDS[how].verb, [`${elsewhere}${fullName(target)}`]),
    isMaster,
  });
}

function ofTarget(present: Present, target: Target, how: ServerFailure): Result<Understood> {
  if (target.kind === 'server') return ofServer(target, how);
  const name = nameOf(target);
  const command = commandLine(WORDS[how].verb, [name]);
  // A node with a full disk exits, and a frozen one is silent, so both count as a lost node.
  if (target.kind === 'node' && how !== 'lagging') {
    const text = `${name === present.leader ? 'the leading node' : 'node'} ${name} ${WORDS[how].said}`;
    return accepted({ failure: { kind: 'nodeLost', node: target.node.node }, text, command });
  }
  if (target.kind === 'site' && how === 'lost') {
    const kind =
      present.sites.get(target.site)?.kind === 'idc' ? 'IDC ' : name === 'witness' ? 'the ' : 'the witness ';
    return accepted({
      failure: { kind: 'siteLost', site: target.site },
      text: `${kind}${name} is lost`,
      command,
    });
  }
  const expected = how === 'lagging' ? 'a slave' : 'a server or a node';
  const message = `${name} is a ${target.kind}, but this failure applies only to ${expected}.`;
  return refused('invalidRequest', message, { field: 'target', expected });
}

export function understand(present: Present, all: readonly View[], asked: Asked): Result<Understood> {
  const { failure, target, peer, cluster } = asked;
  const views = cluster === undefined ? all : all.filter((view) => namesOf(view).cluster === cluster);
  if (failure === 'linkCut') return link(present, views, asked);
  if (peer !== undefined)
    return refused('invalidRequest', 'Only a link has two ends; ask about one failure at a time.', {
      field: 'peer',
    });
  if (failure === 'dnsGone') {
    return target === undefined
      ? accepted({ failure: { kind: 'dnsGone' }, text: 'DNS is gone', command: 'pollux what-if dns' })
      : refused('invalidRequest', 'A DNS failure affects all hosts, so it takes no target.', {
          field: 'target',
        });
  }
  if (target === undefined) {
    const expected = `a server, a group, a node, or one of ${[...present.sites.keys()].join(', ')}`;
    return refused('invalidRequest', 'Say what fails.', { field: 'target', expected });
  }
  const found = find(present, views, target, 'target');
  return found.ok ? ofTarget(present, found.value, failure) : found;
}
