// Stores the marks that nodes report, and passes them to the tasks that must find them.
import { make } from '../../../proto/codec.ts'
import { type DataMark, type Task, v1, type Volume } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import {
  dataVolumeNames,
  mountedVolumes,
  pathsOfTask,
  preferredPaths,
} from '../../../services/data/selections.ts'
import { isDesired, isPerNode, isStandalone } from '../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { markedSource, marksExcept, markOn } from '../volumes/marks.ts'
import { volumeWithoutCopies } from '../volumes/record.ts'
import { type DataSite, type SiteQuery, siteMark, siteQuery, storedMark } from './sites.ts'
import { diskMark, isDiskMark } from '../../../services/data/missing-data.ts'
import { dataIdOf } from '../volumes/identity.ts'

/** Maximum number of nodes on which one volume or path is marked. */
const MARKS_MAX = 1_000

/** Returns an assigned task with the marks of the data that it requires on its node. */
export function withDataMarks(tx: ReadTx, task: Task): Task {
  const { nodeId } = task
  const node = tx.get('node', nodeId)
  const ofVolumes = dataVolumeNames(task, node)
    .flatMap(name => tx.byName('volume', name))
    .map(volume => [markedSource(volume, nodeId), markOn(volume, nodeId)] as const)
  const ofPaths = pathsOfTask(task, node)
    .filter(({ isOptional }) => !isOptional)
    .map(({ path, writes }) => {
      const mark = markOn(tx.get('path', path), nodeId)
      // The disk of an unused path is checked, and can be accepted, only for a service's writes.
      return [path, isDiskMark(mark) && (!writes || isStandalone(task)) ? '' : mark] as const
    })
  const ofDisks = preferredPaths(task).map(
    path => [path, diskMark(markOn(tx.get('path', path), nodeId))] as const,
  )
  const marks = [...ofVolumes, ...ofPaths, ...ofDisks].filter(([, mark]) => mark !== '')
  if (marks.length === 0) return task
  const dataMarks = Object.fromEntries(marks)
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, dataMarks }) }
}

/**
 * Stores a node's response, unless the site has changed since the query.
 * The ID must be unused.
 */
export function recordMark(
  tx: Tx,
  site: DataSite,
  query: SiteQuery,
  response: DataMark,
  id: string,
): void {
  if (!equal(query, siteQuery(tx, site))) return
  const { kind, name, nodeId } = site
  const found = { ...response, mark: siteMark(site, response.mark) }
  const { mark = '', missing = '', databases } = storedMark(tx, site) ?? {}
  if (mark === found.mark && missing === found.missing && databases === found.databases) return
  const own = found.mark === '' ? [] : [{ ...found, nodeId }]
  const marksOf = (data: Pick<Volume, 'marks'>): readonly DataMark[] =>
    [...marksExcept(data, nodeId), ...own].slice(0, MARKS_MAX)
  if (kind === 'path') {
    const record = tx.get('path', name)
    if (record) tx.update('path', { ...record, marks: marksOf(record) })
    else tx.create('path', make(v1.HostPath, { id: name, marks: own }))
    return
  }
  const [volume] = tx.byName('volume', name)
  if (volume)
    return tx.update('volume', { ...volume, marks: marksOf(volume), dataId: dataIdOf(volume) })
  const task = site.tasks.find(each => isPerNode(each) && isDesired(each))
  const mounted =
    task && mountedVolumes(task, tx.get('node', nodeId)).find(each => each.name === name)
  if (mounted && tx.get('service', task.serviceId))
    tx.create('volume', { ...volumeWithoutCopies(tx, task, mounted, id), marks: own, dataId: id })
}
