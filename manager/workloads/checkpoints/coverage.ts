// Finds the local data that a stack's services can write to.
// @see docs/design/checkpoints.md#what-is-covered
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointData,
  type Mount,
  MountType,
  type Service,
  type UncoveredData,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { PATH_LABEL, volumeOfMount } from '../../../services/model/bound-volume.ts'
import { isSystemPath, normalPath } from '../../../services/model/host-path.ts'
import { keptVolumesOf } from '../../../services/model/kept-volumes.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { projectKey } from '../../../services/model/project-path.ts'
import { isScratchMount } from '../../../services/model/scratch-mount.ts'
import { isGlobal } from '../../../services/model/service.ts'
import { isRemote } from '../../../services/model/volume-driver.ts'
import { mountsOn, serviceVolumes } from '../../data/volumes/mounted.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { partsOf, stackOf } from '../revisions/stacks.ts'
import { overlapOf } from './overlap.ts'

const { Reason } = v1.UncoveredData

export interface StackData {
  readonly covered: readonly CheckpointData[]
  readonly uncovered: readonly UncoveredData[]
}

export interface StackDataOptions {
  /** The services whose mounts count. Defaults to those of the stack. */
  readonly services?: readonly Service[]
  /** Further volumes, which a deploy is about to write to. */
  readonly volumes?: readonly string[]
  /** The data to leave out, by its name or by the source of its mounts. */
  readonly exclude?: readonly string[]
  /** The services that are stored when the checkpoint is taken. Defaults to `services`. */
  readonly storedServices?: readonly Service[]
  /**
   * A backup has whole volumes, because its restore changes no directory of the user. It also has
   * the data of removed nodes.
   */
  readonly isForBackup?: boolean
}

/** A named volume or relative path, as one service mounts it. */
interface WrittenVolume {
  readonly volume: string
  readonly source: string
  /** Set for a global service, whose copies the volume does not list. */
  readonly nodeId?: string
}

export function stackData(tx: ReadTx, stack: string, options: StackDataOptions = {}): StackData {
  const { volumes = [], exclude = [] } = options
  const services = (options.services ?? partsOf(tx, 'service', stack)).filter(
    ({ oneOff, rollout }) => !oneOff && !rollout?.hookOf,
  )
  const covered = new Map<string, CheckpointData>()
  const uncovered = new Map<string, UncoveredData>()
  const omit = (name: string, reason: UncoveredData['reason']): void =>
    void uncovered.set(name, { name, reason })
  const cover = (data: Partial<CheckpointData>, isOfGlobal: boolean): void => {
    const { name = '', volume = '', nodeId = '' } = data
    if (exclude.includes(name)) omit(name, Reason.EXCLUDED)
    else if (!tx.get('node', nodeId) && !options.isForBackup) return
    else if (isOfGlobal && isLostNode(tx.get('node', nodeId))) omit(name, Reason.LOST_NODE)
    else covered.set(`${volume} ${nodeId}`, make(v1.CheckpointData, data))
  }

  const isShared = sharedWithOthers(tx, stack)
  const written: readonly WrittenVolume[] = [
    ...services.flatMap(service => writtenVolumes(tx, service)),
    ...volumes.map(volume => ({ volume, source: volume })),
  ]
  const paths = {
    stack,
    services: options.storedServices ?? services,
    exclude,
    volumes: [...new Set(written.map(({ volume }) => volume))],
  }
  for (const { volume, source, nodeId } of written) {
    const [stored] = tx.byName('volume', volume)
    const name = stored?.spec?.annotations?.labels[PATH_LABEL] ?? volume
    const homes = nodeId ? [nodeId] : stored ? homeNodeIds(stored) : []
    const overlap = stored && overlapOf(tx, paths, stored)
    const part = options.isForBackup ? undefined : overlap
    const { scope, coveredName = name, omitted = [], outsideWriter } = part ?? {}
    const isInnerPath = omitted.some(each => each.name === source)
    if (exclude.includes(name) || (exclude.includes(source) && !isInnerPath))
      omit(name, Reason.EXCLUDED)
    else if (stored && isMountOnly(stored)) omit(name, Reason.ABSOLUTE_PATH)
    else if (outsideWriter || overlap?.hasOutsideUser || (stored && isShared(stored)))
      omit(name, Reason.OTHER_STACK)
    else {
      for (const each of omitted) omit(each.name, each.reason)
      const data = { name: coveredName, volume, ...(scope && { scope }) }
      for (const home of scope?.only.length === 0 ? [] : homes)
        cover({ ...data, nodeId: home }, nodeId !== undefined)
    }
  }
  for (const service of services) {
    for (const data of anonymousVolumes(service)) cover(data, data.slot === 0)
    for (const mount of service.spec?.task?.container?.mounts ?? []) {
      const outside = mount.readOnly ? undefined : outsideData(tx, stack, mount)
      if (outside) omit(outside.name, outside.reason)
    }
  }
  return { covered: [...covered.values()], uncovered: [...uncovered.values()] }
}

