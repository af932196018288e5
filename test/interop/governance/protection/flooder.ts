/** A process with one producer that sends as fast as it may. Parameters: the nodes and the topic. It ends with its input. */
import { Producer } from '../../../../src/sdk/index.ts';

const LANES = 64;
const [nodes = '', topic = ''] = process.argv.slice(2);
const producer = new Producer({ nodes: nodes.split(','), idc: 'idc-a', onEvent: () => undefined });

async function lane(): Promise<void> {
  for (;;) {
    const outcome = await producer.send(topic, { body: 'an order' });
    if (outcome.kind !== 'acknowledged') process.stdout.write(`${JSON.stringify(outcome)}\n`);
  }
}

// The parent's first line starts the traffic, so that loading the modules is no part of what it measures.
process.stdin.once('data', () => void Promise.all(Array.from({ length: LANES }, lane)));
process.stdin.once('end', () => process.exit(0));
process.stdout.write('ready\n');
