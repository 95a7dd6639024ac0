// The mounts of the simulated services, and the check that two containers never write to the same
// data concurrently. promises/data.ts checks the content that they find.
import {
  type HostPath,
  type MountInit,
  MountType,
  type Task,
  type Volume,
  VolumeLocality,
} from '../../proto/index.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import { isTerminal, isDesired, observedState } from '../../services/task/task.ts'
import type { World } from './cluster.ts'
import type { Host } from './host.ts'

export const LOCAL_SERVICE = 's00'
export const EXCLUSIVE_SERVICE = 's01'
/** The replicas of this service share a host path, in which each slot has its own files. */
export const BIND_SERVICE = 's10'
/** This service writes to NFS volumes that are not exclusive. promises/overlap.ts checks it. */
export const NFS_SERVICE = 's11'
/** This service may declare that two versions share its volume. promises/overlap.ts checks it. */
export const UPLOADS_SERVICE = 'uploads'
/** This service's volumes have preferred locality, so a slot may get another copy. */
export const PREFERRED_SERVICE = 'ring'

/**
 * Returns true for the first service of the first simulated user, under any name that the service
 * has had.
 */
export function keepsData(service: string): boolean {
  return ownerOf(service) === LOCAL_SERVICE
}

/**
 * Returns true for the second simulated user's replicated services, whose volumes are on a server
 * that every node can reach.
 */
const isShared = (service: string): boolean => ownerOf(service) === EXCLUSIVE_SERVICE

/** The NFS service has its volume in most revisions of every third seed. */
export function drawMounts(world: World, service: string, mode: string): readonly MountInit[] {
  const isMounted = ownerOf(service) !== NFS_SERVICE || (world.seed % 3 === 0 && world.chance(0.8))
  return isMounted ? mountsOf(service, mode) : []
}

export function mountsOf(service: string, mode: string | undefined): readonly MountInit[] {
  if (keepsData(service)) return [slotVolume(service)]
  if (service === PREFERRED_SERVICE)
    return [{ ...slotVolume(service), volumeLocality: VolumeLocality.PREFERRED }]
  if (ownerOf(service) === BIND_SERVICE && mode === 'replicated')
    return [{ type: MountType.BIND, source: `/srv/${BIND_SERVICE}`, target: '/data' }]
  if (ownerOf(service) === NFS_SERVICE && mode === 'replicated')
    return [{ ...slotVolume(service), volumeOptions: { type: 'nfs' } }]
  if (!isShared(service) || mode !== 'replicated') return []
  return [{ ...slotVolume(service), volumeOptions: { type: 'nfs' }, volumeExclusive: true }]
}

/**
 * Returns a mount with one volume per slot. If the service is recreated under another name, its
 * slots reuse the same volumes.
 */
function slotVolume(service: string): MountInit {
  return {
    type: MountType.VOLUME,
    source: `${ownerOf(service)}-{{.Task.Slot}}`,
    target: '/data',
  }
}

const ownerOf = (service: string): string => service.split('-')[0] ?? ''

export class Volumes {
  readonly #fail: (what: string) => void
  /** Volumes keyed by name. */
  readonly #volumes = new Map<string, Volume>()
  /** The volume that each task writes to, including tasks that have been deleted. */
  readonly #written = new Map<string, string>()
  /**
   * Maps each task to the tasks of other services that were expected to be running and writing to
   * the same volume when the task was created.
   */
  readonly #sharers = new Map<string, readonly string[]>()
  /** The managers' record of the host path. */
  hostPath: HostPath | undefined
  /** Number of containers that wrote to a volume. */
  writers = 0
  /** Number of hosts that were partitioned while one of their tasks had an exclusive volume. */
  cutOff = 0

  constructor(fail: (what: string) => void) {
    this.#fail = fail
  }

  all(): readonly Volume[] {
    return [...this.#volumes.values()]
  }

  named(name: string): Volume | undefined {
    return this.#volumes.get(name)
  }

  /** Returns the node that holds the task's data, or undefined if the task can run on any node. */
  homeOf(task: Task): string | undefined {
    if (task.spec?.container?.mounts[0]?.type !== MountType.BIND)
      return this.#volumes.get(writtenBy(task) ?? '')?.copies[0]?.nodeId
    const copies = this.hostPath?.copies ?? []
    const own = copies.find(({ users }) => users.includes(`${task.serviceName}.${task.slot}`))
    return (own ?? copies.find(({ users }) => users.length > 0) ?? copies[0])?.nodeId
  }

  /**
   * Whether the task has an exclusive volume, which every node can reach but only one task may use
   * at a time.
   */
  isExclusive(taskId: string): boolean {
    return isShared(this.#written.get(taskId) ?? '')
  }

  /** Whether a task in another slot is using the exclusive volume that this task writes to. */
  isTaken(task: Task, tasks: Iterable<Task>): boolean {
    const name = writtenBy(task)
    if (name === undefined || !hasExclusiveVolume(task)) return false
    return [...tasks].some(
      other =>
        writtenBy(other) === name &&
        other.nodeId !== '' &&
        !isTerminal(observedState(other)) &&
        (other.serviceId !== task.serviceId || other.slot !== task.slot),
    )
  }

  created(task: Task, tasks: Iterable<Task>): void {
    const name = writtenBy(task)
    if (name === undefined) return
    this.#written.set(task.id, name)
    const sharers = [...tasks].filter(
      other => other.serviceId !== task.serviceId && isDesired(other) && writtenBy(other) === name,
    )
    this.#sharers.set(
      task.id,
      sharers.map(({ id }) => id),
    )
  }

  /**
   * Whether two services were given the same volume, in which case their tasks may both write to
   * it. This happens when the response to a create request is lost and the user creates the service
   * again under another name.
   */
  #isSharedByOwner(taskId: string, otherId: string): boolean {
    const shares = (a: string, b: string): boolean => this.#sharers.get(a)?.includes(b) === true
    return (shares(taskId, otherId) || shares(otherId, taskId)) && !this.isExclusive(taskId)
  }

  changed(before: Volume | undefined, after: Volume | undefined): void {
    const name = (after ?? before)?.spec?.annotations?.name ?? ''
    if (after) this.#volumes.set(name, after)
    else this.#volumes.delete(name)
    if (ownerOf(name) === PREFERRED_SERVICE) return
    const earlier = before?.move ? [] : (before?.copies ?? [])
    const nodes = new Set([...earlier, ...(after?.copies ?? [])].map(c => c.nodeId))
    if (nodes.size > 1) this.#fail(`volume ${name} has copies on ${[...nodes].join(' and ')}`)
  }

  /** Called when the task's container is running on `host`. */
  runs(host: Host, hosts: readonly Host[], taskId: string): void {
    const name = this.#written.get(taskId)
    if (name === undefined) return
    this.writers += 1
    for (const other of hosts)
      for (const { taskId: id, phase } of other.engine.containers.values())
        if (
          id !== taskId &&
          phase === 'running' &&
          this.#written.get(id) === name &&
          !this.#isSharedByOwner(taskId, id)
        )
          this.#fail(
            `volume ${name} is written by task ${taskId} on ${host.id} and by ${id} on ${other.id}`,
          )
  }
}

function writtenBy({ spec, serviceName, slot }: Task): string | undefined {
  const mounts = spec?.container?.mounts ?? []
  const owner = ownerOf(serviceName)
  const isTracked = mounts.length > 0 && owner !== NFS_SERVICE && owner !== UPLOADS_SERVICE
  return isTracked ? `${owner}-${slot}` : undefined
}
