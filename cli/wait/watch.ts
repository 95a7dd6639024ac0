// What commands report about the watch of a new revision. @see docs/design/fallback.md
import { type Service, type Task, WaitReason } from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { appliedAtMs } from '../../services/task/task.ts'
import { WATCH_MS } from '../../services/release/working-revision.ts'
import { watchEndMs } from '../../services/release/working-revision.ts'
import { waitCause, waitOf } from '../../services/wait/wait.ts'

/** Returns the notice that the watch continues, or '' if none of the services is watched. */
export function watchNotice(services: readonly Service[], nowMs: number): string {
  const watched = services.filter(service => watchEndMs(service) !== undefined)
  if (watched.length === 0) return ''
  // The client's clock may differ from the leader's.
  const leftMs = (service: Service): number =>
    (watchEndMs(service) ?? 0) - Math.max(nowMs, service.watch?.completedAtMs ?? 0)
  return watchText(watched.map(displayName).join(', '), Math.max(...watched.map(leftMs)))
}

export function watchText(names: string, leftMs = WATCH_MS): string {
  const seconds = Math.max(1, Math.ceil(leftMs / 1_000))
  return `${waitCause(waitOf(WaitReason.WAIT_WATCH, { subject: names }))} for up to ${seconds}s`
}

/** Whether the managers attribute the task's failure to another service, or are likely to. */
export function isExcusedFailure({ watch }: Service, task: Task | undefined): boolean {
  if (!watch || !task || watch.excusedAtMs <= watch.startedAtMs) return false
  return Math.min(appliedAtMs(task), watch.checkedAtMs) <= watch.excusedAtMs
}
