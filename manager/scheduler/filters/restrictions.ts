import type { Task } from '../../../proto/index.ts'
import { setsUmask, UMASK_ENGINE } from '../../../services/container/umask.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { isOutdated } from '../../state/peer-release.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { Filter } from './filter.ts'

/** Rejects nodes that would run the task without its umask or its cgroup namespace. */
export function restrictions(
  task: Task,
): (Filter & { passes(info: SchedulerNodeInfo): boolean }) | undefined {
  if (restrictionInputs(task) === '') return undefined
  const hasUmask = task.spec?.container?.umask !== undefined
  const key = hasUmask ? 'umask' : 'cgroup'
  const check = ({ node }: SchedulerNodeInfo): string | undefined => {
    if (isOutdated(node)) return `${key} requires a newer Skein on the node; run: skein upgrade`
    if (!hasUmask || setsUmask(node.description?.engine?.apiVersion ?? '')) return undefined
    return `umask requires ${UMASK_ENGINE}`
  }
  return {
    name: 'restrictions',
    passes: info => check(info) === undefined,
    check,
    explain: count => `${key} is not supported on ${pluralize(count, 'node')}`,
  }
}

export function restrictionInputs({ spec }: Task): string {
  if (spec?.container?.umask !== undefined) return '\bumask'
  return spec?.container?.cgroupnsMode ? '\bcgroup' : ''
}
