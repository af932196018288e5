/** The pace of probes, on virtual time and scripted servers. `prober.test.ts` has the probes of real servers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Observation } from '../../src/core/detection/evidence.ts';
import { parseGroupKey, replicaId, siteName } from '../../src/core/primitives/identifiers.ts';
import { failure, type RedisConnection } from '../../src/redis/connections.ts';
import { Prober } from '../../src/redis/prober.ts';
import { VirtualGround } from '../simulation/redis/virtual-ground.ts';

const MASTER = replicaId('m');
const SLAVE = replicaId('s');
const keyOf = (nth: number) => parseGroupKey(`main/orders-${nth}`);

class Scene {
  readonly time = new VirtualGround(1);
  readonly prober: Prober;
  /** The commands and observations of the last `run`. */
  sent: string[] = [];
  seen: Observation[] = [];
  silent: string | null = null;
  bytesPerMs = 0;
  acknowledges = true;
  lagSeconds = 0;
  link: 'up' | 'down' = 'up';
  /** By how much the timers of an overloaded process are late. */
  lateMs = 0;
  readonly #groups: number;

  constructor(groups: number) {
    this.#groups = groups;
    const { time } = this;
    this.prober = new Prober(
      { steeringSecret: 'secret', tls: null, owner: null, probeIntervalMs: 100, probeTimeoutMs: 500 },
      {
        clock: { now: () => ({ monotonicMs: time.nowMs(), wallMs: time.nowMs() }) },
        timers: { after: (delayMs, action) => time.after(delayMs + this.lateMs, action) },
        openConnection: async ({ address }) =>
          address === this.silent
            ? failure('silent', 'no connection')
            : { ok: true, value: this.#connect(address) },
      },
    );
    this.prober.onObservation((observation) => this.seen.push(observation));
    const server = { kind: 'redis', site: siteName('idc-a'), detectionMs: 1_000, watchOnly: true } as const;
    this.prober.watch(
      this.#keys().flatMap((group) =>
        [MASTER, SLAVE].map((replica) => ({ ...server, group, replica, address: replica })),
      ),
    );
  }

  async run(forMs: number): Promise<void> {
    [this.sent, this.seen] = [[], []];
    const endMs = this.time.nowMs() + forMs;
    do await new Promise(setImmediate);
    while (this.time.step(endMs));
  }

  async steady(leads: boolean): Promise<this> {
    const steady = { master: leads ? MASTER : null, detectionMs: 1_000 };
    this.prober.pace(this.#keys().map((group) => ({ group, steady })));
    await this.run(2_010);
    return this;
  }

  count(command: string): number {
    return this.sent.filter((one) => one === command).length;
  }

  #keys() {
    return Array.from({ length: this.#groups }, (_, nth) => keyOf(nth));
  }

  #info(address: string): string {
    const offset = Math.round(this.time.nowMs() * this.bytesPerMs);
    const slave = `slave0:ip=s,port=1,state=online,offset=${this.acknowledges ? offset : 0},lag=${this.lagSeconds}`;
    const role =
      address === MASTER
        ? ['role:master', slave]
        : ['role:slave', `slave_repl_offset:${offset}`, `master_link_status:${this.link}`];
    return ['# Replication', 'run_id:r', 'master_replid:l', ...role, `master_repl_offset:${offset}`, ''].join(
      '\r\n',
    );
  }

  #connect(address: string): RedisConnection {
    return {
      call: (command, timeoutMs) => {
        this.sent.push(`${address} ${command.length > 2 ? 'full' : command.join(' ')}`);
        if (address !== this.silent) return Promise.resolve({ ok: true, value: this.#info(address) });
        return new Promise((resolve) =>
          this.time.after(timeoutMs, () => resolve(failure('silent', 'no answer'))),
        );
      },
      transaction: () => assert.fail('probes use no transaction'),
      isOpen: () => address !== this.silent,
      onLost: () => undefined,
      close: () => undefined,
    };
  }
}

test('a steady group costs a follower one probe a second for each server, and the leader three light ones more', async () => {
  const follower = await new Scene(1).steady(false);
  await follower.run(10_000);
  assert.deepEqual([follower.count('m full'), follower.count('s full'), follower.sent.length], [10, 10, 20]);
  const leader = await new Scene(1).steady(true);
  await leader.run(10_000);
  assert.deepEqual(
    [leader.count('m full'), leader.count('m INFO replication'), leader.seen.length],
    [10, 30, 20],
  );
});

test('a close watch begins with a probe at once, and goes on at the configured interval', async () => {
  const scene = await new Scene(1).steady(false);
  scene.prober.pace([{ group: keyOf(0), steady: null }]);
  await scene.run(950);
  assert.equal(scene.seen.length, 20);
  assert.deepEqual(scene.seen[0]?.pace, { intervalMs: 100, isClose: true });
});

test('a silent master is reported as overdue within a quarter of the detection time, with the flow that it had', async () => {
  for (const [bytesPerMs, withinMs, isFlowing] of [
    [0, 300, false],
    [10, 150, true],
  ] as const) {
    const scene = await new Scene(1).steady(true);
    scene.bytesPerMs = bytesPerMs;
    await scene.run(3_000);
    scene.silent = MASTER;
    await scene.run(withinMs);
    const overdue = scene.seen.find(({ outcome }) => outcome.kind === 'silent' && outcome.host === 'overdue');
    assert.deepEqual([overdue?.ref.replica, overdue?.pace?.isFlowing], [MASTER, isFlowing]);
  }
});

test('slaves are pinged while they owe an acknowledgement, and read at once when their lag changes', async () => {
  const scene = await new Scene(1).steady(true);
  scene.bytesPerMs = 10;
  await scene.run(2_000);
  assert.equal(scene.count('s PING'), 0);
  scene.acknowledges = false;
  await scene.run(300);
  assert.ok(scene.count('s PING') > 0);
  scene.lagSeconds = 2;
  await scene.run(110);
  assert.deepEqual([scene.count('m full'), scene.count('s full')], [1, 1]);
});

test('a start dials 200 servers a second, and more groups in doubt than the budget allows are probed less often', async () => {
  const scene = new Scene(240);
  await scene.run(950);
  assert.equal(scene.seen.filter(({ fresh }) => fresh).length, 200);
  await scene.run(2_000);
  await scene.run(800);
  assert.equal(scene.seen.length, 480);
  assert.deepEqual(scene.seen[0]?.pace, { intervalMs: 800, isClose: true });
});

test('an overloaded node probes groups in doubt less often, and returns to the configured interval afterwards', async () => {
  const scene = new Scene(20);
  scene.lateMs = 50;
  await scene.run(2_000);
  assert.equal(scene.seen.at(-1)?.pace?.intervalMs, 200);
  scene.lateMs = 0;
  await scene.run(2_500);
  assert.equal(scene.seen.at(-1)?.pace?.intervalMs, 100);
});

test('a new leader of a large tier sends light probes at once, and gives them time before they are overdue', async () => {
  const scene = await new Scene(200).steady(false);
  await scene.run(11_000);
  scene.prober.pace([{ group: keyOf(0), steady: { master: MASTER, detectionMs: 1_000 } }]);
  await scene.run(1_000);
  assert.ok(scene.count('m INFO replication') >= 3);
  scene.silent = MASTER;
  await scene.run(400);
  const { outcome } =
    scene.seen.find(({ ref }) => ref.group === keyOf(0)) ?? assert.fail('nothing is overdue');
  assert.deepEqual(outcome, { kind: 'silent', waitedMs: 150, host: 'overdue' });
});

test('at a slow pace, a slave that was attached is probed until its link is up, and then its master', async () => {
  const scene = await new Scene(200).steady(false);
  await scene.run(10_000);
  const probed = (): string[] => scene.seen.flatMap(({ ref }) => (ref.group === keyOf(0) ? ref.replica : []));
  scene.link = 'down';
  scene.prober.changed({ group: keyOf(0), replica: SLAVE }, true);
  await scene.run(150);
  assert.deepEqual(probed(), [SLAVE, SLAVE]);
  scene.link = 'up';
  await scene.run(3_000);
  assert.deepEqual(probed(), [SLAVE, MASTER]);
});
