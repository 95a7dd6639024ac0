import type { Task } from '../../../../proto/index.ts'
import { supports } from '../../../../proto/log-format.ts'
import { pluralize } from '../../../../services/format/counted.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { Filter } from './filter.ts'

/** Rejects nodes whose release would mount the wrong directory for a project's files. */
export function nodeRelease(task: Task): (Filter & { passes: typeof passes }) | undefined {
  if (!hasNewMounts(task)) return undefined
  return {
    name: 'release',
    passes,
    check: info =>
      passes(info)
        ? undefined
        : 'the project files require Skein 0.4 on the node; run: skein upgrade',
    explain: count => `Skein is too old for the project files on ${pluralize(count, 'node')}`,
  }
}

export function releaseInputs(task: Task): string {
  return hasNewMounts(task) ? '\fbundle' : ''
}

/** Replicas follow the data of a moved directory, which never moves to an older node. */
function hasNewMounts({ spec, slot }: Task): boolean {
  return (
    spec?.container?.mounts.some(
      ({ bundle, bindVolume }) => bundle !== '' || (slot === 0 && bindVolume !== ''),
    ) ?? false
  )
}

function passes({ node }: SchedulerNodeInfo): boolean {
  return supports(node.description, 'bundles')
}
