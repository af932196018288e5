/** `npm run -s interop -- governance`: alerts to owners, the search for messages, rate limits and services. */
import { parseArgs } from 'node:util';
import { whyNoSites } from '../../support/sites.ts';
import type { InteropCommand, Outcome, Progress } from '../outcome.ts';
import { findJars } from '../rocketmq/jars.ts';
import { tryAlarms } from './alarms.ts';
import { KINDS } from './brokers.ts';
import { type Ground, withGround } from './ground.ts';
import { findPrograms } from './monitoring.ts';
import { PROTECTIONS, tryProtections } from './protection/run.ts';
import { LEAST_QUIET_MINUTES, tryQuiet } from './quiet.ts';
import { type Results, textOf } from './results.ts';

const QUIET_MINUTES = 20;
const PARTS = ['alerts', ...PROTECTIONS] as const;

const USAGE = `usage: npm run -s interop -- governance [OPTIONS]
  --only KIND        ${KINDS.join(' or ')}
  --part PART        ${PARTS.join(', ')}; may be repeated
  --ci               the short version of 'deploy/test.sh --all'
  --quiet [MINUTES]  instead of the cases: ordinary traffic that must raise no alert (default ${QUIET_MINUTES})
  --keep             the applications' files and all logs stay on this machine
  --json             one object as the last line
`;

function parseCall(parameters: readonly string[]) {
  const flag = { type: 'boolean', default: false } as const;
  const { values, positionals } = parseArgs({
    args: [...parameters],
    allowPositionals: true,
    options: {
      only: { type: 'string' },
      part: { type: 'string', multiple: true },
      ci: flag,
      quiet: flag,
      keep: flag,
      json: flag,
    },
  });
  const kinds = KINDS.filter((kind) => kind === (values.only ?? kind));
  if (kinds.length === 0) throw new Error(`--only takes ${KINDS.join(' or ')}`);
  const named: readonly string[] = values.part ?? (values.quiet ? ['alerts'] : PARTS);
  const parts = PARTS.filter((part) => named.includes(part));
  if (parts.length < new Set(named).size) throw new Error(`--part takes ${PARTS.join(', ')}`);
  if (values.ci && values.quiet) throw new Error('--ci and --quiet exclude each other');
  if (positionals.length > (values.quiet ? 1 : 0))
    throw new Error(`unexpected argument ${positionals.at(-1)}`);
  const minutes = Number(positionals[0] ?? QUIET_MINUTES);
  if (!(Number.isFinite(minutes) && minutes >= LEAST_QUIET_MINUTES))
    throw new Error(`--quiet takes at least ${LEAST_QUIET_MINUTES} minutes`);
  return { ...values, kinds, parts, minutes };
}

async function run(parameters: readonly string[], progress: Progress): Promise<Outcome> {
  const startedMs = performance.now();
  let call: ReturnType<typeof parseCall>;
  try {
    call = parseCall(parameters);
  } catch (error) {
    return { kind: 'usage', problem: error instanceof Error ? error.message : String(error) };
  }
  const programs = call.parts.includes('alerts') ? findPrograms() : null;
  if (programs !== null && 'why' in programs) return { kind: 'impossible', why: [programs.why] };
  const why = await whyNoSites();
  if (why !== null) return { kind: 'impossible', why: [why] };
  const jars = call.kinds.includes('rocketmq') ? await findJars(progress) : null;
  if (jars !== null && 'why' in jars) return { kind: 'impossible', why: [jars.why] };
  const hasStreams = call.kinds.includes('streams');
  const protections = PROTECTIONS.filter((part) => call.parts.includes(part));
  const works: ((ground: Ground) => Promise<Results>)[] = [];
  if (programs !== null)
    works.push((ground) =>
      call.quiet ? tryQuiet(ground, call.minutes, progress) : tryAlarms(ground, call.ci, progress),
    );
  if (protections.length > 0) works.push((ground) => tryProtections(ground, protections, call.ci, progress));
  const found: Results[] = [];
  // The short version saves the time of a second set-up, and that of RocketMQ's slave.
  for (const together of call.ci ? [works] : works.map((work) => [work])) {
    const isAlarms = programs !== null && !call.quiet && found.length === 0;
    const options = { hasStreams, jars, programs, hasFailover: !call.ci && !isAlarms, keep: call.keep };
    await withGround(options, progress, async (ground) => {
      for (const work of together) found.push(await work(ground));
    });
  }
  const results = { rows: found.flatMap(({ rows }) => rows), checks: found.flatMap(({ checks }) => checks) };
  const all = [...results.rows, ...results.checks];
  const green = all.filter(({ wrong }) => wrong.length === 0).length;
  const tookS = Math.round((performance.now() - startedMs) / 1_000);
  process.stdout.write(
    `${call.json ? JSON.stringify({ ...results, green, of: all.length, tookS }) : textOf(results)}\n`,
  );
  process.stderr.write(`${green} of ${all.length} green, ${tookS} s\n`);
  return { kind: green === all.length ? 'green' : 'red' };
}

export const GOVERNANCE_INTEROP: InteropCommand = { usage: USAGE, run };
