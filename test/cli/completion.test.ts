/** `pollux completion`: a real bash runs the script, and completes lines with it. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { runLine } from './run-against.ts';

/** Calls the function that the script has registered, as readline does. `compopt` works only inside a real completion. */
const DRIVER = `
compopt() { echo "($*)"; }
read -r _ _ completer _ <<< "$(complete -p pollux)"
COMP_LINE=$1 COMP_POINT=\${#1}
"$completer"
printf '%s\\n' "\${COMPREPLY[@]}"
`;

test('bash completes commands, options, choices and file names', async () => {
  const { stdout: script, exit } = await runLine(['completion', 'bash']);
  assert.equal(exit, 0);
  const expected = {
    'pollux s': 'status server service silence secure serve',
    'pollux idc ': 'evacuate return return-rule capacity',
    'pollux group password f': 'finish',
    'pollux --node http://127.0.0.1:7400 --json tier up': 'upgrade',
    'pollux --cluster group top': 'topic',
    'pollux group failover orders --un': '--unsafe',
    'pollux group failover orders --to': '--to --token-file',
    'pollux group failover orders --to ': '',
    'pollux group set orders --on-shortage ': 'block degrade',
    'pollux group set orders --policy=cr': 'cross-idc',
    'pollux alerts --severity c': 'critical',
    'pollux topic near orders s': 'strict',
    'pollux completion ': 'bash zsh fish',
    'pollux serve --config ': '(-o default)',
    'pollux tier restore ': '(-o default)',
  };
  for (const [line, words] of Object.entries(expected)) {
    const offered = execFileSync('bash', ['-s', line], { input: script + DRIVER, encoding: 'utf8' });
    assert.equal(offered.trim().split('\n').join(' '), words, line);
  }
});

test('a script is printed for each shell, whatever the environment says of nodes', async () => {
  for (const shell of ['bash', 'zsh', 'fish']) {
    const { stdout } = await runLine(['completion', shell, '--json'], { env: { POLLUX_NODES: 'no URL' } });
    assert.match(JSON.parse(stdout).script, /'pollux server resync:options'/);
  }
  assert.equal((await runLine(['completion', 'csh'])).exit, 2);
});
