/** Declares a group or a topic at a tier whose machine is saturated by the benchmark's own servers. */
import type { AdminAnswer } from '../../src/sdk/admin-client.ts';
import { eventually } from '../support/eventually.ts';
import { taken } from '../support/ground.ts';

type Call = () => Promise<AdminAnswer<unknown>>;

/** A busy tier may refuse a request for now, or carry it out after its caller has given up. */
export async function addOnce(what: string, add: Call, get: Call): Promise<void> {
  await eventually(what, async () => {
    const added = await add();
    if (!added.ok && !(await get()).ok) taken(added, what);
    return true;
  });
}
