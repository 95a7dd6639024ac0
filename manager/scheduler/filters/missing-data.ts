import type { DataMark, Task } from '../../../proto/index.ts'
import { dataVolumeNames, pathsOfTask, preferredPaths } from '../../../services/data/selections.ts'
import { missingDataText } from '../../../services/data/missing-data.ts'
import { lastBackupMs } from '../../data/volumes/restore/lost-home.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'
import { otherCopyAdvice } from '../../data/volumes/other-copies.ts'

/** Rejects the nodes that no longer find data that the task requires. */
export function missingDataFilter(task: Task, view: ClusterView): Filter | undefined {
  const ownNode = view.nodes.get(task.nodeId)?.node
  const reasons = new Map<string, string>()
  const add = (
    source: string,
    marks: readonly DataMark[],
    hasBackup: boolean,
    other = '',
  ): void => {
    for (const mark of marks) {
      const { nodeId, missing } = mark
      if (missing === '' || reasons.has(nodeId)) continue
      reasons.set(nodeId, missingDataText(source, view.referenceTo(nodeId), mark, hasBackup, other))
    }
  }
  for (const name of dataVolumeNames(task, ownNode)) {
    const volume = view.volumes.volume(name)
    if (!volume?.marks.some(({ missing }) => missing)) continue
    const nodes = Array.from(view.nodes.values(), ({ node }) => node)
    add(name, volume.marks, lastBackupMs(volume) > 0, otherCopyAdvice(volume, nodes))
  }
  for (const { path, isOptional } of pathsOfTask(task, ownNode))
    if (!isOptional) add(path, view.paths.marks(path), false)
  for (const path of preferredPaths(task, ownNode))
    add(
      path,
      view.paths.marks(path).filter(({ unmounted }) => unmounted),
      false,
    )
  if (reasons.size === 0) return undefined
  // Earlier filters reject the nodes that have other replicas' data, so report a node that this
  // filter was asked about.
  let [summary = ''] = reasons.values()
  return {
    name: 'missing-data',
    check({ node }) {
      summary = reasons.get(node.id) ?? summary
      return reasons.get(node.id)
    },
    explain: () => summary,
    everywhere: true,
  }
}
