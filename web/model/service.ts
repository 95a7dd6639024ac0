// The view model of a service: its running and desired task counts, and its current status.
import type { ConsoleServiceRow, ConsoleTaskRow } from '../../proto/console.ts'
import { JobResult, type Node, RolloutPhase, RolloutVerdict, TaskState } from '../../proto/index.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { projectOfService } from '../../services/model/compose-project.ts'
import { displayName } from '../../services/model/object-names.ts'
import { isRolloutHeld } from '../../services/model/rollout.ts'
import { isPaused, isPausedManually, isRollback, isUpdating } from '../../services/model/update.ts'
import { countReplicaRows } from '../../services/status/replicas.ts'
import { isWanted, displayStateOf, type DisplayState } from './display-state.ts'
import { count } from './text.ts'

export interface ServiceView {
  readonly service: ConsoleServiceRow
  readonly id: string
  readonly name: string
  /** The stack name. Empty if the service is not in a stack. */
  readonly stack: string
  readonly mode: 'replicated' | 'global' | 'job'
  /** The active tasks, sorted by slot or node. Includes outdated tasks until they are stopped. */
  readonly tasks: readonly ConsoleTaskRow[]
  readonly running: number
  /** The desired number of tasks. */
  readonly wanted: number
  /** The most severe current state. */
  readonly look: DisplayState
  /** A short status for lists. */
  readonly text: string
  /**
   * The status and its reason, phrased as the rest of a sentence that starts with the service's
   * name.
   */
  readonly sentence: string
  /** When the failure occurred or the task started waiting, or 0 if unknown. */
  readonly atMs: number
}

export function serviceView(
  service: ConsoleServiceRow,
  all: readonly ConsoleTaskRow[],
  nodes: ReadonlyMap<string, Node>,
): ServiceView {
  const { spec } = service
  const mode =
    spec?.mode === 'global' ? 'global' : spec?.mode?.endsWith('Job') ? 'job' : 'replicated'
  const own = mode === 'job' ? all.filter(task => task.iteration === iterationOf(service)) : all
  const tasks = own
    .filter(isWanted)
    .toSorted((a, b) => naturalCompare(a.name, b.name) || b.order - a.order)
  const looks = tasks.map(task => displayStateOf(task, nodes.get(task.nodeId)))
  const { running, desired, completed: done, completions } = countReplicaRows(service, all, nodes)
  const wanted = mode === 'job' ? completions : desired
  return {
    service,
    id: service.id,
    name: displayName(service),
    stack: projectOfService(service),
    mode,
    tasks,
    running: mode === 'job' ? done : running,
    wanted,
    ...summarizeService(service, all, tasks, looks, {
      running,
      done,
      wanted,
      isJob: mode === 'job',
    }),
  }
}

const iterationOf = (service: ConsoleServiceRow): number => service.jobStatus?.iteration ?? 0

interface Counts {
  readonly running: number
  readonly done: number
  readonly wanted: number
  readonly isJob: boolean
}

type StatusSummary = Pick<ServiceView, 'atMs' | 'look' | 'text' | 'sentence'>

const statusSummary = (
  look: DisplayState,
  text: string,
  sentence = `is ${text}`,
  atMs = 0,
): StatusSummary => ({
  look,
  text,
  sentence,
  atMs,
})
const because = (text: string): string => (text === '' ? '' : `: ${text}`)

