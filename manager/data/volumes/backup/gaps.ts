// A backup reads one volume, so it lacks whatever a container mounts inside that volume's target.
// An image's VOLUME does that without appearing in the compose file.
import { make } from '../../../../proto/codec.ts'
import {
  type Mount,
  MountType,
  type Service,
  type Task,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { fromBody, objectOf } from '../../../../services/docker/containers/run-body.ts'
import { runMounts } from '../../../../services/docker/containers/run-volumes.ts'
import { PATH_LABEL, volumeOfMount } from '../../../../services/model/bound-volume.ts'
import { STACK_LABEL } from '../../../../services/model/compose-project.ts'
import { isSystemPath, isWithin, normalPath } from '../../../../services/model/host-path.ts'
import { isAnonymousMount, isScratchTarget } from '../../../../services/model/kept-volumes.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { isScratchMount } from '../../../../services/model/scratch-mount.ts'
import { isDesired, isJobTask, isStandalone, taskName } from '../../../../services/model/task.ts'
import { isRemote } from '../../../../services/model/volume-driver.ts'
import { type BackupGap, backupGapText } from '../../../../services/status/backups.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { expandedMounts } from '../mounted.ts'
import { homeNodeIds } from '../restore/state.ts'
import { backupSet, perDestination } from './set.ts'

/** A service or standalone container, and all that it mounts. */
interface MountUser {
  readonly kind: 'service' | 'container'
  readonly name: string
  readonly stack: string
  readonly mounts: readonly Mount[]
  /** The names of its anonymous volumes by target, or '' for those that do not exist yet. */
  readonly anonymous: Readonly<Record<string, string>>
}

/** Returns the gaps in the containers that use the volume now, or will when their stack starts. */
export function backupGaps(tx: ReadTx, volume: Volume): readonly BackupGap[] {
  if (!volume.backup) return []
  const isCurrent = (task: Task): boolean =>
    isStandalone(task)
      ? tx.get('container', task.containerWorkloadId)?.taskId === task.id
      : !isJobTask(task) &&
        !task.oneOffSource &&
        (isDesired(task) || Boolean(task.leaving?.suspended && isOfStopped(tx, task)))
  const users = homeNodeIds(volume).flatMap(id => tx.tasksOnNode(id).filter(isCurrent).map(ofTask))
  const gaps = users.flatMap(user => gapsOf(tx, volume, user))
  return [...new Map(gaps.map(gap => [gap.omitted, gap])).values()]
}

export function backupGapWarnings(tx: ReadTx, volume: Volume | undefined): readonly string[] {
  return volume ? backupGaps(tx, volume).map(gap => backupGapText(volume, gap)) : []
}

/** @param imageTargets the paths that the service's image declares with VOLUME, if they are known */
export function plannedBackupGaps(
  tx: ReadTx,
  volume: Volume,
  service: Service,
  imageTargets: readonly string[] | undefined,
): readonly BackupGap[] {
  if (!volume.backup) return []
  const kept = service.keptVolumes?.slots[0]?.volumes ?? {}
  const targets = imageTargets ?? Object.keys(kept)
  return gapsOf(tx, volume, {
    kind: 'service',
    name: nameOf(service),
    stack: service.spec?.annotations?.labels[STACK_LABEL] ?? '',
    mounts: service.spec?.task?.container?.mounts ?? [],
    anonymous: Object.fromEntries(targets.map(target => [target, kept[target] ?? ''])),
  })
}

function isOfStopped(tx: ReadTx, { serviceId }: Task): boolean {
  return tx.get('service', serviceId)?.stopped === true
}

function ofTask(task: Task): MountUser {
  const { status, storage, engine, serviceName, serviceLabels } = task
  const anonymous = status?.anonymousVolumes?.names ?? storage?.inheritedVolumes ?? {}
  if (!engine) {
    const stack = serviceLabels[STACK_LABEL] ?? ''
    return { kind: 'service', name: serviceName, stack, mounts: expandedMounts(task), anonymous }
  }
  const given = fromBody(engine.config, [], body => runMounts(objectOf(body, 'HostConfig')))
  const mounts = given.map(mount => make(v1.Mount, mount))
  return { kind: 'container', name: taskName(task), stack: '', mounts, anonymous }
}

function gapsOf(tx: ReadTx, volume: Volume, user: MountUser): readonly BackupGap[] {
  // A stack's backups include all of its volumes, and its plan lists what they leave out.
  if (tx.byName('stack', user.stack)[0]?.backupSettings?.backup?.everyMs) return []
  const own = user.mounts.filter(mount => isMountOf(volume, mount))
  const outer = own.filter(({ readOnly }) => !readOnly).map(({ target }) => normalPath(target))
  if (outer.length === 0) return []
  const listed = new Set(user.mounts.map(({ target }) => normalPath(target)))
  const ofImage = Object.keys(user.anonymous)
    .filter(target => !listed.has(target))
    .map(target => make(v1.Mount, { type: MountType.VOLUME, target }))
  return [...user.mounts, ...ofImage]
    .filter(
      mount => !own.includes(mount) && storesData(mount) && !isScratchMount(tx, user.stack, mount),
    )
    .filter(mount => outer.some(target => isWithin(normalPath(mount.target), target)))
    .flatMap(mount => gapAt(tx, volume, user, mount) ?? [])
}

function isMountOf(volume: Volume, mount: Mount): boolean {
  const name = volumeOfMount(mount)?.name
  if (name !== undefined) return name === nameOf(volume)
  const { directory } = volume
  if (!directory || mount.type !== MountType.BIND) return false
  return isWithin(normalPath(mount.source), directory.path)
}

function storesData({ type, source, target, readOnly, volumeOptions }: Mount): boolean {
  if (readOnly || isScratchTarget(normalPath(target))) return false
  if (type === MountType.VOLUME) return volumeOptions['type'] !== 'tmpfs'
  return type === MountType.BIND && !isSystemPath(normalPath(source))
}

function gapAt(tx: ReadTx, volume: Volume, user: MountUser, mount: Mount): BackupGap | undefined {
  const target = normalPath(mount.target)
  const isAnonymous = isAnonymousMount(mount)
  const name = isAnonymous ? (user.anonymous[target] ?? '') : volumeOfMount(mount)?.name
  const inner =
    name === undefined
      ? tx.list('volume').find(each => isMountOf(each, mount))
      : tx.byName('volume', name)[0]
  const gap = (what: string, remedy: string, isUnprotected = false): BackupGap => ({
    omitted: `${target}, where ${user.kind} ${user.name} has ${what}`,
    remedy,
    isUnprotected,
  })
  if (inner?.backup) {
    const sets = perDestination(volume).flatMap(member => backupSet(tx, member))
    if (sets.some(({ id }) => id === inner.id)) return undefined
    const remedy = 'to back both up at the same instant, give them one destination and interval'
    return gap(`volume ${nameOf(inner)}`, remedy)
  }
  if (isAnonymous)
    return gap('an anonymous volume', anonymousRemedy(volume, user, target, name ?? ''), true)
  if (isRemote(mount.volumeDriver, mount.volumeOptions))
    return gap(`volume ${name}`, 'back it up on the server that stores it')
  const source = name ?? normalPath(mount.source)
  const remedy = `to back that up too, run: skein volume backup ${shellQuote(source)} --to DESTINATION --every INTERVAL`
  // An absolute path belongs to the host, and is often only a configuration file.
  return name === undefined ? gap(source, remedy) : gap(`volume ${name}`, remedy, true)
}

function anonymousRemedy(volume: Volume, user: MountUser, target: string, inner: string): string {
  if (user.kind === 'container')
    return `recreate the container with -v ${shellQuote(`${inner || 'VOLUME'}:${target}`)}, and back up that volume too`
  const name = nameOf(volume)
  const prefix = `${user.stack}_`
  const key = user.stack && name.startsWith(prefix) ? name.slice(prefix.length) : name
  const source = volume.spec?.annotations?.labels[PATH_LABEL] ?? volume.directory?.path ?? key
  const copy = inner && `copy the data from volume ${inner} while the service is stopped, and `
  const remount = `${copy}change the mount to ${source}:${target}`
  return user.stack
    ? `back up the whole stack with a top-level x-skein.backup, or ${remount}`
    : remount
}
