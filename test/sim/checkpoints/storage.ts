// The volumes of one host's engine, and the containers that it has paused. Both outlive the daemon.
import type { VolumeUser } from '../../../agent/volumes/engine-volumes.ts'
import type { FakeContainer } from '../../support/fake-executor.ts'
import type { SimEngine } from '../engine.ts'

/** The contents of a volume. Every write replaces the object. */
export interface Contents {
  /** Identifies the last write among those to all volumes. */
  readonly write: number
  readonly records: number
}

export interface StoredVolume {
  /** Undefined if the volume has no data directory, as in the middle of an exchange. */
  contents: Contents | undefined
  readonly labels: Readonly<Record<string, string>>
}

export class Storage {
  readonly volumes = new Map<string, StoredVolume>()
  /** Called with the name of each step that the host's agent reaches. */
  onStep: (step: string) => void = () => undefined
  readonly #engine: SimEngine
  /** A container that starts again is not paused, so these are runs of containers. */
  readonly #paused = new Set<string>()

  constructor(engine: SimEngine) {
    this.#engine = engine
  }

  read(volume: string): Contents | undefined {
    return this.volumes.get(volume)?.contents
  }

  /** Creates the volume if it is missing. */
  write(volume: string, contents: Contents | undefined, labels = {}): void {
    this.volumes.set(volume, { labels, ...this.volumes.get(volume), contents })
  }

  mounts(taskId: string, volume: string): boolean {
    const mounts = this.#engine.preparedTasks.get(taskId)?.spec?.container?.mounts ?? []
    return mounts.some(({ source }) => source === volume)
  }

  users(volume: string): readonly VolumeUser[] {
    return this.#running()
      .filter(({ taskId }) => this.mounts(taskId, volume))
      .map(container => ({
        id: container.id,
        name: container.name,
        service: this.#engine.preparedTasks.get(container.taskId)?.serviceName ?? '',
        state: this.#paused.has(runOf(container)) ? 'paused' : 'running',
        isWriter: true,
      }))
  }

  paused(): readonly FakeContainer[] {
    return this.#running().filter(container => this.#paused.has(runOf(container)))
  }

  setPaused(containerId: string, isPaused: boolean): void {
    const container = this.#running().find(({ id }) => id === containerId)
    if (container) this.#paused[isPaused ? 'add' : 'delete'](runOf(container))
  }

  #running(): readonly FakeContainer[] {
    return [...this.#engine.containers.values()].filter(({ phase }) => phase === 'running')
  }
}

const runOf = ({ id, starts }: FakeContainer): string => `${id}/${starts}`
