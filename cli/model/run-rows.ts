import {
  JobResult,
  type JobRun,
  type Node,
  type Service,
  type Task,
  TaskState,
  WaitReason,
} from '../../proto/index.ts'
import { timestamp } from '../../services/docker/json.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { isJob } from '../../services/service/service.ts'
import { isRunnable, isTerminal, observedState } from '../../services/task/task.ts'
import { Failure } from '../failure.ts'
import { ago, elapsedText } from '../output/ago.ts'
import type { ListField } from '../output/list.ts'
import { NodeNameLookup } from './lookup.ts'
import { errorLine } from '../../services/logs/crash-output.ts'
import { waitCause, waitOf } from '../../services/wait/wait.ts'

export interface RunRow {
  readonly run: JobRun
  readonly started: string
  readonly took: string
  readonly result: string
  readonly node: string
}

/**
 * Builds the rows of `job history`: queued runs, then the current run, then finished runs.
 * @throws Failure if the service is not a job
 */
export function runRows(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
  nowMs: number,
): readonly RunRow[] {
  const { spec, runs } = service
  if (!spec || !isJob(spec)) throw new Failure(`service ${displayName(service)} is not a job`)
  const names = new NodeNameLookup(nodes)
  const all = [
    ...(runs?.ended ?? []),
    ...(runs?.current ? [runs.current] : []),
    ...(runs?.queued ?? []),
  ]
  const unfinished = tasks.filter(
    task => task.jobIteration === runs?.current?.iteration && !isTerminal(observedState(task)),
  )
  return all.toReversed().map(run => {
    const isCurrent = run === runs?.current
    const nodeIds = isCurrent ? unfinished.filter(isPlaced).map(task => task.nodeId) : [run.nodeId]
    return {
      run,
      started: ago(run.startedAtMs, nowMs),
      took: run.startedAtMs === 0 ? '' : elapsedText((run.endedAtMs || nowMs) - run.startedAtMs),
      result: isCurrent
        ? `${progressText(service, unfinished)}${skippedText(run)}`
        : resultText(run),
      node: [...new Set(nodeIds.map(id => names.of(id)))].toSorted().join(', '),
    }
  })
}

const isPlaced = (task: Task): boolean => observedState(task) >= TaskState.ASSIGNED

/**
 * Describes the progress of the current run.
 * @param unfinished the run's unfinished tasks
 */
function progressText(service: Service, unfinished: readonly Task[]): string {
  const active = unfinished.filter(isRunnable)
  if (active.some(task => observedState(task) === TaskState.RUNNING)) return 'running'
  if (active.length === 0 && unfinished.length > 0) return 'stopping'
  if (active.some(isPlaced)) return 'starting'
  const [task] = active
  const reason = task?.explanation?.summary || task?.status?.error || service.blockedBy
  const waiting = task === undefined ? 'waiting' : 'waiting for a node'
  return reason === '' ? waiting : `${waiting}: ${reason}`
}

/**
 * Whether the run has an exit code. The stored code defaults to 0 when no container has exited, so
 * a code of 0 is only meaningful for a successful run.
 */
function hasExitCode(run: JobRun): boolean {
  return run.exitCode !== 0 || run.result === JobResult.RUN_COMPLETE
}

/** Returns the columns of a job run list. */
export function runFields(noTrunc: boolean): readonly ListField<RunRow>[] {
  return [
    { name: 'Run', value: ({ run }) => (run.startedAtMs === 0 ? '' : String(run.iteration)) },
    { name: 'Due', value: ({ run }) => (run.dueAtMs === 0 ? 'manual' : timestamp(run.dueAtMs)) },
    { name: 'Started', value: row => row.started },
    { name: 'Took', value: row => row.took },
    { name: 'Result', value: row => row.result },
    { name: 'ExitCode', value: ({ run }) => (hasExitCode(run) ? String(run.exitCode) : '') },
    { name: 'Node', value: row => row.node },
    {
      name: 'Output',
      header: 'LAST LINES',
      value: ({ run }) => run.lastLines.join('\n'),
      inTable: ({ run }) => (noTrunc ? run.lastLines.join(' / ') : summaryLine(run)),
    },
  ]
}

/**
 * Formats the result of a queued or finished run, e.g. `complete` or `failed: 2 of 3 tasks
 * complete; exited with code 1`.
 */
export function resultText(run: JobRun): string {
  if (run.startedAtMs === 0) return waitCause(waitOf(WaitReason.WAIT_EARLIER_RUN, { subject: '' }))
  const counted = run.tasks > 1 ? `: ${run.completed} of ${run.tasks} tasks complete` : ''
  const why = run.error === '' ? '' : `${counted === '' ? ':' : ';'} ${run.error}`
  return `${RESULTS[run.result]}${counted}${why}${skippedText(run)}`
}

function skippedText(run: JobRun): string {
  return run.skipped === 0 ? '' : `; ${run.skipped} skipped during this run`
}

const RESULTS: Readonly<Record<JobResult, string>> = {
  [JobResult.RUN_UNDECIDED]: 'ended',
  [JobResult.RUN_COMPLETE]: 'complete',
  [JobResult.RUN_FAILED]: 'failed',
  [JobResult.RUN_EXPIRED]: 'stopped at its deadline',
  [JobResult.RUN_REPLACED]: 'replaced by the next run',
}

function summaryLine({ exitCode, lastLines }: Pick<JobRun, 'exitCode' | 'lastLines'>): string {
  return exitCode === 0 ? (lastLines.at(-1) ?? '') : errorLine(lastLines)
}