function writtenVolumes(tx: ReadTx, { id, spec }: Service): readonly WrittenVolume[] {
  const mounts = spec?.task?.container?.mounts ?? []
  const written = (mount: Mount, source = mount.source): readonly WrittenVolume[] => {
    const isLocal = !mount.readOnly && !isRemote(mount.volumeDriver, mount.volumeOptions)
    // Such a volume is new for each task.
    const volume = isLocal && !source.includes('.Task.ID') && volumeOfMount(mount)?.name
    return volume && !volume.includes('{{') ? [{ volume, source }] : []
  }
  const isOnEachNode = spec !== null && isGlobal(spec)
  if (!isOnEachNode && !mounts.some(({ source }) => source.includes('{{')))
    return mounts.flatMap(mount => written(mount))
  // Only the tasks show the nodes of a global service, and the names that templates give.
  const ofTasks = tx.tasksOfService(id).flatMap(task => {
    const node = tx.get('node', task.nodeId)
    const declared = task.spec?.container?.mounts ?? []
    if (!node) return []
    return mountsOn(task, node).flatMap((mount, at) => {
      const source = declared[at]?.source ?? ''
      if (!mounts.some(current => current.source === source)) return []
      const isOfNode = mount.bindVolume === '' && (isOnEachNode || source.includes('.Node'))
      return written(mount, source).map(each => (isOfNode ? { ...each, nodeId: node.id } : each))
    })
  })
  return [...(isOnEachNode ? [] : mounts.flatMap(mount => written(mount))), ...ofTasks]
}

function anonymousVolumes(service: Service): readonly Partial<CheckpointData>[] {
  return (service.keptVolumes?.slots ?? []).flatMap(({ slot, nodeId }) =>
    Object.entries(keptVolumesOf(service, { slot, nodeId })?.volumes ?? {}).map(
      ([target, volume]) => {
        const name = `${nameOf(service)}:${target}`
        return { name, volume, nodeId, service: nameOf(service), slot, target }
      },
    ),
  )
}

/** Describes a mount whose data no volume of the cluster has. */
function outsideData(tx: ReadTx, stack: string, mount: Mount): UncoveredData | undefined {
  const { type, source, bindVolume, volumeDriver, volumeOptions } = mount
  if (type === MountType.VOLUME && isRemote(volumeDriver, volumeOptions))
    return { name: source || mount.target, reason: Reason.REMOTE }
  const path = normalPath(source)
  if (type !== MountType.BIND || bindVolume || isSystemPath(path)) return
  if (isScratchMount(tx, stack, mount)) return
  const prefix = projectKey(stack, '')
  const copies = tx.get('path', path)?.copies ?? []
  const key = copies.flatMap(copy => copy.projectPaths).find(each => each.startsWith(prefix))
  if (key === undefined) return { name: path, reason: Reason.ABSOLUTE_PATH }
  const hasFiles = copies.some(({ state }) => state === v1.PathCopy.State.CONTENT)
  return hasFiles ? { name: key.slice(prefix.length), reason: Reason.UNTRACKED_PATH } : undefined
}

function isMountOnly({ spec, directory }: Volume): boolean {
  return Boolean(spec?.options['device']) || directory?.backupOnly === true
}

/** Returns a test for whether another stack owns a volume, or a service outside the stack mounts it. */
function sharedWithOthers(tx: ReadTx, stack: string): (volume: Volume) => boolean {
  const others = tx.list('service').filter(each => stackOf(each) !== stack && !each.oneOff)
  const names = new Set(others.flatMap(({ spec }) => serviceVolumes(spec)))
  return volume => {
    const owner = storedOwner(volume)
    if (owner !== stack && tx.byName('stack', owner).length > 0) return true
    return names.has(nameOf(volume))
  }
}
