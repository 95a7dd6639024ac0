// Reports missing data for tasks that have a node. The scheduler reports it for pending tasks.
import type { DataMark, Task, Volume } from '../../../proto/index.ts'
import { dataVolumeNames, pathsOfTask } from '../../../services/data/selections.ts'
import { missingDataText } from '../../../services/data/missing-data.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { findMark } from '../volumes/marks.ts'
import { lastBackupMs } from '../volumes/restore/lost-home.ts'
import { otherCopyAdvice } from '../volumes/other-copies.ts'

export function missingDataNotes(tx: ReadTx, task: Task): readonly string[] {
  const node = tx.get('node', task.nodeId)
  const ofVolumes = dataVolumeNames(task, node)
    .flatMap(name => tx.byName('volume', name))
    .flatMap(volume => {
      const mark = findMark(volume, task.nodeId)
      return mark?.missing ? missingVolumeText(tx, volume, mark) : []
    })
  const ofPaths = pathsOfTask(task, node).flatMap(({ path, isOptional }) => {
    const mark = findMark(tx.get('path', path), task.nodeId)
    if (isOptional || !mark?.missing) return []
    return missingDataText(path, nodeNameOf(tx, task.nodeId), mark, false)
  })
  return [...new Set([...ofVolumes, ...ofPaths])].map(
    text => `a replacement for this task cannot start, because ${text}`,
  )
}

export function missingVolumeText(tx: ReadTx, volume: Volume, mark: DataMark): string {
  return missingDataText(
    nameOf(volume),
    nodeNameOf(tx, mark.nodeId),
    mark,
    lastBackupMs(volume) > 0,
    otherCopyAdvice(volume, tx.list('node')),
  )
}
