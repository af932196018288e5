/**
 * Skips tests that this machine cannot run. The runner lists the skipped tests at the end of a run, and in continuous
 * integration such a skip fails the run.
 */
export const LEFT_OUT = 'left out, because ';

/**
 * Returns the options that skip a test or suite if the machine lacks something. `why` is a clause that names what is
 * lacking, or null if the test can run.
 */
export function leftOutIf(why: string | null): { readonly skip?: string } {
  return why === null ? {} : { skip: LEFT_OUT + why };
}
