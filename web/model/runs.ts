import type { ConsoleTaskRow } from '../../proto/console.ts'
import { JobResult, type JobRun, type Service, TaskState } from '../../proto/index.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import type { DisplayState } from './display-state.ts'
import { isManual } from '../../services/schedule/manual.ts'

/** Returns a job's runs, newest first: queued runs, the current run, then finished runs. */
export function runsOf({ runs }: Pick<Service, 'runs'>): readonly JobRun[] {
  if (!runs) return []
  return [...runs.ended, ...(runs.current ? [runs.current] : []), ...runs.queued].toReversed()
}

const RESULTS: Readonly<Record<number, readonly [DisplayState, string]>> = {
  [JobResult.RUN_COMPLETE]: ['done', 'Complete'],
  [JobResult.RUN_FAILED]: ['failed', 'Failed'],
  [JobResult.RUN_EXPIRED]: ['failed', 'Stopped at its deadline'],
  [JobResult.RUN_REPLACED]: ['off', 'Replaced by the next run'],
}

type RunTask = Pick<ConsoleTaskRow, 'iteration' | 'state' | 'desired' | 'waitsFor'>

interface RunStatus {
  readonly look: DisplayState
  readonly text: string
}

/**
 * Returns the status of a run, including why it failed or is waiting.
 * @param tasks the job's tasks
 * @param queueWaitsFor see ConsoleServiceRow
 */
export function resultOf(
  run: JobRun,
  tasks: readonly RunTask[],
  queueWaitsFor = 'waiting',
): RunStatus {
  if (run.startedAtMs === 0) return { look: 'waiting', text: capitalize(queueWaitsFor) }
  if (run.endedAtMs === 0) return progressOf(tasks.filter(task => task.iteration === run.iteration))
  const [look, text] = RESULTS[run.result] ?? ['off', 'Ended']
  return { look, text: run.error === '' ? text : `${text}: ${run.error}` }
}

function progressOf(tasks: readonly RunTask[]): RunStatus {
  const going = tasks.filter(task => task.state <= TaskState.RUNNING)
  const active = going.filter(task => task.desired <= TaskState.COMPLETE)
  if (active.some(task => task.state === TaskState.RUNNING))
    return { look: 'running', text: 'Running' }
  const [task] = active
  if (task === undefined)
    return { look: 'waiting', text: going.length > 0 ? 'Stopping' : 'Waiting' }
  if (active.some(each => each.state >= TaskState.ASSIGNED))
    return { look: 'waiting', text: 'Starting' }
  return { look: 'waiting', text: capitalize(task.waitsFor ?? 'waiting') }
}

/**
 * Formats a job's schedule, e.g. `at 0 3 * * * (Europe/Berlin)`. Empty if it is never due.
 */
export function scheduleText({ spec }: Pick<Service, 'spec'>): string {
  const schedule = spec?.schedule
  return schedule && !isManual(schedule)
    ? `at ${schedule.cron} (${schedule.timeZone || 'UTC'})`
    : ''
}
