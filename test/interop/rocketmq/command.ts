/** `npm run -s interop -- rocketmq`: RocketMQ's own brokers, clients and mqadmin at our nodes, or at its stock tier. */
import { parseArgs } from 'node:util';
import { whyNoSites } from '../../support/sites.ts';
import type { InteropCommand, Outcome, Progress } from '../outcome.ts';
import { keepAnswers } from './answers.ts';
import { findJars } from './jars.ts';
import { startPolluxTier } from './pollux-tier.ts';
import { tableOf } from './results.ts';
import { printedLines } from './rows/mqadmin.ts';
import { CI_ROWS, chosenRows, ROWS } from './rows.ts';
import { CONTROLLERS, startPlannedStockTier, startStockTier } from './stock-tier.ts';
import { tryRows } from './try-rows.ts';

const MOST_LANES = 4;

const USAGE = `usage: npm run -s interop -- rocketmq [OPTIONS]
  --only ROW         rows with this in their name, and what they need (may be repeated):
                     ${ROWS.map(({ name }) => name).join(', ')}
  --except ROW       without the rows that have this in their name (may be repeated)
  --ci               the rows of 'deploy/test.sh --all':
                     ${CI_ROWS.join(', ')}
  --not-ci           the other rows
  --lanes N          so many of the small grounds at a time (default 1); the large ones run alone
  --stock            at stock name servers and controllers instead of our nodes
  --controller KIND  of a stock tier: ${CONTROLLERS.join(' or ')}
  --keep             what brokers and nodes wrote stays on this machine
  --json             one object as the last line
  --record           with --stock: write what mqadmin prints there into the fixture stock-answers.json
`;

function parseCall(parameters: readonly string[]) {
  const { values } = parseArgs({
    args: [...parameters],
    options: {
      only: { type: 'string', multiple: true, default: [] },
      except: { type: 'string', multiple: true, default: [] },
      stock: { type: 'boolean', default: false },
      real: { type: 'boolean', default: false },
      controller: { type: 'string', default: CONTROLLERS[0] },
      ci: { type: 'boolean', default: false },
      'not-ci': { type: 'boolean', default: false },
      lanes: { type: 'string', default: '1' },
      keep: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      record: { type: 'boolean', default: false },
    },
  });
  const controller = CONTROLLERS.find((kind) => kind === values.controller);
  if (controller === undefined) throw new Error(`there is no controller ${values.controller}`);
  for (const name of [...values.only, ...values.except])
    if (!ROWS.some((row) => row.name.includes(name))) throw new Error(`there is no row ${name}`);
  if (values.ci && values['not-ci']) throw new Error('--ci and --not-ci exclude each other');
  const stock = values.stock || values.real;
  if (values.record && !stock) throw new Error('--record needs --stock');
  const share = values.ci ? 'ci' : values['not-ci'] ? 'notCi' : 'all';
  const lanes = Number(values.lanes);
  if (!(Number.isInteger(lanes) && lanes >= 1 && lanes <= MOST_LANES))
    throw new Error(`--lanes takes 1 to ${MOST_LANES}`);
  return { ...values, stock, controller, share, lanes } as const;
}

async function run(parameters: readonly string[], progress: Progress): Promise<Outcome> {
  const startedMs = performance.now();
  let call: ReturnType<typeof parseCall>;
  try {
    call = parseCall(parameters);
  } catch (error) {
    return { kind: 'usage', problem: error instanceof Error ? error.message : String(error) };
  }
  const why = await whyNoSites();
  if (why !== null) return { kind: 'impossible', why: [why] };
  const jars = await findJars(progress);
  if ('why' in jars) return { kind: 'impossible', why: [jars.why] };
  const { tier, rows } = await tryRows(
    chosenRows({ ...call, tier: call.stock ? 'stock' : 'pollux' }),
    jars,
    call.stock
      ? (sites, directory, plan) =>
          plan === undefined
            ? startStockTier(sites, jars, directory, call.controller)
            : startPlannedStockTier(sites, jars, directory, call.controller, plan)
      : startPolluxTier,
    progress,
    { keep: call.keep, lanes: call.lanes },
  );
  if (!call.json) process.stdout.write(`${tableOf(rows)}\n`);
  const green = rows.filter(({ verdict }) => verdict === 'green').length;
  const tookS = Math.round((performance.now() - startedMs) / 1_000);
  process.stderr.write(`${green} of ${rows.length} green, ${tookS} s\n`);
  if (call.record) keepAnswers(printedLines);
  if (call.json) process.stdout.write(`${JSON.stringify({ tier, rows, green, of: rows.length, tookS })}\n`);
  // A stock tier is judged by its makers: what it does not do is only shown.
  return { kind: rows.length > 0 && (call.stock || green === rows.length) ? 'green' : 'red' };
}

export const ROCKETMQ_INTEROP: InteropCommand = { usage: USAGE, run };
