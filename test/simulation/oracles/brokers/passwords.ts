/** No password of pollux opens two servers, and the files of slaves hold what their memory holds. */
import type { BrokerTier } from '../../brokers/broker-tier.ts';
import type { User } from '../../redis/access-list.ts';

/** A saved copy has the password of the operator's user, which pollux does not choose. */
const hashesOf = (users: readonly User[]): readonly string[] =>
  users
    .filter(({ name }) => /^(pollux|ns|repl)-/.test(name) && !name.startsWith('pollux-saved:'))
    .flatMap((user) => user.description().filter((word) => word.startsWith('#')));

/** What is wrong, a line each. */
export function sharedPasswords({ servers }: BrokerTier): readonly string[] {
  const openedBy = new Map<string, string>();
  const wrong: string[] = [];
  for (const { address, process, file } of servers.values()) {
    if (process === null) continue;
    const inMemory = hashesOf(process.access.all());
    for (const hash of inMemory) {
      if (openedBy.has(hash)) wrong.push(`one password opens ${address} and ${openedBy.get(hash)}`);
      openedBy.set(hash, address);
    }
    if (process.link.master !== null && hashesOf(file?.users ?? []).some((hash) => !inMemory.includes(hash)))
      wrong.push(`the file of slave ${address} holds an older password`);
  }
  return wrong;
}
