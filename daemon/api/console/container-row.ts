// The fields of a task row that are specific to a standalone container.
import { stripVTControlCharacters } from 'node:util'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import type { Task } from '../../../proto/index.ts'
import { sanitize } from '../../../runtime/text.ts'
import { COMPOSE_LABEL, projectOfTask } from '../../../services/project/compose-project.ts'
import { OWNER_LABEL } from '../../../services/task/task.ts'
import { errorExcerpt } from '../../../services/logs/crash-output.ts'

/** Limits for the log lines in a row. The container's page shows the full logs. */
const LINES_MAX = 3
const LINE_CHARACTERS_MAX = 300

export function containerFields(task: Task): Partial<ConsoleTaskRow> {
  const { status } = task
  const { crashLoop, lastLogLines = [], exitCode = 0, oomKilled = false } = status?.container ?? {}
  const labels = task.spec?.container?.labels ?? {}
  return {
    // The task remains RUNNING when the container starts and stops, so use its latest report.
    sinceMs: status?.observedAtMs || task.meta?.createdAtMs || 0,
    crashes: crashLoop?.restarts ?? 0,
    exitCode: crashLoop?.exitCode ?? exitCode,
    standalone: {
      id: task.containerWorkloadId,
      owner: task.serviceLabels[OWNER_LABEL] ?? (projectOfTask(task) || task.serviceName),
      ports: task.endpoint?.ports ?? [],
      hasRoutes: task.routePorts.length > 0,
      lastExit: exitText(crashLoop ?? { exitCode, oomKilled }),
      lastLines: errorExcerpt(lastLogLines, LINES_MAX).map(line =>
        sanitize(stripVTControlCharacters(line).slice(0, LINE_CHARACTERS_MAX)),
      ),
      project: labels[COMPOSE_LABEL] ?? '',
      composeService: labels['com.docker.compose.service'] ?? '',
      dependsOn: labels['com.docker.compose.depends_on'] ?? '',
      isOneOff: labels['com.docker.compose.oneoff'] === 'True',
    },
  }
}

function exitText(exit: {
  readonly exitCode?: number | undefined
  readonly oomKilled: boolean
}): string {
  if (exit.exitCode === undefined) return ''
  return `exit code ${exit.exitCode}${exit.oomKilled ? ', out of memory' : ''}`
}
