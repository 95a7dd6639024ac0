// Handles stray containers, which are the cluster's containers on this host that belong to no
// assigned task. A container becomes a stray in three cases: its task was removed while the node
// was disconnected, its task is newer than the backup from which the cluster was restored, or its
// task belonged to a previous node ID of this host.
import type { Log } from '../runtime/log.ts'
import { normalPath, pathsOverlap } from '../services/data/host-path.ts'
import type { ContainerSummary, Executor, TaskObjects } from './executor/types.ts'
import type { AgentMetrics } from './metrics.ts'

export interface StraysDeps {
  readonly executor: Pick<Executor, 'discard' | 'setAside'>
  readonly metrics: Pick<AgentMetrics, 'drift'>
  readonly objects: Pick<TaskObjects, 'node'>
  readonly log: Log
}

/**
 * Stops stray containers, which should no longer be running on this node. Tasks that write to the
 * same data cannot start until the stray container has stopped.
 */
export class StrayContainers {
  readonly #deps: StraysDeps
  /**
   * Containers that should no longer run on this node but may still be running, by container ID.
   */
  #running = new Map<string, ContainerSummary>()
  readonly #clearing = new Set<string>()
  #expected = 0
  #listed = 0

  constructor(deps: StraysDeps) {
    this.#deps = deps
  }

  /** A counter that identifies the latest call to expect(). Read it before listing containers. */
  get round(): number {
    return this.#expected
  }

  /**
   * Records that the set of assigned tasks has been replaced. The set of stray containers is then
   * unknown until the next container listing.
   */
  expect(): void {
    this.#expected += 1
  }

  /**
   * Records the stray containers (those that should no longer run on this node) found in a
   * container listing.
   * @returns a promise for each container that is being stopped or removed
   */
  clear(strays: readonly ContainerSummary[], round: number): readonly Promise<void>[] {
    this.#listed = round
    const running = strays.filter(({ phase }) => phase === 'running')
    this.#running = new Map(running.map(stray => [stray.containerId, stray]))
    return strays
      .filter(({ isSetAside, phase }) => !isSetAside || phase === 'running')
      .filter(({ containerId }) => !this.#clearing.has(containerId))
      .map(stray => this.#clearOne(stray))
  }

  /**
   * Returns a description of what a task must wait for before it can write to these volumes and
   * host paths, or an empty string if it can proceed.
   */
  blockingCondition(sources: readonly string[]): string {
    if (sources.length === 0) return ''
    if (this.#listed !== this.#expected) return 'the containers on this node have been listed'
    for (const { containerId, writes = [] } of this.#running.values()) {
      const shared = sources.find(source =>
        writes.some(other => pathsOverlap(locationOf(source), locationOf(other))),
      )
      if (shared)
        return `container ${containerId.slice(0, 12)}, which writes to ${shared}, has stopped`
    }
    return ''
  }

  async #clearOne(stray: ContainerSummary): Promise<void> {
    const { containerId, taskId, phase, isStandalone, isOfFormerNode } = stray
    const { executor, metrics, objects, log } = this.#deps
    // Without the task's file, there is no way to rule out that it is newer than a restored backup.
    const mayBeNewer = phase === 'running' && (isOfFormerNode || objects.node().lostChanges)
    const fields = { container: containerId, task_id: taskId }
    metrics.drift('foreign')
    this.#clearing.add(containerId)
    try {
      if (isStandalone || mayBeNewer) {
        log.warn(
          'stopping container that is unknown to the managers; its data is preserved',
          fields,
        )
        await executor.setAside(containerId)
      } else {
        log.warn('removing container that belongs to no task', fields)
        await executor.discard(containerId)
      }
      this.#running.delete(containerId)
    } finally {
      this.#clearing.delete(containerId)
    }
  }
}

/** Normalizes a mount source, which is a volume's name or a host path. */
function locationOf(source: string): string {
  return source.startsWith('/') ? normalPath(source) : source
}
