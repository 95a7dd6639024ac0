// Compares revisions by what their tasks run.
import type { ImageVersion, ServiceSpec, TaskSpec } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { isSameVersion } from '../docker/images/version.ts'
import { redacted } from '../permissions/field.ts'
import { TASK_SPEC } from '../permissions/specs.ts'
import { hasSamePorts } from '../routes/servers.ts'
import { withoutCompletion } from '../task/completion.ts'
import { liveIds, withoutLiveFiles } from '../project/live-files.ts'
import { changesMode } from '../service/service.ts'

type Spec = ServiceSpec | null | undefined

/**
 * Whether the service can switch between the two specs without replacing any tasks. Changes to
 * credentials, and to files that are updated in place, do not require a replacement.
 */
export function hasSameTasks(a: Spec, b: Spec): boolean {
  if (!a?.task || !b?.task || changesMode(a, b)) return false
  const [have, want] = [a.task, b.task].map(task =>
    withoutCompletion(withoutLiveFiles(redacted(TASK_SPEC, task))),
  )
  return equal(have, want) && hasSamePorts(a, b)
}

/** Whether one spec works if the other does: at most a forced restart is between them. */
export function behavesAlike(a: Spec, b: Spec): boolean {
  if (!a?.task || !b?.task) return false
  return (
    hasSameTasks({ ...a, task: { ...a.task, forceUpdate: b.task.forceUpdate } }, b) &&
    equal(liveIds(a.task.container), liveIds(b.task.container))
  )
}

/** Compares the pinned versions, or the names if one image is not pinned. */
export function hasSameImage(
  a: TaskSpec | null | undefined,
  b: TaskSpec | null | undefined,
): boolean {
  const [one, other] = [pinOf(a), pinOf(b)]
  return one && other ? isSameVersion(one, other) : a?.container?.image === b?.container?.image
}

function pinOf(spec: TaskSpec | null | undefined): ImageVersion | undefined {
  const {
    imageId: id = '',
    imageContent: content = '',
    imageDigest: digest = '',
  } = spec?.container ?? {}
  return id || digest ? { id, content, digest } : undefined
}
