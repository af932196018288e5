/** A pod in the witness's zone that runs `client.mjs`, and the judgement of what it has read back. */
import assert from 'node:assert/strict';
import { readText } from '../manual/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { IMAGES } from './cluster/images.ts';
import { ZONE_LABEL } from './cluster/machine.ts';
import { printed } from './guide.ts';
import type { Installation } from './installation.ts';

/** In this folder of the image, the client finds ioredis. */
const CLIENT_FOLDER = '/usr/local/lib/node_modules/pollux/client';
/** So many further acknowledgements show that writes flow. */
const FRESH_WRITES = 5;

type Totals = { acknowledged: number; failed: number; readBack: number; lost: number; lastError: string };
type TrafficOptions = {
  readonly name?: string;
  readonly hasTls?: boolean;
  readonly env?: Record<string, string>;
};

function objectsOf({ name = 'shop', hasTls = false, env = {} }: TrafficOptions): object[] {
  const metadata = { name, namespace: 'pollux' };
  const connection = printed('Connect a client', 1, hasTls ? { '// enableTLS': 'enableTLS' } : {});
  const data = { 'connection.mjs': connection, 'client.mjs': readText('test/kubernetes/client.mjs') };
  const container = {
    name: 'client',
    image: IMAGES.pollux,
    command: ['node', `${CLIENT_FOLDER}/client.mjs`],
    env: Object.entries(env).map(([variable, value]) => ({ name: variable, value })),
    resources: { requests: { cpu: '200m', memory: '128Mi' } },
    volumeMounts: [
      { name: 'code', mountPath: CLIENT_FOLDER },
      { name: 'secrets', mountPath: '/etc/shop' },
    ],
  };
  const spec = {
    // A client that has ended must not begin again with empty totals.
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 0,
    nodeSelector: { [ZONE_LABEL]: 'w' },
    tolerations: [{ operator: 'Exists' }],
    containers: [container],
    volumes: [
      { name: 'code', configMap: { name } },
      { name: 'secrets', secret: { secretName: 'shop' } },
    ],
  };
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    { apiVersion: 'v1', kind: 'Pod', metadata, spec },
  ];
}

export class Traffic {
  readonly #installation: Installation;
  readonly #pod: string;

  private constructor(installation: Installation, pod: string) {
    this.#installation = installation;
    this.#pod = pod;
  }

  /** Returns once writes flow. The first client of an installation makes the Secret, as the guide says. */
  static async start(installation: Installation, options: TrafficOptions = {}): Promise<Traffic> {
    if (options.name === undefined) await installation.run(printed('Connect a client', 0));
    await installation.cluster.apply(...objectsOf(options));
    const traffic = new Traffic(installation, options.name ?? 'shop');
    await eventually('the client runs', () => traffic.totals());
    await traffic.assertWritesFlow();
    return traffic;
  }

  async totals(): Promise<Totals> {
    // The log also has the errors that the guide's configuration prints.
    const lines = (await this.#installation.kubectl(`logs ${this.#pod}`)).split('\n');
    const last = lines.findLast((line) => line.startsWith('{"acknowledged"'));
    return JSON.parse(last ?? assert.fail(lines.join('\n')));
  }

  /** Waits until further writes are acknowledged and read back, and fails if an acknowledged write was ever missing. */
  async assertWritesFlow(): Promise<Totals> {
    const wanted = (await this.totals()).acknowledged + FRESH_WRITES;
    const totals = await eventually('further writes are read back', async () => {
      const now = await this.totals();
      return now.readBack >= wanted ? now : assert.fail(JSON.stringify(now));
    });
    assert.equal(totals.lost, 0, 'acknowledged writes were lost');
    return totals;
  }
}
