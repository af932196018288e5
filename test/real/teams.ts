/** Teams that share a tier. Each has an application, an owner's token and a consumer group, all with the team's name. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { type Ground, takenByLeader } from '../support/ground.ts';
import { runPollux } from '../support/pollux-process.ts';
import { ELECTION, repeatOn } from '../support/repeat-on.ts';
import { environmentOf } from '../support/tier.ts';

export const tokenOf = (team: string): string => `the-token-of-${team}-in-the-tests-of-grants`;
export const headOf = (name: string) =>
  ({ name, owner: `team-${name}`, contact: `${name}@example.com`, class: 'S4' }) as const;

export async function addTeam({ admin, tier }: Ground, name: string) {
  const token = tokenOf(name);
  await takenByLeader(
    () => admin.call('tokenAdd', { body: { name, token, role: 'owner', scope: [`default/${name}`] } }),
    name,
  );
  const pollux = (...line: readonly string[]) =>
    runPollux(line, { ...environmentOf(tier), POLLUX_TOKEN: token });
  const apply = (declared: object, ...options: readonly string[]) => {
    const file = join(tier.directory, `application-${name}.yaml`);
    writeFileSync(file, stringify({ ...headOf(name), ...declared }));
    return repeatOn([ELECTION], async () => {
      const ended = await pollux('apply', file, ...options);
      if (ended.code !== 0 && ELECTION.pattern.test(ended.stderr)) throw new Error(ended.stderr);
      return ended;
    });
  };
  return { token, pollux, apply };
}
