import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type GroupTier, KEY } from './adopted-group.ts';
import { B1, M } from './fake-servers.ts';
import { recordedGroup } from './recorded-group.ts';

const SWITCHOVER = { type: 'switchover', group: KEY, to: B1, planOnly: false, by: 'eve' } as const;
const WORKER = { id: 7, address: 'worker:4000', takesData: true };

/** Asks for the move. The function that it returns waits for the answer. */
function begin(tier: GroupTier): () => string {
  const asked = tier.tier.request(tier.leader, SWITCHOVER);
  return () => {
    tier.until(() => tier.tier.reply(asked) !== null, 'answered');
    const reply = tier.tier.reply(asked);
    return reply?.ok === false ? reply.refusal.message : 'moved';
  };
}

const wasHeld = (tier: GroupTier): boolean => tier.servers.done.includes('m pauseWrites');

function waitsFor(tier: GroupTier): string | undefined {
  const plan = tier.ask({ ...SWITCHOVER, planOnly: true });
  return plan.ok && plan.value.kind === 'movePlan' ? plan.value.waitsFor : undefined;
}

test('no write is held for a slave that makes no progress, and the plan says what the move waits for', () => {
  const { tier } = recordedGroup();
  tier.servers.of(B1).lags = true;
  tier.servers.write();
  const answer = begin(tier);
  tier.tier.run(1_000);
  assert.equal(waitsFor(tier), 'b1 is 10 bytes behind; writes go on');
  assert.match(answer(), /given up and writes go on: b1 is 10 bytes behind after 6000 ms/);
  assert.equal(wasHeld(tier), false);
});

test('a slave on a slow line is waited for, and writes are held for its last bytes only', () => {
  const { tier } = recordedGroup();
  const master = tier.servers.of(M);
  const slave = tier.servers.of(B1);
  slave.lags = true;
  tier.servers.write(3_000n);
  const answer = begin(tier);
  let heldMs = 0;
  for (; slave.offset < master.offset; slave.offset += 20n) {
    tier.tier.run(20);
    if (master.paused) heldMs += 20;
  }
  assert.equal(answer(), 'moved');
  assert.ok(heldMs <= 120, `held for ${heldMs} ms`);
});

test('a slave that always trails by 300 ms takes over all the same', () => {
  const { tier } = recordedGroup();
  const master = tier.servers.of(M);
  const slave = tier.servers.of(B1);
  slave.lags = true;
  tier.servers.write(300n);
  const answer = begin(tier);
  for (let turn = 0; turn < 400 && slave.offset < master.offset; turn += 1) {
    tier.servers.write(20n);
    slave.offset += 20n;
    tier.tier.run(20);
  }
  assert.equal(answer(), 'moved');
});

test('a long reply is waited for, first with writes going on and then with writes held', () => {
  const { tier } = recordedGroup();
  const { programs } = tier.servers.of(M);
  programs.receivers = [WORKER];
  const answer = begin(tier);
  tier.tier.run(2_000);
  assert.equal(waitsFor(tier), 'm is still sending replies to the program at worker:4000; writes go on');
  tier.until(() => wasHeld(tier), 'held');
  tier.tier.run(800);
  assert.equal(tier.phase(), 'active 1');
  programs.receivers = [{ ...WORKER, id: 8 }];
  assert.equal(answer(), 'moved', 'a reply that began during the hold has taken nothing');
});

test('a job that does not leave in time ends the move; a reply that can be asked for again does not', () => {
  const { tier } = recordedGroup();
  tier.servers.of(M).programs.receivers = [WORKER];
  assert.match(begin(tier)(), /given up.*worker:4000/);
  tier.until(() => !tier.servers.of(M).paused, 'writes go on', 100);
  tier.servers.of(M).programs.receivers = [{ ...WORKER, takesData: false }];
  assert.equal(begin(tier)(), 'moved');
});

for (const state of ['down', 'hung'] as const) {
  test(`writes go on at once when the slave is ${state} during the hold`, () => {
    const { tier } = recordedGroup();
    tier.lagAtHold(B1);
    const answer = begin(tier);
    tier.until(() => wasHeld(tier), 'held');
    tier.servers.of(B1).state = state;
    tier.until(() => !tier.servers.of(M).paused, 'writes go on', state === 'down' ? 150 : 500);
    assert.match(answer(), /given up/);
  });
}

test('the order to let writes go is repeated until the master confirms it', () => {
  const { tier } = recordedGroup();
  const master = tier.servers.of(M);
  master.answers.set('resumeWrites', { kind: 'failed', reason: 'unreachable', detail: 'lost' });
  tier.lagAtHold(B1);
  assert.match(begin(tier)(), /given up/);
  tier.tier.run(50);
  master.answers.clear();
  tier.until(() => !master.paused, 'writes go on', 300);
});

for (const [state, moment] of [
  ['down', 'm revoke'],
  ['down', 'b1 revoke'],
  ['down', 'b1 promote'],
  ['hung', 'm revoke'],
  ['hung', 'b1 revoke'],
] as const) {
  test(`the slave is ${state} after '${moment}': the group goes on without it within the detection time`, () => {
    const { tier } = recordedGroup();
    const slave = tier.servers.of(B1);
    tier.control = (request, node) => {
      const outcome = tier.servers.control(request, node);
      if (`${request.target.replica} ${request.action.kind}` === moment) slave.state = state;
      return outcome;
    };
    begin(tier);
    tier.until(() => slave.state === state, 'struck');
    tier.until(() => tier.group.epoch > 1 && tier.group.master !== B1, 'another master', 700);
    tier.tier.run(300);
    assert.equal(tier.members.includes(B1), false);
  });
}
