/**
 * The one place that sets flags of V8. They are no stable interface: another version may not know a flag, or may crash when
 * it changes at run time. Every flag here only saves time or memory, so an untried version of Node runs with its defaults.
 */
import { setFlagsFromString } from 'node:v8';

/** The Node.js versions on which flags are set. Add one once pollux has run on it under load with every flag. */
const TRIED_NODE_MAJORS: readonly number[] = [20, 22, 24];

export function setEngineFlag(flag: string): void {
  if (TRIED_NODE_MAJORS.includes(Number.parseInt(process.versions.node, 10))) setFlagsFromString(flag);
}
