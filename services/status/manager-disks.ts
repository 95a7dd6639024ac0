// The managers whose disks delay the cluster's writes.
import type { ManagerReport } from '../../proto/index.ts'
import { type Problem, problemOf } from './problem.ts'

const SLOW_WRITE_MS = 400

export function slowDiskProblems(managers: readonly ManagerReport[]): readonly Problem[] {
  return managers.flatMap(({ nodeId, hostname, address, facts }) => {
    if (!facts || facts.diskWriteMs < SLOW_WRITE_MS) return []
    const name = hostname || address
    const seconds = (facts.diskWriteMs / 1_000).toFixed(1)
    return problemOf(
      { kind: 'node', id: nodeId, name, stack: '' },
      {
        code: 'manager-disk-slow',
        message: `has a slow disk: writing the cluster state takes ${seconds} s, which can delay changes and elections`,
        remedy: `reduce the load on ${name} and its disk, or move Skein's data directory to a faster disk`,
      },
    )
  })
}
