/** The votes and the cost of the comparison of replicas. All rows are long. */
import { whyNoFormer } from '../../../real/former-build.ts';
import { leftOutIf } from '../../../support/left-out.ts';
import { long } from '../../../support/long.ts';
import { buildFormerJar } from '../former-jar.ts';
import type { GroundPlanner } from '../ground.ts';
import { testRows } from '../row-tests.ts';
import { PROMPT_EXPIRY } from './losses/positions.ts';
import { rowsOn, setPlan } from './losses/stage.ts';
import { FORMER_JAR, NEW_DISK, VOTES_OF_THREE } from './losses/votes.ts';

/** The commit of 0.6.0. */
const RELEASE_WITHOUT_VOTES = '858cb532';
const IDCS = ['idc-a', 'idc-a', 'idc-b'] as const;

const three: GroundPlanner = () => setPlan(() => ({}), { idcs: IDCS });
const expiringPair: GroundPlanner = () => setPlan(() => PROMPT_EXPIRY);
const formerThree: GroundPlanner = async () =>
  setPlan(() => ({}), { idcs: IDCS, formerJar: await buildFormerJar(RELEASE_WITHOUT_VOTES) });

testRows(
  [
    // A row that compares times needs the processors for itself.
    ...rowsOn(three, VOTES_OF_THREE).map((row) => ({ ...row, alone: true })),
    ...rowsOn(expiringPair, [NEW_DISK]),
    ...rowsOn(formerThree, [FORMER_JAR]),
  ],
  ({ name }) => ({
    ...(name === FORMER_JAR.name && leftOutIf(whyNoFormer(RELEASE_WITHOUT_VOTES))),
    ...long('rocketmq'),
  }),
);
