// The conditions under which restoring a service's volumes can lose no acknowledged write.
// @see docs/design/checkpoints.md#the-automatic-restore
import {
  type CheckpointData,
  PublishMode,
  type Service,
  type Stack,
  type TaskSpec,
  type UnrestoredData,
  v1,
} from '../../../../proto/index.ts'
import { directoryOn } from '../../../../services/model/bound-volume.ts'
import { isSetAside } from '../../../../services/model/checkpoint.ts'
import { groupOf } from '../../../../services/model/group.ts'
import { boundPaths, isWithin } from '../../../../services/model/host-path.ts'
import { joinedService } from '../../../../services/model/joined.ts'
import { migrationJobOf } from '../../../../services/model/migrations.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { hasHookBefore } from '../../../../services/model/pre-start.ts'
import { activeAutoscale } from '../../../../services/model/service.ts'
import { isOnHostNetwork } from '../../../../services/model/task-shutdown.ts'
import { retainedSpecs } from '../../../../services/model/working-revision.ts'
import { hasStaticAddresses } from '../../../../services/template/expand.ts'
import { isOverlay } from '../../../allocator/allocated.ts'
import { serviceVolumes } from '../../../data/volumes/mounted.ts'
import { hasNeighbors } from '../../../state/auto-restore.ts'
import { referencedService } from '../../../state/name-binding.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackData } from '../coverage.ts'
import { movedReason } from '../targets.ts'

/** Set-aside data never expires, so this bounds the space that failing releases can take. */
export const SET_ASIDE_PER_SERVICE = 3

/** Returns all the data that the service writes to, or none unless one node's copy can cover it. */
export function serviceData(tx: ReadTx, stack: Stack, service: Service): readonly CheckpointData[] {
  const exclude = stack.checkpointSettings?.exclude ?? []
  const { covered, uncovered } = stackData(tx, nameOf(stack), { services: [service], exclude })
  const isOnOneNode = new Set(covered.map(({ nodeId }) => nodeId)).size === 1
  return isOnOneNode && uncovered.length === 0 ? covered : []
}

/** Returns the stack's data other than `restored`. Absolute paths belong to the host. */
export function unrestoredData(
  tx: ReadTx,
  stack: Stack,
  restored: readonly CheckpointData[],
): UnrestoredData {
  const exclude = stack.checkpointSettings?.exclude ?? []
  const { covered, uncovered } = stackData(tx, nameOf(stack), { exclude })
  const others = covered.filter(({ volume }) => !restored.some(each => each.volume === volume))
  return {
    covered: [...new Set(others.map(({ name }) => name))],
    uncovered: uncovered
      .filter(({ reason }) => reason !== v1.UncoveredData.Reason.ABSOLUTE_PATH)
      .map(({ name }) => name),
  }
}

export function hasRoomToSetAside({ checkpoints }: Stack, { id }: Service): boolean {
  const own = checkpoints.filter(each => isSetAside(each) && each.serviceId === id)
  return own.length < SET_ASIDE_PER_SERVICE
}

/** Returns why the service's newest spec rules out an automatic restore, or ''. */
export function specObstacle(tx: ReadTx, service: Service): string {
  const { id, spec } = service
  const services = tx.list('service')
  if (spec?.mode !== 'replicated' || spec.replicated.replicas !== 1 || activeAutoscale(spec))
    return 'the service does not have exactly one replica'
  if (groupOf(services, id, tx.list('volume'))) return 'the service is a member of a group'
  const migration = migrationJobOf(service, name => referencedService(tx, service, name))
  if (service.watch?.hookRan || hasHookBefore(spec) || migration !== undefined)
    return 'a hook or migration runs before the new task'
  const isJoined = services.some(
    other => joinedService(other.spec?.task?.container) === nameOf(service),
  )
  const hasHostPort = spec.endpoint?.ports.some(({ mode }) => mode === PublishMode.HOST)
  return isJoined || hasHostPort || isAddressable(tx, service, spec.task)
    ? 'clients can reach the new task before it is ready'
    : ''
}

/** Returns what else can change or use the service's data, or ''. */
export function dataObstacle(tx: ReadTx, { id }: Service, data: readonly CheckpointData[]): string {
  const others = tx.list('service').filter(other => other.id !== id && !other.oneOff)
  return data.map(each => volumeObstacle(tx, others, each)).find(Boolean) ?? ''
}

/** Whether clients can find a task without the endpoint tables, which omit it until it is ready. */
function isAddressable(tx: ReadTx, service: Service, task: TaskSpec | null): boolean {
  if (!task || isOnHostNetwork(task) || joinedService(task.container) !== undefined) return true
  const networks = task.networks.flatMap(({ target }) => tx.get('network', target) ?? [])
  if (task.networks.some(hasStaticAddresses) || !networks.every(isOverlay)) return true
  return Boolean(task.container?.hostname) && hasNeighbors(tx, service)
}

function volumeObstacle(tx: ReadTx, others: readonly Service[], data: CheckpointData): string {
  const [volume] = tx.byName('volume', data.volume)
  if (volume?.move || movedReason(tx, data)) return `${data.name} was moved or restored`
  if (volume?.seed) return `deploys copy files into ${data.name}`
  const directory = directoryOn(volume, data.nodeId)
  const sharer = others.find(other =>
    retainedSpecs(other).some(
      spec => serviceVolumes(spec).includes(data.volume) || mountsPath(tx, spec.task, directory),
    ),
  )
  return sharer ? `service ${nameOf(sharer)} also mounts ${data.name}` : ''
}

/** A read-only mount of a parent directory, as monitoring agents have, uses none of the data. */
export function mountsPath(tx: ReadTx, task: TaskSpec | null, directory?: string): boolean {
  if (directory === undefined) return false
  return (task?.container?.mounts ?? []).some(mount => {
    const path =
      tx.byName('volume', mount.bindVolume)[0]?.directory?.path ?? boundPaths([mount])[0]?.path
    if (!path) return false
    return isWithin(path, directory) || (!mount.readOnly && isWithin(directory, path))
  })
}
