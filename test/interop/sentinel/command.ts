/** `npm run -s interop -- sentinel`: unmodified Redis clients at the Sentinel listener while faults are tried. */
import { parseArgs } from 'node:util';
import { whyNoSites } from '../../support/sites.ts';
import type { InteropCommand, Outcome, Progress } from '../outcome.ts';
import { CLIENTS } from './clients.ts';
import { FAULTS } from './faults.ts';
import { prepareNodeGround } from './node-ground.ts';
import { prepareSentinelGround } from './sentinel-ground.ts';
import { tableOf } from './table.ts';
import { tryClients } from './try-clients.ts';

/** A connection that breaks, a move that may lose nothing, and a master and a node that fall silent. */
const CI_FAULTS: readonly string[] = ['kill', 'switchover'];
const OTHER_FAULTS = FAULTS.map(({ name }) => name).filter((name) => !CI_FAULTS.includes(name));

const USAGE = `usage: npm run -s interop -- sentinel [OPTIONS]
  --only CLIENT  this one (may be repeated): ${CLIENTS.map(({ name }) => name).join(', ')}
  --fault NAME   this one (may be repeated): ${FAULTS.map(({ name }) => name).join(', ')}
  --ci           the faults of 'deploy/test.sh --all': ${CI_FAULTS.join(', ')}
  --not-ci       the other faults
  --real         at real Sentinels instead of our nodes: nothing is judged, for it is not ours
  --json         one object as the last line
`;

function parseCall(parameters: readonly string[]) {
  const { values } = parseArgs({
    args: [...parameters],
    options: {
      only: { type: 'string', multiple: true, default: [] },
      fault: { type: 'string', multiple: true, default: [] },
      ci: { type: 'boolean', default: false },
      'not-ci': { type: 'boolean', default: false },
      real: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  for (const name of values.only)
    if (!CLIENTS.some((client) => client.name === name)) throw new Error(`there is no client ${name}`);
  const fault = [...values.fault, ...(values.ci ? CI_FAULTS : []), ...(values['not-ci'] ? OTHER_FAULTS : [])];
  for (const name of fault)
    if (!FAULTS.some((known) => known.name === name)) throw new Error(`there is no fault ${name}`);
  return { ...values, fault };
}

async function run(parameters: readonly string[], progress: Progress): Promise<Outcome> {
  const startedMs = performance.now();
  let values: ReturnType<typeof parseCall>;
  try {
    values = parseCall(parameters);
  } catch (error) {
    return { kind: 'usage', problem: error instanceof Error ? error.message : String(error) };
  }
  const why = await whyNoSites();
  if (why !== null) return { kind: 'impossible', why: [why] };
  const clients = CLIENTS.filter(({ name }) => values.only.length === 0 || values.only.includes(name));
  const listeners = values.real ? 'Sentinels' : 'nodes';
  const prepare = values.real ? prepareSentinelGround : prepareNodeGround;
  const rows = await tryClients(clients, values.fault, prepare, progress);
  const cells = rows.flatMap((row) => row.cells);
  const green = cells.filter(({ verdict }) => verdict === 'green').length;
  const tookS = Math.round((performance.now() - startedMs) / 1_000);
  if (!values.json) process.stdout.write(`${tableOf(rows, listeners)}\n`);
  for (const { client, fault, wrong } of cells)
    for (const sentence of wrong) process.stderr.write(`${client}, ${fault}: ${sentence}\n`);
  process.stderr.write(`${green} of ${cells.length} green, ${tookS} s\n`);
  if (values.json) {
    const shown = rows.map(({ client, found, cells: tried }) => ({
      client: client.name,
      found,
      cells: tried,
    }));
    process.stdout.write(`${JSON.stringify({ listeners, rows: shown, green, of: cells.length, tookS })}\n`);
  }
  if (cells.length === 0 || (green < cells.length && !values.real)) return { kind: 'red' };
  const absent = rows.flatMap(({ client, found }) =>
    found.kind === 'missing' ? [`${client.name}, because ${found.why}`] : [],
  );
  return absent.length === 0 ? { kind: 'green' } : { kind: 'impossible', why: absent };
}

export const SENTINEL_INTEROP: InteropCommand = { usage: USAGE, run };
