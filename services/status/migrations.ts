// The problems of migrations.
import type { Service, Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { errorExcerpt } from '../logs/crash-output.ts'
import {
  ignoredErrorText,
  FAILED_MIGRATION_EFFECT,
  FAILED_MIGRATION_REMEDY,
  failedMigration,
} from '../release/migrations.ts'
import { appliedAtMs, byAge, exitCodeOf } from '../task/task.ts'
import type { Finding } from './problem.ts'

export function failedMigrationFinding(
  service: Service,
  tasks: readonly Task[],
): Finding | undefined {
  const task = failedMigration(service, tasks)
  if (!task) return undefined
  const { container, error = '' } = task.status ?? {}
  const exitCode = exitCodeOf(task)
  return {
    code: 'job-failed',
    message: `has failed${exitCode ? ` (exit code ${exitCode})` : ''}; it ${FAILED_MIGRATION_EFFECT}`,
    remedy: FAILED_MIGRATION_REMEDY,
    output: container?.lastLogLines.length ? errorExcerpt(container.lastLogLines, 3) : [error],
    sinceMs: appliedAtMs(task),
  }
}

/** Reports an error that the deploy has ignored, until the migration runs again. */
export function ignoredFailureFinding(tasks: readonly Task[]): Finding | undefined {
  const task = tasks.findLast(
    each => ignoredErrorText(each) !== '' && tasks.every(other => byAge(other, each) <= 0),
  )
  if (!task) return undefined
  const { lastLogLines = [] } = task.status?.container ?? {}
  return {
    code: 'job-failed',
    severity: 'warning',
    message: ignoredErrorText(task),
    remedy: 'fix the cause, or deploy a release that contains the newer migration',
    output: errorExcerpt(lastLogLines, 3),
    sinceMs: appliedAtMs(task),
  }
}

/** A stack whose failed deploy was rolled back, but may have changed its data. */
export interface NewerData {
  readonly stack: string
  /** The service under which it is reported, unless the stack's Git link reports the rollback. */
  readonly serviceId: string
  readonly writers: readonly string[]
  readonly sinceMs: number
  /** The command that restores the data too, or '' if the deploy has no checkpoint. */
  readonly undo: string
}

export function newerDataFinding(data: NewerData): Finding {
  const fix = data.undo ? `restore its data with: ${data.undo}` : 'deploy a fix'
  return {
    code: 'update-rolled-back',
    message: `was rolled back with its stack; ${newerDataText(data)}`,
    remedy: `if the older code cannot use the data, ${fix}; for the cause, run: skein stack history --no-trunc ${shellQuote(data.stack)}`,
    sinceMs: data.sinceMs,
  }
}

export function newerDataText({ writers }: NewerData): string {
  return `changes that ${writers.join(', ')} may have made to data were not undone`
}
