// A Compose file without `restart:` implies whether exit code 0 restarts a task. That changes when
// the file gains a `deploy:` section, for example, which is no reason to stop a container.
import { RestartCondition, type TaskSpec } from '../../proto/index.ts'
import { STACK_LABEL } from './compose-project.ts'

/** Returns a spec for comparisons, in which a stack's `on-failure` equals `any`. */
export function withoutExitCondition(spec: TaskSpec): TaskSpec {
  const { restart, container } = spec
  if (restart?.condition !== RestartCondition.ON_FAILURE || !container?.labels[STACK_LABEL])
    return spec
  return { ...spec, restart: { ...restart, condition: RestartCondition.ANY } }
}
