import type { Task } from '../../../../proto/index.ts'
import { supports } from '../../../../proto/log-format.ts'
import { pluralize } from '../../../../services/format/counted.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { Filter } from './filter.ts'
import { isStepTask } from '../../../../services/model/pre-start.ts'
import { predatesRelease06 } from '../../../state/earlier-manager.ts'

const runsSteps = ({ node }: SchedulerNodeInfo): boolean => !predatesRelease06(node)
const STEPS: Filter & { passes: typeof passes } = {
  name: 'release',
  passes: runsSteps,
  check: info =>
    runsSteps(info) ? undefined : 'pre_start requires Skein 0.6 on the node; run: skein upgrade',
  explain: count => `Skein is too old for pre_start on ${pluralize(count, 'node')}`,
}

/** Rejects nodes whose release would mount the wrong data for the task. */
export function nodeRelease(task: Task): (Filter & { passes: typeof passes }) | undefined {
  if (isStepTask(task)) return STEPS
  if (!hasNewMounts(task) && !task.oneOffSource) return undefined
  const what = task.oneOffSource ? 'one-off commands' : 'the project files'
  return {
    name: 'release',
    passes,
    check: info =>
      passes(info) ? undefined : `${what} require Skein 0.4 on the node; run: skein upgrade`,
    explain: count => `Skein is too old for ${what} on ${pluralize(count, 'node')}`,
  }
}

export function releaseInputs(task: Task): string {
  if (isStepTask(task)) return '\fstep'
  if (task.oneOffSource) return '\fone-off'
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
