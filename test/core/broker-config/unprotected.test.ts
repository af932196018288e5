/** What the plug-in refuses is also named by the check of a file, and both have the same lists. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { advisedLines, type SetUp } from '../../../src/core/broker-config/advised.ts';
import { checkFile } from '../../../src/core/broker-config/check-file.ts';
import {
  NEEDED_DEFAULTS,
  TIERED_STORE,
  UNPROTECTED_KINDS,
} from '../../../src/core/broker-config/unprotected.ts';
import { repositoryRoot } from '../../support/repository.ts';

const SET_UP: SetUp = {
  release: 551,
  hasPlugIn: true,
  brokersByIdc: [2, 1],
  onShortage: 'degrade',
  nodes: ['a:1', 'b:1', 'c:1'],
};

const javaSource = (path: string): string =>
  readFileSync(join(repositoryRoot, 'src/plug-in/pollux/rocketmq', path), 'utf8');

function findingsWith(line: string, setUp = SET_UP): string[] {
  const advised = [...advisedLines(setUp)].map(([name, value]) => `${name}=${value}`);
  const findings = checkFile(Buffer.from([...advised, line].join('\n')), setUp);
  return findings.map(({ level, text, setting }) => `${level}: ${text} ${setting?.cost}`);
}

test('the plug-in refuses exactly the settings and the kinds of topics that the nodes name', () => {
  const settings = javaSource('release/UnprotectedSettings.java');
  assert.deepEqual(
    [...settings.matchAll(/NEEDED_DEFAULTS\.put\("(\w+)", "(\w+)"\)/g)]
      .map(([, name, value]) => `${name}=${value}`)
      .sort(),
    NEEDED_DEFAULTS.map(({ name, value }) => `${name}=${value}`).sort(),
  );
  assert.ok(settings.includes(`TIERED_STORE = "${TIERED_STORE}"`));
  const kinds = UNPROTECTED_KINDS.map((kind) => `"${kind}"`).join(', ');
  assert.ok(javaSource('metadata/UnprotectedTopics.java').includes(`KINDS = Arrays.asList(${kinds});`));
});

test('the check of a file names each such setting, but only for a broker with the plug-in', () => {
  for (const { name, value } of NEEDED_DEFAULTS) {
    const line = `${name}=${value === false ? 'true' : 'other'}`;
    assert.match(findingsWith(line).join('\n'), new RegExp(`^problem: ${name} is .* does not start\\..*$`));
    assert.deepEqual(findingsWith(line, { ...SET_UP, hasPlugIn: false }), []);
  }
  assert.match(findingsWith('timerRocksDBEnable=true').join(), /let those timers fall due before/);
});

test('the correction of the plug-ins removes tiered storage, and keeps the others', () => {
  assert.match(
    findingsWith(
      `messageStorePlugIn=pollux.rocketmq.LosslessPlugIn,${TIERED_STORE},com.example.Audit`,
    ).join(),
    /^problem: .* Set it to pollux\.rocketmq\.LosslessPlugIn,com\.example\.Audit\. .*tiered storage/,
  );
});
