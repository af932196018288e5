/**
 * Detects new servers in one file that have the same id, address or Redis process. A node cannot detect this,
 * because it plans each new server separately against the current state.
 */
import type { GroupPlanAnswer, ReplicaDeclaration } from '../../contract/groups.ts';

export class Claims {
  /** Maps each claimed id, address and run id to the new server that claimed it. */
  readonly #holders = new Map<string, string>();
  readonly #idsInFile: ReadonlySet<string>;

  constructor(idsInFile: readonly string[]) {
    this.#idsInFile = new Set(idsInFile);
  }

  /**
   * Returns an unused server id. A node proposes the same `GROUP-NUMBER` for every new server of a group, so
   * the number is increased until the id is free.
   */
  freeId(proposed: string): string {
    const [, prefix = proposed, digits = '0'] = /^(.*?)(\d{1,9})$/.exec(proposed) ?? [];
    let id = proposed;
    for (
      let number = Number(digits) + 1;
      this.#idsInFile.has(id) || this.#holders.has(`id ${id}`);
      number += 1
    )
      id = `${prefix}${number}`;
    return id;
  }

  /**
   * Claims the id, addresses and run id of a new server. Returns a problem if another new server has already
   * claimed one of them.
   */
  claim(
    group: string,
    { endpoints }: ReplicaDeclaration,
    planned: GroupPlanAnswer['servers'][number],
  ): string[] {
    const holder = `${endpoints.client} of ${group}`;
    const runId = planned.inspection?.report.incarnation;
    const wanted = [
      `id ${planned.replica}`,
      ...Object.values(endpoints).flatMap((address) => (address ? `address ${address.toLowerCase()}` : [])),
      ...(runId === undefined ? [] : [`run id ${runId}`]),
    ];
    const taken = wanted.find((claim) => this.#holders.has(claim));
    if (taken !== undefined)
      return [`${endpoints.client} has the same ${taken} as the server ${this.#holders.get(taken)}`];
    for (const claim of wanted) this.#holders.set(claim, holder);
    return [];
  }
}
