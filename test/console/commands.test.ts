import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { readDuration } from '../../src/cli/option-values.ts';
import { commandLine, commandsIn, durationWord, shellWord } from '../../src/console/commands.ts';

describe('command lines', () => {
  it('give a real shell every text as it is', () => {
    const drawn = fc.sample(fc.string({ unit: 'grapheme-ascii' }), { seed: 1, numRuns: 300 });
    const texts = [...drawn, "it's", '~', '#1', '$HOME', 'a  b', 'grüß 你', ''];
    const printed = execFileSync('/bin/sh', ['-c', `printf '%s\\0' ${texts.map(shellWord).join(' ')}`], {
      encoding: 'utf8',
    });
    assert.deepEqual(printed.split('\0').slice(0, -1), texts);
  });

  it('leave out what is not set, and keep what begins with a hyphen from being an option', () => {
    assert.equal(
      commandLine('acknowledge', ['a'], { note: '', cluster: 'default', stay: false }),
      'pollux acknowledge a',
    );
    assert.equal(
      commandLine('acknowledge', ['-a'], { note: '-x y', cluster: 'c' }),
      "pollux acknowledge --note='-x y' --cluster c -- -a",
    );
  });

  it('name durations as the command line reads them', () => {
    for (const durationMs of [1, 1_500, 10_000, 90_000, 3_600_000, 86_400_000])
      assert.equal(readDuration(durationWord(durationMs)), durationMs);
  });
});

describe('commands in a sentence', () => {
  it('end where the sentence goes on', () => {
    const cases = {
      'Lift that with pollux stop-automatic --resume --group orders, or move by hand with pollux failover orders.':
        ['pollux stop-automatic --resume --group orders', 'pollux failover orders'],
      'pollux broker-set elect b.1 --to ID --unsafe makes any of its brokers the master': [
        'pollux broker-set elect b.1 --to ID --unsafe',
      ],
      'Look (pollux history show 1b4f-61) and run `pollux group align orders --plan`.': [
        'pollux history show 1b4f-61',
        'pollux group align orders --plan',
      ],
      'pollux restores it, and pollux returned its users': [],
    };
    for (const [text, commands] of Object.entries(cases))
      assert.deepEqual(commandsIn(text, ['orders']), commands);
  });

  it('offer nothing that a shell would act on', () => {
    assert.deepEqual(commandsIn('stopped (`pollux status; echo $HOME`)', []), [
      "pollux 'status;' echo '$HOME'",
    ]);
    assert.deepEqual(commandsIn('Run pollux broker-set show a|b now.', ['a|b']), [
      "pollux broker-set show 'a|b'",
    ]);
  });
});
