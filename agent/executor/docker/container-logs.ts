// Reads container logs from the engine, and archives them before a container is removed.
import { make } from '../../../proto/codec.ts'
import { type LogsQuery, type Task, v1 } from '../../../proto/index.ts'
import { splitFrames } from '../../../services/docker/output-frames.ts'
import { stacksOfLabels } from '../../../services/project/compose-project.ts'
import type { LogCopier } from '../../logs/copy.ts'
import type { ArchivedLine, SegmentLabel } from '../../logs/segment.ts'
import { labelOfTask } from '../../logs/task-lines.ts'
import type { ContainerInspectData, EngineAdapter } from './adapter.ts'
import { readLines } from './demux.ts'
import { OWNER, SERVICE_ID, SERVICE_NAME, TASK_ID, TASK_NAME } from './labels.ts'

export async function* containerLines(
  adapter: EngineAdapter,
  { Id: id, Config: { Tty: tty } }: ContainerInspectData,
  query: LogsQuery,
  signal: AbortSignal,
): AsyncGenerator<ArchivedLine> {
  const stream = await adapter.logs(id, query, signal)
  try {
    yield* readLines(splitFrames(stream, tty), tty)
  } finally {
    stream.destroy()
  }
}

/**
 * Archives the log of a service's container. A failed copy is logged and does not reject.
 * @param task undefined if only the container's labels describe its task
 * @throws StatusError if the engine cannot be reached, in which case a removal would fail too
 */
export async function archiveLog(
  { adapter, copier }: { readonly adapter: EngineAdapter; readonly copier: LogCopier | undefined },
  container: string,
  task?: Task,
): Promise<void> {
  const inspect = copier && (await adapter.inspect(container))
  if (!inspect || inspect.State.Status === 'created') return
  const label = task ? labelOfTask(task) : labelOfContainer(inspect)
  if (label.source.id === '' || inspect.HostConfig.LogConfig?.Type === 'none') return
  const all = make(v1.LogsQuery, { stdout: true, stderr: true })
  await copier.copy({
    label,
    lines: (tail, signal, sinceMs) =>
      containerLines(adapter, inspect, { ...all, tail, sinceMs }, signal),
  })
}

function labelOfContainer({
  Created: created,
  Config: { Labels: labels },
}: ContainerInspectData): SegmentLabel {
  const name = labels[SERVICE_NAME] ?? ''
  // Containers of release 0.3 have no owner label.
  const stack = stacksOfLabels(labels).find(each => name.startsWith(`${each}_`))
  const owner = labels[OWNER] ?? stack ?? name
  return {
    id: labels[TASK_ID] ?? '',
    source: { kind: 'task', id: labels[SERVICE_ID] ?? '', name, owner },
    taskName: labels[TASK_NAME] ?? name,
    createdMs: Date.parse(created) || 0,
  }
}
