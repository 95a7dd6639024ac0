// Gives the simulated nodes images that fail, chosen by their tags.
import { type Task, TaskState } from '../../../proto/index.ts'
import type { SimulatedCluster } from '../../histories/cluster.ts'
import { mountsOf } from '../../histories/node.ts'

const tagOf = ({ spec }: Task): string => /:([\w-]+)/.exec(spec?.container?.image ?? '')?.[1] ?? ''

/**
 * The tag `missing` cannot be pulled. The tag `crashes` writes "damaged" to its volumes, and exits
 * within a second, before any health check has passed.
 */
export function addBadReleases({ nodes, clock }: SimulatedCluster): void {
  for (const node of nodes) {
    const start = node.outcome
    const started = new Set<string>()
    node.pull = task => (tagOf(task) === 'missing' ? 'missing' : 'done')
    node.outcome = task => {
      const state = start(task)
      if (tagOf(task) !== 'crashes') return state
      if (!started.has(task.id)) {
        started.add(task.id)
        for (const { source } of mountsOf(task)) node.disk.contents.set(source, 'damaged')
        clock.after(800, () => node.report(task, TaskState.FAILED))
      }
      return task.spec?.container?.healthcheck ? TaskState.STARTING : TaskState.RUNNING
    }
  }
}
