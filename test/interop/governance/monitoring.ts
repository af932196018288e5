/** A real Prometheus and Alertmanager on the files of `deploy/observe`. Only addresses and the list of teams are replaced. */
import { once } from 'node:events';
import { copyFileSync, existsSync, openSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { parseDocument } from 'yaml';
import { z } from 'zod';
import { eventually } from '../../support/eventually.ts';
import { repositoryRoot } from '../../support/repository.ts';
import type { Host } from '../../support/sites.ts';
import type { Tier } from '../../support/tier.ts';
import type { Receiver } from './receiver.ts';

/** Alertmanager's receiver of everything that has no owner. */
export const OPERATORS = 'operators';
const PORTS = { prometheus: 9_090, alertmanager: 9_093 } as const;

export type Programs = { readonly prometheus: string; readonly alertmanager: string };

const shipped = (file: string): string => join(repositoryRoot, 'deploy/observe', file);

const onPath = (...names: readonly string[]): string | undefined =>
  (process.env['PATH'] ?? '')
    .split(delimiter)
    .flatMap((directory) => names.map((name) => join(directory, name)))
    .find((file) => existsSync(file));

/** The programs, or what is missing. */
export function findPrograms(): Programs | { readonly why: string } {
  const prometheus = onPath('prometheus');
  const alertmanager = onPath('prometheus-alertmanager', 'alertmanager');
  if (prometheus === undefined) return { why: "there is no prometheus (Debian's package: prometheus)" };
  if (alertmanager === undefined)
    return { why: "there is no Alertmanager (Debian's package: prometheus-alertmanager)" };
  return { prometheus, alertmanager };
}

type Place = {
  readonly host: Host;
  readonly directory: string;
  readonly tier: Tier;
  readonly receiver: Receiver;
};

function writeFiles({ directory, tier, receiver }: Place, teams: readonly string[]): void {
  const rewrite = (
    file: string,
    ...changes: readonly [path: (string | number)[], value: unknown][]
  ): void => {
    const document = parseDocument(readFileSync(shipped(file), 'utf8'));
    for (const [path, value] of changes) document.setIn(path, value);
    writeFileSync(join(directory, file), document.toString());
  };
  for (const file of ['alerts.yml', 'forecasts.yml']) copyFileSync(shipped(file), join(directory, file));
  const targets = tier.nodes.map(({ name, httpUrl }) => ({
    targets: [new URL(httpUrl).host],
    labels: { instance: name },
  }));
  rewrite('prometheus.yml', [['scrape_configs', 0, 'static_configs'], targets]);
  const routes = teams.map((team) => ({ matchers: [`owner="${team}"`], receiver: team }));
  const receivers = [OPERATORS, ...teams].map((name) => ({
    name,
    webhook_configs: [{ url: receiver.urlOf('alertmanager', name) }],
  }));
  rewrite('alertmanager.yml', [['route', 'routes', 0, 'routes'], routes], [['receivers'], receivers]);
}

/**
 * Debian's Alertmanager reads its templates from a fixed path under /usr/share. If its package was only unpacked, the
 * program runs in a mount namespace of its own, in which the package's folder stands at that path. The PATH may have
 * only a link to the program, so the folder is looked for beside the link's target.
 */
function commandOf(program: string): readonly string[] {
  const share = join(dirname(realpathSync(program)), '../share');
  if (share === '/usr/share' || !existsSync(join(share, 'prometheus/alertmanager'))) return [program];
  return ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /usr/share && exec "$@"', share, program];
}

const vectorSchema = z.object({ data: z.object({ result: z.array(z.unknown()) }) });

/** Returns once Prometheus scrapes every node. Both programs end with their host. */
export async function startMonitoring(
  programs: Programs,
  place: Place,
  teams: readonly string[],
): Promise<void> {
  const { host, directory, tier } = place;
  writeFiles(place, teams);
  /** Resolves with the program's log if the program ends. */
  const start = async (name: keyof Programs, ...options: readonly string[]): Promise<string> => {
    const logFile = join(directory, `${name}.log`);
    const log = openSync(logFile, 'w');
    const line = [
      ...commandOf(programs[name]),
      `--config.file=${name}.yml`,
      `--web.listen-address=:${PORTS[name]}`,
      ...options,
    ];
    await once(host.spawn(line, { cwd: directory, stdio: ['ignore', log, log] }), 'exit');
    return `${programs[name]} has ended:\n${readFileSync(logFile, 'utf8')}`;
  };
  const ends = [
    start('alertmanager', '--storage.path=alertmanager-data', '--cluster.listen-address='),
    start('prometheus', '--storage.tsdb.path=prometheus-data'),
  ];
  const get = (name: keyof Programs, path: string) => fetch(`http://${host.address}:${PORTS[name]}${path}`);
  const untilReady = async (): Promise<void> => {
    await eventually('Alertmanager is ready', async () => (await get('alertmanager', '/-/ready')).ok);
    await eventually('Prometheus scrapes every node', async () => {
      const answer = await get('prometheus', `/api/v1/query?query=${encodeURIComponent('up == 1')}`);
      return vectorSchema.parse(await answer.json()).data.result.length === tier.nodes.length;
    });
  };
  const failure = await Promise.race([untilReady(), ...ends]);
  if (failure !== undefined) throw new Error(failure);
}
