// The problems of standalone containers.
import type { StandaloneContainer } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { lackedData } from '../data/missing-data.ts'
import { pluralize } from '../format/counted.ts'
import { displayName } from '../kinds/object-names.ts'
import { errorExcerpt } from '../logs/crash-output.ts'
import { isRunnable } from '../task/task.ts'
import type { Finding, StatusState } from './problem.ts'
import { isUnreachable, type NodesById } from './replicas.ts'
import { exitText } from './services.ts'

/** A stopped container is a problem only if it has used up its restarts. */
export function containerFinding(
  state: StatusState,
  container: StandaloneContainer,
  nodes: NodesById,
): Finding | undefined {
  const task = state.get('task', container.taskId)
  if (task?.explanation?.rootCause === 'local-data' && task.nodeId === '')
    return {
      code: 'blocked',
      message: 'is waiting for its anonymous volumes',
      remedy: `skein why ${shellQuote(displayName(container))}`,
      output: [task.explanation.summary],
    }
  const status = task?.status?.container
  if (!task || !status || !isRunnable(task) || isUnreachable(nodes.get(task.nodeId)))
    return undefined
  const details = {
    remedy: `skein why ${shellQuote(displayName(container))}`,
    output: errorExcerpt(status.lastLogLines, 3),
  }
  if (container.edit?.error)
    return {
      code: 'blocked',
      message: 'is stuck: its interrupted edit cannot be finished or undone',
      remedy: 'fix the cause, or remove the container',
      output: [container.edit.error],
    }
  if (lackedData(task))
    return {
      code: 'blocked',
      message: 'is missing its data',
      remedy: `mount the disk, then run: docker restart ${shellQuote(displayName(container))}`,
      output: [task.status?.error ?? ''],
    }
  const { restarts: failures = 0, exitCode, oomKilled } = status.crashLoop ?? {}
  if (failures > 0) {
    const loop =
      status.state === 'exited'
        ? `has failed after ${pluralize(failures, 'restart')} and will not be restarted again`
        : `is crash-looping: restarted ${failures} times`
    const message = loop + exitText(exitCode, oomKilled)
    return { code: 'crash-loop', message, failures, ...details }
  }
  if (status.state === 'dead') return { code: 'unhealthy', message: 'is dead', ...details }
  // The engine also marks paused and stopped containers as unhealthy.
  const isFailing = status.state === 'running' && status.health === 'unhealthy'
  return isFailing ? { code: 'unhealthy', message: 'is unhealthy', ...details } : undefined
}
