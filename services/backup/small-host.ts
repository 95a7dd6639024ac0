// How backups adapt to a host's memory.
// @see docs/operations/memory.md#small-hosts
const MIB = 2 ** 20

/** Whether the host has room for only one restic process. 0 means an unknown size. */
export function isSmallHost(memoryBytes: number = 0): boolean {
  return memoryBytes > 0 && memoryBytes < 768 * MIB
}

/**
 * Returns the GOMAXPROCS for the programs that the daemon starts, or undefined if the host has
 * enough memory for all of its CPUs. restic keeps buffers and a compressor for each thread.
 */
export function toolThreads(memoryBytes: number, cpus: number): number | undefined {
  const threads = Math.max(1, Math.round(memoryBytes / (512 * MIB)))
  return threads < cpus ? threads : undefined
}
