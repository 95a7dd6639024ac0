// A backup reads one volume, so it lacks whatever a container mounts inside that volume's target.
// An image's VOLUME does that without appearing in the compose file.
import type { Service, Task, Volume } from '../../../../proto/index.ts'
import { groupByEach, memoized } from '../../../../runtime/collections.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { claimsOfSpec, type DataClaim, isDeclaredVolume } from '../../../../services/data/claims.ts'
import { claimsOf, withAnonymousClaims } from '../../../../services/data/task-claims.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { isSystemPath, isWithin, normalPath } from '../../../../services/data/host-path.ts'
import { hasExplicitMount, isScratchTarget } from '../../../../services/data/kept-volumes.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isScratchMount } from '../../../../services/data/scratch-mount.ts'
import { isDesired, isJobTask, isStandalone, taskName } from '../../../../services/task/task.ts'
import { type BackupGap, backupGapText } from '../../../../services/status/backups.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { homeNodeIds } from '../restore/state.ts'
import { backupSet, perDestination } from './set.ts'

/** A service or standalone container, and all that it mounts. */
interface MountUser {
  readonly kind: 'service' | 'container'
  readonly name: string
  readonly stack: string
  readonly claims: readonly DataClaim[]
}

/** Stands for any host path, because a volume's directory contains those below it. */
const HOST_PATH = '/'

const byClaim = memoized((tasks: readonly Task[]) =>
  groupByEach(tasks, task =>
    claimsOf(task).map(({ kind, name }) => (kind === 'path' ? HOST_PATH : name)),
  ),
)

/** Returns the gaps in the containers that use the volume now, or will when their stack starts. */
export function backupGaps(tx: ReadTx, volume: Volume): readonly BackupGap[] {
  if (!volume.backup) return []
  const isCurrent = (task: Task): boolean =>
    isStandalone(task)
      ? tx.get('container', task.containerWorkloadId)?.taskId === task.id
      : !isJobTask(task) &&
        !task.oneOffSource &&
        (isDesired(task) || Boolean(task.leaving?.suspended && isOfStopped(tx, task)))
  const keys = [nameOf(volume), ...(volume.directory ? [HOST_PATH] : [])]
  const users = homeNodeIds(volume)
    .flatMap(id => keys.flatMap(key => byClaim(tx.tasksOnNode(id)).get(key) ?? []))
    .filter(isCurrent)
    .map(ofTask)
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
  const spec = service.spec?.task
  const anonymous = (imageTargets ?? Object.keys(kept))
    .filter(target => !hasExplicitMount(spec, target))
    .map(target => [target, kept[target] ?? ''] as const)
  return gapsOf(tx, volume, {
    kind: 'service',
    name: nameOf(service),
    stack: service.spec?.annotations?.labels[STACK_LABEL] ?? '',
    claims: withAnonymousClaims(claimsOfSpec(spec), Object.fromEntries(anonymous)),
  })
}

function isOfStopped(tx: ReadTx, { serviceId }: Task): boolean {
  return tx.get('service', serviceId)?.stopped === true
}

function ofTask(task: Task): MountUser {
  const claims = claimsOf(task)
  if (task.engine) return { kind: 'container', name: taskName(task), stack: '', claims }
  const stack = task.serviceLabels[STACK_LABEL] ?? ''
  return { kind: 'service', name: task.serviceName, stack, claims }
}

function gapsOf(tx: ReadTx, volume: Volume, user: MountUser): readonly BackupGap[] {
  // A stack's backups include all of its volumes, and its plan lists what they leave out.
  if (tx.byName('stack', user.stack)[0]?.backupSettings?.backup?.everyMs) return []
  const own = user.claims.filter(claim => isClaimOf(volume, claim))
  const outer = own.filter(({ writes }) => writes).map(({ mount }) => normalPath(mount.target))
  if (outer.length === 0) return []
  return user.claims
    .filter(claim => !own.includes(claim) && storesData(claim))
    .filter(({ mount }) => !isScratchMount(tx, user.stack, mount))
    .filter(({ mount }) => outer.some(target => isWithin(normalPath(mount.target), target)))
    .flatMap(claim => gapAt(tx, volume, user, claim) ?? [])
}

function isClaimOf(volume: Volume, claim: DataClaim): boolean {
  if (isDeclaredVolume(claim)) return claim.name === nameOf(volume)
  const { directory } = volume
  return claim.kind === 'path' && !!directory && isWithin(claim.path, directory.path)
}

function storesData({ path, writes, mount }: DataClaim): boolean {
  if (!writes || isScratchTarget(normalPath(mount.target))) return false
  return path === '' ? mount.volumeOptions['type'] !== 'tmpfs' : !isSystemPath(path)
}

function gapAt(
  tx: ReadTx,
  volume: Volume,
  user: MountUser,
  claim: DataClaim,
): BackupGap | undefined {
  const { kind, name, path } = claim
  const target = normalPath(claim.mount.target)
  const inner =
    kind === 'path'
      ? tx.list('volume').find(each => isClaimOf(each, claim))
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
  if (kind === 'anonymous')
    return gap('an anonymous volume', anonymousRemedy(volume, user, target, name), true)
  if (claim.isRemote) return gap(`volume ${name}`, 'back it up on the server that stores it')
  const source = name || path
  const remedy = `to back that up too, run: skein volume backup ${shellQuote(source)} --to DESTINATION --every INTERVAL`
  // An absolute path belongs to the host, and is often only a configuration file.
  return kind === 'path' ? gap(source, remedy) : gap(`volume ${name}`, remedy, true)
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
