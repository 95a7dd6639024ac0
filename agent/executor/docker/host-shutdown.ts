// A server exits with 0 when its host shuts down. That must not count as having finished, or a
// service that restarts only on failure would stay down after a reboot.
import { RestartCondition, type Task } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { isJobTask } from '../../../services/task/task.ts'

/** Returns the task's error if its container exited before the host booted, and otherwise ''. */
export async function shutdownFailure(
  fs: Pick<Fs, 'read'>,
  task: Task,
  finishedAt: string,
): Promise<string> {
  if (isJobTask(task) || task.spec?.restart?.condition !== RestartCondition.ON_FAILURE) return ''
  const stat = decodeUtf8(await fs.read('/proc/stat').catch(() => undefined))
  const bootMs = 1_000 * Number(/^btime (\d+)$/m.exec(stat)?.[1])
  const finishedMs = Date.parse(finishedAt)
  return finishedMs > 0 && finishedMs < bootMs
    ? 'the container was stopped because its host shut down'
    : ''
}