function summarizeService(
  service: ConsoleServiceRow,
  all: readonly ConsoleTaskRow[],
  tasks: readonly ConsoleTaskRow[],
  looks: readonly DisplayState[],
  { running, done, wanted, isJob }: Counts,
): StatusSummary {
  const of = (look: DisplayState): number => looks.filter(each => each === look).length
  const message = service.updateStatus?.message ?? ''
  if (service.blockedBy !== '')
    return statusSummary('failed', 'stuck', `is stuck: ${service.blockedBy}`)
  const { rollout } = service
  if (rollout?.phase === RolloutPhase.ROLLOUT_STOPPED)
    return statusSummary('failed', 'not started', `was ${rollout.message}`)
  const crashing = tasks.find(task => task.crashes > 0)
  if (crashing) {
    const failed = all
      .filter(task => task.name === crashing.name && task.state === TaskState.FAILED)
      .toSorted((a, b) => b.order - a.order)[0]
    const times = `failed ${count(crashing.crashes, 'time')} in a row`
    return statusSummary(
      'failed',
      times,
      `has ${times}${because(failed?.note ?? '')}`,
      failed?.sinceMs,
    )
  }
  if (isPausedManually(service)) {
    const article = isRollback(service) ? 'a' : 'an'
    return statusSummary('waiting', 'update paused', `has ${article} ${message}`)
  }
  if (isPaused(service))
    return statusSummary('failed', 'update paused', `has a paused update${because(message)}`)
  const waiting = tasks[looks.indexOf('waiting')]
  if (waiting) {
    const tasks = of('waiting') === 1 ? 'a pending task' : `${of('waiting')} pending tasks`
    const sentence = `has ${tasks}${because(waiting.note)}`
    return statusSummary('waiting', `${of('waiting')} pending`, sentence, waiting.createdMs)
  }
  if (looks.includes('failed'))
    return statusSummary(
      'failed',
      `${of('failed')} unhealthy`,
      `has ${count(of('failed'), 'unhealthy task')}`,
    )
  if (rollout && isRolloutHeld(service))
    return statusSummary(
      'starting',
      HELD[rollout.phase] ?? 'new revision',
      `has a new revision${because(rollout.message)}`,
    )
  if (isUpdating(service)) {
    const fresh = tasks.filter(
      (task, at) => looks[at] === 'running' && task.fingerprint === service.fingerprint,
    )
    const verb = isRollback(service) ? 'rolling back' : 'updating'
    return statusSummary('starting', `${verb}, ${fresh.length} of ${wanted} done`)
  }
  if (looks.includes('starting')) return statusSummary('starting', `${of('starting')} starting`)
  if (isJob) return summarizeJob(service, done, wanted)
  if (looks.includes('lost') && running < wanted)
    return statusSummary('lost', `${of('lost')} on an unreachable node`)
  if (wanted === 0) return statusSummary('off', 'scaled to 0')
  if (running < wanted)
    return statusSummary(
      'waiting',
      `${wanted - running} missing`,
      `is missing ${count(wanted - running, 'task')}`,
    )
  if (rollout?.verdict === RolloutVerdict.ROLLOUT_REVERTED)
    return statusSummary(
      'running',
      'last revision reverted',
      'is running, but its last revision was reverted',
    )
  if (isRollback(service))
    return statusSummary('running', 'rolled back', `was rolled back${because(message)}`)
  return statusSummary('running', 'running')
}

/** Status labels for the rollout phases that precede task replacement. */
const HELD: Readonly<Record<number, string>> = {
  [RolloutPhase.ROLLOUT_WAITING]: 'waiting for dependencies',
  [RolloutPhase.ROLLOUT_BEFORE]: 'running the pre-update hook',
  [RolloutPhase.ROLLOUT_CANARY]: 'running a canary',
}

/** Summarizes a job's status. Between runs, this is the status of the most recent run. */
function summarizeJob(service: ConsoleServiceRow, done: number, wanted: number): StatusSummary {
  const { runs, spec } = service
  const last = runs?.current ? undefined : runs?.ended.at(-1)
  if (last && (last.result === JobResult.RUN_FAILED || last.result === JobResult.RUN_EXPIRED)) {
    const why = because(last.error || last.lastLines.at(-1) || '')
    return statusSummary('failed', 'last run failed', `had a failed run${why}`)
  }
  if (spec?.schedule && !last && !runs?.current) return statusSummary('off', 'not run yet')
  return statusSummary(done >= wanted ? 'done' : 'running', `${done} of ${wanted} finished`)
}
