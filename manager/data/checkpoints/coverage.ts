// Finds the local data that a stack's services can write to.
// @see docs/design/checkpoints.md#what-is-covered
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointData,
  type Service,
  type UncoveredData,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import {
  claimsOfSpec,
  type DataClaim,
  isLocalVolume,
  variesWith,
} from '../../../services/data/claims.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { projectKey } from '../../../services/project/project-path.ts'
import { isScratchMount } from '../../../services/data/scratch-mount.ts'
import { isGlobal } from '../../../services/service/service.ts'
import { isTemplate } from '../../../services/template/parser.ts'
import { homeNodeIds } from '../volumes/restore/state.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { partsOf, stackOf } from '../../revisions/stacks.ts'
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
    for (const data of keptVolumes(service)) cover(data, data.slot === 0)
    for (const claim of claimsOfSpec(service.spec?.task)) {
      const outside = claim.writes ? outsideData(tx, stack, claim) : undefined
      if (outside) omit(outside.name, outside.reason)
    }
  }
  return { covered: [...covered.values()], uncovered: [...uncovered.values()] }
}

function writtenVolumes(tx: ReadTx, { id, spec }: Service): readonly WrittenVolume[] {
  const declared = claimsOfSpec(spec?.task)
  const isOnEachNode = spec !== null && isGlobal(spec)
  const ofSpec = isOnEachNode ? [] : declared.flatMap(claim => writtenVolume(claim) ?? [])
  if (!isOnEachNode && declared.every(({ isFixed }) => isFixed)) return ofSpec
  // Only the tasks show the nodes of a global service, and the names that templates give.
  const ofTasks = tx.tasksOfService(id).flatMap(task => {
    const node = tx.get('node', task.nodeId)
    if (!node) return []
    return claimsOf(task, node).flatMap(claim => {
      const written = writtenVolume(claim)
      if (!written || !declared.some(each => each.declaredSource === written.source)) return []
      const isOfNode = claim.kind === 'named' && (isOnEachNode || variesWith(claim, '.Node'))
      return isOfNode ? { ...written, nodeId: node.id } : written
    })
  })
  return [...ofSpec, ...ofTasks]
}

function writtenVolume(claim: DataClaim): WrittenVolume | undefined {
  const { name, declaredSource, writes } = claim
  if (!writes || !isLocalVolume(claim) || isTemplate(name)) return undefined
  // Such a volume is new for each task.
  return variesWith(claim, '.Task.ID') ? undefined : { volume: name, source: declaredSource }
}

function keptVolumes(service: Service): readonly Partial<CheckpointData>[] {
  return (service.keptVolumes?.slots ?? []).flatMap(({ slot, nodeId }) =>
    Object.entries(keptVolumesOf(service, { slot, nodeId })?.volumes ?? {}).map(
      ([target, volume]) => {
        const name = `${nameOf(service)}:${target}`
        return { name, volume, nodeId, service: nameOf(service), slot, target }
      },
    ),
  )
}

/** Describes a claim whose data no volume of the cluster has. */
function outsideData(tx: ReadTx, stack: string, claim: DataClaim): UncoveredData | undefined {
  const { kind, name, path, mount } = claim
  if (claim.isRemote) return { name: name || mount.target, reason: Reason.REMOTE }
  if (kind !== 'path' || isSystemPath(path) || isScratchMount(tx, stack, mount)) return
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
