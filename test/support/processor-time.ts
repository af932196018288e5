/**
 * Returns the processor time that this process has used. Unlike wall time, it does not advance while the process waits
 * for a core.
 */
export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
