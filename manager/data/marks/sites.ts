// Lists the data that should have a mark. A site is one volume or host path on one node.
import {
  type DataMark,
  type Node,
  type Service,
  type Task,
  TaskState,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { claimsOfSpec, type DataClaim, variesWith } from '../../../services/data/claims.ts'
import {
  dataVolumeNames,
  mountedVolumes,
  pathsOfService,
  pathsOfTask,
  preferredPaths,
  serviceVolumes,
} from '../../../services/data/selections.ts'
import { directoryOn, PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isVolatile } from '../../../services/data/host-path.ts'
import { diskMark, isExactMark, lackedData } from '../../../services/data/missing-data.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isGlobal } from '../../../services/service/service.ts'
import {
  appliedAtMs,
  isDesired,
  isPerNode,
  isStandalone,
  observedState,
} from '../../../services/task/task.ts'
import { isRemote } from '../../../services/data/volume-driver.ts'
import { lastSuccessMs } from '../../../services/backup/destinations.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { findMark, markedSource, markOn } from '../volumes/marks.ts'
import { hasWrongDataOn } from '../volumes/restore/state.ts'
import { inheritsVolumes } from '../../../services/data/kept-volumes.ts'
import { make } from '../../../proto/codec.ts'
import { allKeptSlots } from '../volumes/anonymous.ts'
import { volumeWritability } from '../volumes/directories/mounts.ts'

export interface DataSite {
  readonly kind: 'volume' | 'path'
  /** The volume's name, or the host path. */
  readonly name: string
  readonly nodeId: string
  /** The node's tasks that mount the data, including stopped ones. */
  readonly tasks: readonly Task[]
  /** Whether a service can write to the volume. Undefined if no service mounts it. */
  readonly isWritten?: boolean | undefined
  /** Set for a path with preferred locality, such as a cache, which users may delete. */
  readonly needsOnlyDisk?: boolean
}

/** What a node is asked about a site. The response is obsolete if any of these fields changes. */
export interface SiteQuery {
  readonly source: string
  readonly mark: string
  /** See CheckData.exact. */
  readonly exact?: boolean
  readonly volume?: string
  readonly volumeId?: string
  /** Changes when a move or restore ends. */
  readonly moveId: string
}

export function siteKey({ kind, name, nodeId }: Omit<DataSite, 'tasks'>): string {
  return `${kind} ${nodeId} ${name}`
}

/** Returns the sites by key. A mark that belongs to none of them is obsolete. */
export function dataSites(tx: ReadTx): ReadonlyMap<string, DataSite> {
  const sites = new Map<string, DataSite & { readonly tasks: Task[] }>()
  const written = volumeWritability(tx)
  const add = (
    kind: DataSite['kind'],
    name: string,
    nodeId: string,
    needsOnlyDisk = false,
  ): void => {
    const site = { kind, name, nodeId, tasks: [], isWritten: written.get(name), needsOnlyDisk }
    if (!isVolatile(name) && !sites.has(siteKey(site))) sites.set(siteKey(site), site)
  }
  for (const volume of tx.list('volume'))
    for (const { nodeId, unclaimed } of volume.copies)
      if (!unclaimed) add('volume', nameOf(volume), nodeId)
  for (const { slot, nodeId, volumes } of allKeptSlots(tx))
    for (const name of slot === 0 ? Object.values(volumes) : [])
      if (tx.byName('volume', name).length > 0) add('volume', name, nodeId)
  // A relative path that has become a volume is marked as that volume.
  const ofVolumes = new Set(
    tx.list('volume').map(({ directory }) => directory?.backupOnly === false && directory.path),
  )
  // Only services mark a path, because users often delete a directory between `docker run` calls.
  for (const { id, copies } of tx.list('path'))
    for (const { nodeId, users } of copies)
      if (!ofVolumes.has(id) && users.some(user => !user.startsWith('/'))) add('path', id, nodeId)
  for (const { kind, name, nodeId } of markedByServices(tx)) add(kind, name, nodeId)
  const placed = tx.list('task').filter(task => task.nodeId !== '' && mountsData(task))
  // No copies are recorded for global services, nor for paths on a network file system.
  for (const task of placed.filter(each => isDesired(each) && !isStandalone(each))) {
    const node = tx.get('node', task.nodeId)
    if (isPerNode(task))
      for (const { name } of mountedVolumes(task, node)) add('volume', name, task.nodeId)
    for (const { path, writes } of pathsOfTask(task, node))
      if (writes) add('path', path, task.nodeId)
  }
  for (const task of tx.list('task').filter(each => isDesired(each) && !isStandalone(each)))
    for (const path of preferredPaths(task))
      for (const { nodeId } of task.nodeId ? [task] : (tx.get('path', path)?.marks ?? []))
        add('path', path, nodeId, true)
  for (const task of placed) {
    const { nodeId } = task
    const node = tx.get('node', nodeId)
    for (const name of dataVolumeNames(task, node))
      sites.get(siteKey({ kind: 'volume', name, nodeId }))?.tasks.push(task)
    for (const { path: name } of pathsOfTask(task, node))
      sites.get(siteKey({ kind: 'path', name, nodeId }))?.tasks.push(task)
  }
  return sites
}

export function mountsData(task: Task): boolean {
  if (claimsOfSpec(task.spec).some(isNamedByNode)) return true
  return mountedVolumes(task).length > 0 || inheritsVolumes(task) || pathsOfTask(task).length > 0
}

/** Returns the marks that a service needs even while it has no task on their node. */
function markedByServices(tx: ReadTx): readonly Omit<DataSite, 'tasks'>[] {
  const on = (kind: DataSite['kind'], name: string, marks: readonly DataMark[] = []) =>
    marks.flatMap(({ nodeId }) => (tx.get('node', nodeId) ? { kind, name, nodeId } : []))
  return tx.list('service').flatMap(service => {
    const { spec } = service
    const tasks = tasksNamedByNode(tx, service)
    const volumes =
      spec && isGlobal(spec)
        ? [
            ...serviceVolumes(spec),
            ...tasks.flatMap(({ task, node }) => dataVolumeNames(task, node)),
          ]
        : []
    const paths = [
      ...pathsOfService(spec),
      ...tasks.flatMap(({ task, node }) => pathsOfTask(task, node)),
    ].filter(({ writes }) => writes)
    return [
      ...volumes.flatMap(name => on('volume', name, tx.byName('volume', name)[0]?.marks)),
      ...paths.flatMap(({ path }) => on('path', path, tx.get('path', path)?.marks)),
    ]
  })
}

const isNamedByNode = (claim: DataClaim): boolean => variesWith(claim, '.Node')

/** Returns a placeholder task for each node, with the mounts that are named after that node. */
function tasksNamedByNode(
  tx: ReadTx,
  service: Service,
): readonly { readonly task: Task; readonly node: Node }[] {
  const { id: serviceId, spec } = service
  const mounts = claimsOfSpec(spec?.task)
    .filter(isNamedByNode)
    .map(({ mount }) => mount)
  if (!spec || !isGlobal(spec) || mounts.length === 0) return []
  const names = {
    serviceId,
    serviceName: nameOf(service),
    serviceLabels: spec.annotations?.labels ?? {},
  }
  const task = make(v1.Task, { ...names, spec: { container: { mounts } } })
  return tx.list('node').map(node => ({ task: { ...task, nodeId: node.id }, node }))
}

export function storedMark(tx: ReadTx, { kind, name, nodeId }: DataSite): DataMark | undefined {
  return findMark(kind === 'path' ? tx.get('path', name) : tx.byName('volume', name)[0], nodeId)
}

/** Returns the part of a mark that the site requires. */
export function siteMark({ needsOnlyDisk }: DataSite, mark: string): string {
  return needsOnlyDisk ? diskMark(mark) : mark
}

/** Returns undefined if the site cannot be checked at present. */
export function siteQuery(tx: ReadTx, site: DataSite): SiteQuery | undefined {
  const { kind, name, nodeId } = site
  if (kind === 'path')
    return { source: name, mark: siteMark(site, markOn(tx.get('path', name), nodeId)), moveId: '' }
  const [volume] = tx.byName('volume', name)
  if (!volume) return lastUseMs(site) > 0 ? { source: name, mark: '', moveId: '' } : undefined
  const source = markedSource(volume, nodeId)
  if (isRemote(volume.spec?.driver ?? '', volume.spec?.options ?? {}) || isVolatile(source))
    return undefined
  // The node may be renaming the volume's directory.
  if (volume.move?.phase === v1.VolumeMove.Phase.SETTLING || volume.restoringStack) return undefined
  if (hasWrongDataOn(volume, nodeId)) return undefined
  const mark = markOn(volume, nodeId)
  if (mark === '' && (volume.move || isAwaitingFirstUse(volume, site))) return undefined
  const isRelative = directoryOn(volume, nodeId) !== undefined && !volume.directory?.backupOnly
  const exact = isRelative && (site.isWritten ?? isExactMark(mark))
  return {
    source,
    mark,
    exact,
    volume: name,
    volumeId: volume.id,
    moveId: volume.lastMove?.id ?? '',
  }
}

/** Returns when a task last started or stopped on the data, or missed it. 0 if none has. */
export function lastUseMs({ tasks }: DataSite): number {
  return tasks.filter(hasReachedData).reduce((last, task) => Math.max(last, appliedAtMs(task)), 0)
}

export function hasReachedData(task: Task): boolean {
  const state = observedState(task)
  const hasRun = Boolean(task.status?.runningAtMs) || state === TaskState.COMPLETE
  return hasRun || state === TaskState.FAILED || lackedData(task)
}

/** A project path's volume stays unmarked until it is used, which tells its node that it is new. */
function isAwaitingFirstUse(volume: Volume, site: DataSite): boolean {
  const { spec, lastMove } = volume
  const isOfProject = PATH_LABEL in (spec?.annotations?.labels ?? {})
  return isOfProject && !lastMove && lastSuccessMs(volume) === 0 && lastUseMs(site) === 0
}
