import { availableParallelism, totalmem } from 'node:os'

const BYTES_PER_THREAD = 2 ** 29

/**
 * Returns the GOMAXPROCS for the programs that the daemon starts, or undefined if the host has
 * enough memory for all of its CPUs. restic keeps buffers and a compressor for each thread.
 */
export function toolThreads(
  memoryBytes: number = Math.min(totalmem(), process.constrainedMemory() || Infinity),
  cpus: number = availableParallelism(),
): number | undefined {
  const threads = Math.max(1, Math.round(memoryBytes / BYTES_PER_THREAD))
  return threads < cpus ? threads : undefined
}
