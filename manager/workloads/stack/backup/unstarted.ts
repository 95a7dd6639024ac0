// A deploy starts services one after another, and their data joins the stack's backups only then.
// A scheduled backup in the meantime would hold only part of the data, so it waits.
import {
  type Mount,
  MountType,
  type PathCopy,
  type Service,
  type ServiceSpec,
  type Stack,
  type Task,
  TaskState,
  v1,
  type Volume,
  type VolumeBackup,
} from '../../../../proto/index.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { backupsOf } from '../../../../services/backup/destinations.ts'
import { volumeOfMount } from '../../../../services/data/bound-volume.ts'
import {
  isAnonymousMount,
  isScratchTarget,
  keptVolumesOf,
} from '../../../../services/data/kept-volumes.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { desiredReplicas, isJob } from '../../../../services/service/service.ts'
import { isDesired, isSameSlot, observedState } from '../../../../services/task/task.ts'
import { isRemote } from '../../../../services/data/volume-driver.ts'
import { hasFallenBack } from '../../../../services/release/working-revision.ts'
import type { BackupGap } from '../../../../services/status/backups.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { perView } from '../../../state/store/view.ts'
import { partsOf, revisionsOf } from '../../../revisions/stacks.ts'
import { adoptablePaths } from '../paths/adopt.ts'
import { recordedLocations } from '../paths/known-locations.ts'
import { backedUpData } from './data.ts'

/** The longest wait, unless the backup interval is shorter. */
const WAIT_MS = 600_000

/**
 * Whether the stack's next scheduled backup has to wait. Any service counts, because the volumes
 * that an image declares are unknown until it runs.
 */
export function awaitsStackData(tx: ReadTx, backup: VolumeBackup, nowMs: number): boolean {
  const [stack] = backup.stackSet ? tx.byName('stack', backup.stackSet.stack) : []
  return stack !== undefined && nowMs < waitEndMs(tx, stack, backup) && lacksData(tx, stack)
}

const dataOf = perView(backedUpData)

/** Each volume of the stack has the same result. */
const lacksData = perView((tx, stack: Stack): boolean => {
  if (unstartedServices(tx, stack).length > 0) return true
  if (hasPathWithoutVolume(tx, nameOf(stack))) return true
  return dataOf(tx, stack).volumes.some(({ volume }) => !membershipOf(volume))
})

/** Returns the data that backups no longer wait for. Only one volume of the stack reports it. */
export function unstartedGaps(tx: ReadTx, volume: Volume, nowMs: number): readonly BackupGap[] {
  const backup = membershipOf(volume)
  const [stack] = backup?.stackSet ? tx.byName('stack', backup.stackSet.stack) : []
  if (!backup || !stack || nowMs < deployedAtMs(tx, stack) + waitMs(backup)) return []
  const services = unstartedServices(tx, stack)
  if (services.length === 0) return []
  const { volumes, omitted } = dataOf(tx, stack)
  const members = volumes.filter(each => membershipOf(each.volume))
  if (members[0]?.volume.id !== volume.id) return []
  const settled = new Set([
    ...members.flatMap(each => [each.name, nameOf(each.volume)]),
    ...omitted.keys(),
    ...(stack.backupSettings?.exclude ?? []),
  ])
  return services.flatMap(service => {
    const name = nameOf(service)
    const isMissing = (mount: Mount): boolean => {
      const data = isAnonymousMount(mount) ? `${name}:${mount.target}` : volumeOfMount(mount)?.name
      return data !== undefined && !settled.has(data)
    }
    if (!localWrittenMounts(service).some(isMissing)) return []
    return {
      omitted: `the data of service ${name}, which has not started`,
      remedy: `skein why ${shellQuote(name)}`,
      isUnprotected: true,
    }
  })
}

/** A new relative path gets its volume only after its node has reported that the path exists. */
function hasPathWithoutVolume(tx: ReadTx, stack: string): boolean {
  const isBeingCreated = ({ state, existed, users }: PathCopy): boolean =>
    state === v1.PathCopy.State.MISSING && !existed && users.length > 0
  return (
    adoptablePaths(tx, stack).length > 0 ||
    recordedLocations(tx, stack).some(({ copy }) => isBeingCreated(copy))
  )
}

const membershipOf = (volume: Volume): VolumeBackup | undefined =>
  backupsOf(volume).find(({ stackSet }) => stackSet)

/** The wait begins at the latest when the backup is due, so further deploys cannot prolong it. */
function waitEndMs(tx: ReadTx, stack: Stack, backup: VolumeBackup): number {
  const { askedAtMs, everyMs } = scheduleOf(backup)
  const dueMs = askedAtMs === 0 ? Infinity : askedAtMs + everyMs
  return Math.min(deployedAtMs(tx, stack), dueMs) + waitMs(backup)
}

const waitMs = (backup: VolumeBackup): number =>
  Math.min(WAIT_MS, scheduleOf(backup).everyMs || WAIT_MS)

const scheduleOf = (backup: VolumeBackup): Pick<VolumeBackup, 'askedAtMs' | 'everyMs'> =>
  backup.stackSet?.shared ? backup.stackSet : backup

const deployedAtMs = (tx: ReadTx, stack: Stack): number =>
  revisionsOf(tx, stack.id).at(-1)?.atMs ?? 0

/** Returns the services of which a replica has never run with all of its present mounts. */
const unstartedServices = perView((tx, stack: Stack): readonly Service[] =>
  partsOf(tx, 'service', nameOf(stack)).filter(service => {
    const { id, spec, oneOff, rollout, stopped, retiring, scaling } = service
    if (!spec || oneOff || rollout?.hookOf || stopped || retiring) return false
    if (isJob(spec) || desiredReplicas(spec, scaling) === 0) return false
    const tasks = tx.tasksOfService(id)
    const started = tasks.filter(
      task => hasRunWith(task, localWrittenMounts(service)) && isRecorded(service, task),
    )
    const isNew = (task: Task): boolean => !started.some(each => isSameSlot(each, task))
    return started.length === 0 || tasks.filter(isDesired).some(isNew)
  }),
)

function hasRunWith(task: Task, mounts: readonly Mount[]): boolean {
  const state = observedState(task)
  const hasRun = state === TaskState.RUNNING || state === TaskState.COMPLETE
  if (!hasRun && !task.status?.runningAtMs) return false
  return mounts.every(({ type, source, target }) =>
    task.spec?.container?.mounts.some(
      each => each.target === target && (type !== MountType.VOLUME || each.source === source),
    ),
  )
}

/** A slot's anonymous volumes are recorded only after its task has reported them. */
function isRecorded(service: Service, task: Task): boolean {
  const reported = Object.keys(task.status?.anonymousVolumes?.names ?? {})
  if (!task.storage?.keepsVolumes || reported.every(isScratchTarget)) return true
  return keptVolumesOf(service, task, task.spec) !== undefined
}

function localWrittenMounts(service: Service): readonly Mount[] {
  const spec: ServiceSpec | null = hasFallenBack(service) ? service.workingSpec : service.spec
  return (spec?.task?.container?.mounts ?? []).filter(
    each => !each.readOnly && !isRemote(each.volumeDriver, each.volumeOptions),
  )
}
