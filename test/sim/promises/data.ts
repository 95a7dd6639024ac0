// Data is kept. Every container writes a numbered record to its mounts when it starts and when it
// is stopped, and must find the latest record when it starts. volumes.ts checks for second writers.
// Only the loss of its node lets a slot with preferred locality start without its data.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { NodeState, type Task, VolumeLocality } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import { describeReplica, type Replica, type ReportViolation } from './observer.ts'

export class DataIsKept {
  readonly stats = { failovers: 0, 'bind mounts': 0, 'lost copies': 0 }
  readonly #world: World
  readonly #report: ReportViolation
  /** The number of the latest record, keyed by volume name or host path. */
  readonly #latest = new Map<string, number>()
  /** The data whose node has been down since its latest record was written. */
  readonly #lost = new Set<string>()
  #records = 0

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  changed({ kind, after }: StoreChange): void {
    if (kind !== 'node' || after?.status?.state !== NodeState.DOWN) return
    for (const source of this.#latest.keys())
      if (this.#holderOf(source) === after.id) this.#lost.add(source)
  }

  started(replica: Replica): void {
    const { host, task } = replica
    const runs = new Set<number>()
    let hasFailedOver = false
    for (const source of localSources(task)) {
      const { run, record } = this.#world.disks.mount(host.id, source)
      const isPath = source.startsWith('/')
      if (isPath) this.stats['bind mounts'] += 1
      runs.add(run)
      if (run > 0 && record === 0) hasFailedOver = true
      else if (record === 0 && isPreferred(task) && this.#lost.has(source))
        this.stats['lost copies'] += 1
      else if (record !== (this.#latest.get(source) ?? 0))
        this.#report(
          `${describeReplica(replica)} finds ${isPath ? 'path' : 'volume'} ${source} ${record === 0 ? 'empty' : 'outdated'}: its data is on ${this.#holderOf(source) ?? 'no host'}`,
        )
    }
    if (runs.size > 1) this.#report(`the volumes on ${host.id} are from different backups`)
    if (hasFailedOver) this.stats.failovers += 1
    this.write(replica)
  }

  write({ host, task }: Replica): void {
    for (const source of localSources(task)) {
      this.#world.disks.mount(host.id, source).record = ++this.#records
      this.#latest.set(source, this.#records)
      this.#lost.delete(source)
    }
  }

  /** Called when a user has removed a volume. */
  removed(name: string): void {
    this.#latest.delete(name)
    for (const { id } of this.#world.hosts) this.#world.disks.remove(id, name)
  }

  /** Checks that data still exists even if no container is using it. */
  settled(): void {
    for (const source of this.#latest.keys())
      if (!this.#holderOf(source)) this.#report(`no host has the latest record of ${source}`)
  }

  #holderOf(source: string): string | undefined {
    const { hosts, disks } = this.#world
    return hosts.find(({ id }) => disks.find(id, source)?.record === this.#latest.get(source))?.id
  }
}

function isPreferred({ spec }: Task): boolean {
  const mounts = spec?.container?.mounts ?? []
  return mounts.every(({ volumeLocality }) => volumeLocality === VolumeLocality.PREFERRED)
}

/** Returns the volumes and paths that a service's task stores on its host's own disk. */
export function localSources({ spec, slot, serviceId }: Task): readonly string[] {
  if (serviceId === '') return []
  return (spec?.container?.mounts ?? [])
    .filter(({ volumeOptions }) => volumeOptions['type'] !== 'nfs')
    .map(({ source }) => source.replace('{{.Task.Slot}}', String(slot)))
}
