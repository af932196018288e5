/** pollux changes nothing on a stranger that holds data, and needs no operator for a server that can prove itself. */
import { keyCountOf, libraryOf } from '../../redis/commands/function-commands.ts';
import type { ServerProcess } from '../../redis/server-process.ts';
import { demand } from '../../world/violation.ts';
import type { BrokerOracle } from './broker-oracle.ts';

/** An operator who attaches a stranger by hand may have given it the group's data. */
const holdsOwnData = ({ writes }: ServerProcess): boolean =>
  writes.some(({ key }) => key === 'of-a-stranger');

export const unknownServersLeftAlone = (): BrokerOracle => ({
  server: {
    userSet(process, _session, user) {
      const { isLent, address } = process.host;
      demand(
        !isLent || !holdsOwnData(process),
        'a stranger is left alone',
        () => `the stranger at ${address} got user ${user}`,
      );
    },
  },
});

/** For a server that has waited for an operator although everything works again. */
export function demandUnproven({ writes, host }: ServerProcess): void {
  demand(
    keyCountOf(writes) > 0 && libraryOf(writes) === '',
    'a server that proves itself is taken back',
    () => `${host.address} is empty or carries the mark, and waits for an operator`,
  );
}
