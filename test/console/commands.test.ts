import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readDuration } from '../../src/cli/option-values.ts';
import { commandsIn, commandsOfAlert, durationWord } from '../../src/console/commands.ts';

describe('command lines', () => {
  it('name durations as the command line reads them', () => {
    for (const durationMs of [1, 1_500, 10_000, 90_000, 3_600_000, 86_400_000])
      assert.equal(readDuration(durationWord(durationMs)), durationMs);
  });
});

it('the alert about an external cluster offers the command that checks that cluster', () => {
  const alert = {
    id: 'alert-1',
    name: 'externalClusterDegraded',
    severity: 'warning',
    subject: { kind: 'group', cluster: 'eu', group: 'kafka-1' },
    cluster: 'eu',
    group: 'kafka-1',
    code: 'unprovable',
    message: 'An address does not answer.',
    sinceWallMs: 0,
  } as const;
  assert.deepEqual(commandsOfAlert(alert, false), ['pollux external-cluster list --cluster eu']);
});

describe("the commands of an owner's alert", () => {
  const commands = (message: string) =>
    commandsOfAlert(
      {
        id: 'alert-1',
        name: 'deadLettersFound',
        severity: 'warning',
        cluster: '(tier)',
        group: 'audit',
        code: 'unprovable',
        message,
        sinceWallMs: 0,
        subject: {
          kind: 'application',
          cluster: 'eu',
          application: 'audit',
          topic: 'payments',
          consumerGroup: 'ledger',
        },
      },
      false,
    );

  it('keep its topic and its consumer group', () => {
    for (const line of [
      'pollux flows payments --consumer-group ledger --cluster eu',
      'pollux topic dead-letters list payments ledger --cluster eu',
    ])
      assert.deepEqual(commands(`See: ${line}`), [line]);
  });

  it('show the application if the message names none', () => {
    assert.deepEqual(commands('It is late.'), ['pollux application show audit --cluster eu']);
  });
});

describe('commands in a sentence', () => {
  it('end where the sentence goes on', () => {
    const cases = {
      'Lift that with pollux automation resume --group orders, or move by hand with pollux group failover orders.':
        ['pollux automation resume --group orders', 'pollux group failover orders'],
      'pollux broker-set elect b.1 --to ID --unsafe makes any of its brokers the master': [
        'pollux broker-set elect b.1 --to ID --unsafe',
      ],
      'Look (pollux history show 1b4f-61) and run `pollux group align orders --plan`.': [
        'pollux history show 1b4f-61',
        'pollux group align orders --plan',
      ],
      'Run pollux group tail show orders, pollux server resync orders orders-1 or pollux idc return idc-a now.':
        ['pollux group tail show orders', 'pollux server resync orders orders-1', 'pollux idc return idc-a'],
      'Remove it: pollux topic retention forget orders': ['pollux topic retention forget orders'],
      'After pollux tier upgrade finish and pollux tier token list comes pollux topic retention orders again.':
        ['pollux tier upgrade finish', 'pollux tier token list', 'pollux topic retention orders'],
      'pollux restores it, pollux returned its users, and another pollux tier has them': [],
    };
    for (const [text, commands] of Object.entries(cases))
      assert.deepEqual(commandsIn(text, ['orders']), commands);
  });

  it('offer nothing that a shell would act on', () => {
    assert.deepEqual(commandsIn('stopped (`pollux status; echo $HOME`)', []), [
      `pollux "status;" echo '$HOME'`,
    ]);
    assert.deepEqual(commandsIn('Run pollux broker-set show a|b now.', ['a|b']), [
      'pollux broker-set show "a|b"',
    ]);
    assert.deepEqual(commandsIn('(`pollux status "$(date)"`)', []), [`pollux status '"$(date)"'`]);
  });

  it('keep the quotes that the node has printed', () => {
    const elect = 'pollux broker-set elect "a|b" --to ID';
    assert.deepEqual(commandsIn(`Move it with ${elect}.`, ['a|b']), [elect]);
    assert.deepEqual(commandsIn(`Run \`${elect}\` now.`, []), [elect]);
  });
});
