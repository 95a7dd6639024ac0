import type { Task } from '../../../../proto/index.ts'
import { PROJECT_DATA_FORMAT } from '../../../../proto/log-format.ts'
import { pluralize } from '../../../../services/format/counted.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { Filter } from './filter.ts'

/** Rejects nodes whose release would mount an empty directory instead of the project files. */
export function nodeRelease(task: Task): (Filter & { passes: typeof passes }) | undefined {
  if (!mountsBundle(task)) return undefined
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
  return mountsBundle(task) ? '\fbundle' : ''
}

function mountsBundle({ spec }: Task): boolean {
  return spec?.container?.mounts.some(({ bundle }) => bundle !== '') ?? false
}

function passes({ node }: SchedulerNodeInfo): boolean {
  return (node.description?.logFormat ?? 0) >= PROJECT_DATA_FORMAT
}
