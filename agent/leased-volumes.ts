// Tracks the volumes on this node that can fail over. Containers that use them are subject to the
// node's lease. The managers fail over a volume only after the node has confirmed the volume's
// lease. The node confirms a lease once it has been saved to disk, so that it survives an agent
// restart.
import type { Node, Task, VolumeLease } from '../proto/index.ts'
import { equal } from '../runtime/equal.ts'
import { Loop, type LoopContext } from '../runtime/loop.ts'
import { type DataClaim, isDeclaredVolume } from '../services/data/claims.ts'
import { claimsOf } from '../services/data/task-claims.ts'
import { fromBody, objectOf, textsOf } from '../services/docker/containers/run-body.ts'
import { isWithin } from '../services/data/host-path.ts'
import type { Storage } from './storage.ts'

export interface LeasedVolumesDeps extends LoopContext {
  readonly storage: Pick<Storage, 'loadVolumeLeases' | 'saveVolumeLeases'>
  /**
   * Called with the IDs of the leases that have been saved to disk, so that they can be added to
   * the node's description.
   */
  confirmLeases(ids: readonly string[]): void
}

export class LeasedVolumes {
  readonly #deps: LeasedVolumesDeps
  readonly #saving: Loop
  #leases: readonly VolumeLease[] = []

  constructor(deps: LeasedVolumesDeps) {
    this.#deps = deps
    this.#saving = new Loop({ ...deps, name: 'save volume leases', pass: () => this.#save() })
  }

  async load(): Promise<void> {
    this.#leases = await this.#deps.storage.loadVolumeLeases()
    this.#deps.confirmLeases(this.#leases.map(({ id }) => id))
  }

  /**
   * Applies the volume leases immediately, and confirms them to the managers once they are saved to
   * disk.
   */
  set(leases: readonly VolumeLease[]): void {
    if (leases === this.#leases || equal(leases, this.#leases)) return
    this.#leases = leases
    this.#saving.trigger()
  }

  /**
   * Whether the task mounts a leased volume.
   * @param tasks returns the node's tasks, for resolving `docker run --volumes-from`
   */
  covers(task: Task, node: Node, tasks: () => readonly Task[]): boolean {
    if (this.#leases.length === 0) return false
    const names = new Set(this.#leases.map(({ volume }) => volume.toLowerCase()))
    const directories = this.#leases.flatMap(({ directory }) => directory ?? [])
    const isLeased = (claim: DataClaim): boolean =>
      isDeclaredVolume(claim)
        ? names.has(claim.name.toLowerCase())
        : claim.kind === 'path' && directories.some(directory => isWithin(claim.path, directory))
    const reached = new Set([task])
    for (const each of reached) {
      if (claimsOf(each, node).some(isLeased)) return true
      for (const reference of volumesFromOf(each))
        for (const other of tasks()) if (isContainer(other, reference)) reached.add(other)
    }
    return false
  }

  stop(): Promise<void> {
    return this.#saving.stop()
  }

  async #save(): Promise<void> {
    const leases = this.#leases
    await this.#deps.storage.saveVolumeLeases(leases)
    this.#deps.confirmLeases(leases.map(({ id }) => id))
  }
}

/** Returns the names or IDs of the containers that the task lists in `--volumes-from`. */
function volumesFromOf({ engine }: Task): readonly string[] {
  if (!engine) return []
  // If the request body is invalid, no container is ever created.
  const entries = fromBody(engine.config, [], body =>
    textsOf(objectOf(body, 'HostConfig'), 'VolumesFrom'),
  )
  return entries.map(entry => entry.split(':')[0] ?? '')
}

function isContainer({ serviceName, status }: Task, reference: string): boolean {
  if (reference === '') return false
  return serviceName === reference || status?.container?.containerId.startsWith(reference) === true
}
