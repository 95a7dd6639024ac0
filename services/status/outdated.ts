// Reports ContainerStatus.outdated.
import type { Task } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from '../format/counted.ts'
import { nodeName } from '../kinds/object-names.ts'
import { recreateCommand } from '../project/compose-project.ts'
import { isDesired, isStandalone } from '../task/task.ts'
import type { Finding } from './problem.ts'
import type { NodesById } from './replicas.ts'

/** @param tasks the tasks of one service or standalone container */
export function outdatedFinding(tasks: readonly Task[], nodes: NodesById): Finding | undefined {
  const outdated = tasks.filter(task => task.status?.container?.outdated && isDesired(task))
  const [first] = outdated
  if (!first) return undefined
  const output = [...new Set(outdated.map(({ status }) => status?.container?.outdated ?? ''))]
  const hosts = outdated.flatMap(({ nodeId }) => nodes.get(nodeId) ?? []).map(nodeName)
  const common = { code: 'container-outdated', output, nodes: hosts } as const
  if (isStandalone(first))
    return {
      ...common,
      message: 'was created by an earlier version of Skein, and is not fully protected',
      remedy: `recreate the container, for example with: ${recreateCommand(first.spec?.container?.labels)}`,
    }
  return {
    ...common,
    message: `keeps files that it changed instead of the deployed ones on ${namesText(hosts)}`,
    remedy: `to use the deployed files, move the changed ones away on those nodes, then run: skein service update --force ${shellQuote(first.serviceName)}`,
  }
}
